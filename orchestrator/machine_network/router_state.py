"""Whether the network container is the pods' router. The daemon writes the record, and its processes read it."""

from enum import StrEnum
from pathlib import Path

import msgspec

from orchestrator.private_files import write_private_file

STATE_FILE = "router.json"


class RouterMode(StrEnum):
    UNDECIDED = "undecided"
    UNAVAILABLE = "unavailable"
    ADOPTING = "adopting"
    """New pods get routes, and the daemon forwards Services until the pods that already run have routes too."""
    ACTIVE = "active"


class RouterState(msgspec.Struct, frozen=True):
    mode: RouterMode = RouterMode.UNDECIDED
    reason: str = ""
    """Why the router is unavailable."""
    changed_sandboxes: dict[str, bool] = {}
    """Whether a sandbox has routes, if they were added or removed after its start."""
    has_node_alias: bool = False
    """Whether the nodes on a rootless engine have moved from 127.0.0.1 to an address that pods can reach."""
    has_egress_hook: bool = False
    """Whether the kernel lets a pod change the hardware address to which a packet is sent."""
    guarded_sandboxes: frozenset[str] = frozenset()
    """The sandboxes that got the table of ``pod_guard`` after their start."""

    @property
    def routes_pods(self) -> bool:
        return self.mode in (RouterMode.ADOPTING, RouterMode.ACTIVE)

    def explain_inactivity(self) -> str:
        """Why NetworkPolicies have no effect; "" if they have, or if the router is about to be checked."""
        return "some running pods have no routes to the router yet" if self.mode is RouterMode.ADOPTING else self.reason


def read_router_state(folder: Path) -> RouterState:
    """A missing or damaged record is made again, because adding routes twice does no harm."""
    try:
        return msgspec.json.decode((folder / STATE_FILE).read_bytes(), type=RouterState)
    except FileNotFoundError, msgspec.DecodeError:
        return RouterState()


def write_router_state(folder: Path, state: RouterState) -> None:
    write_private_file(folder / STATE_FILE, msgspec.json.encode(state))
