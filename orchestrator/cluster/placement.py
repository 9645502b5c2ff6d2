"""Assigns components to processes: ``scheduler=worker`` runs the scheduler in the worker process ``worker``.

Every component except the store and the API server can be placed. Components that are not placed run in the daemon's
process.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from orchestrator.cluster.errors import ConfigError
from orchestrator.controllers.registry import CONTROLLERS

KUBELET_PREFIX = "kubelet/"
MAX_WORKERS = 32
"""The maximum number of worker processes of a cluster. Each needs memory for its interpreter and informer caches."""


def format_controller_part(name: str) -> str:
    """A controller's name in ``--place``, which is the same as its name in kube-controller-manager."""
    return f"{name}-controller"


CONTROLLERS_BY_PART = {format_controller_part(entry.name): entry for entry in CONTROLLERS}
CONTROLLER_PARTS = tuple(CONTROLLERS_BY_PART)
PARTS = ("scheduler", *CONTROLLER_PARTS, "kubelets", "proxy", "dns", "ingress", "door")
PART_SPELLINGS = {"door": "http-server"}
"""The documented spelling in ``--place`` of each component whose actor has another name. Both are accepted."""
GROUPS = {"controllers": CONTROLLER_PARTS, "all": PARTS}
"""Names that each stand for a group of components in ``--place``."""


def parse_placement(text: str) -> dict[str, str]:
    """Parse ``component=process,...``. Raises ConfigError."""
    return validate_placement(dict(_parse_assignment(item.strip()) for item in text.split(",") if item.strip()))


def validate_placement(placed: Mapping[str, str]) -> dict[str, str]:
    """The process of each component, with groups expanded. Raises ConfigError for an unknown component."""
    parts_by_spelling = {PART_SPELLINGS.get(part, part): part for part in PARTS}
    process_by_part: dict[str, str] = {}
    for part in sorted(placed, key=lambda name: name not in GROUPS):  # a component's own entry overrides its group's
        process = placed[part]
        if part not in (*PARTS, *parts_by_spelling, *GROUPS):
            raise ConfigError("place", f"expected one of {', '.join([*GROUPS, *parts_by_spelling])}, found {part!r}")
        if not process.replace("-", "").isalnum() or process == "podium":
            raise ConfigError("place", f"expected the name of a worker process for {part}, found {process!r}")
        process_by_part.update(dict.fromkeys(GROUPS.get(part, (parts_by_spelling.get(part, part),)), process))
    if len(list_worker_processes(process_by_part.values())) > MAX_WORKERS:
        raise ConfigError("place", f"expected at most {MAX_WORKERS} worker processes")
    return process_by_part


def list_worker_processes(processes: Iterable[str]) -> list[str]:
    """The distinct worker processes, in order of first use."""
    return list(dict.fromkeys(processes))


def _parse_assignment(item: str) -> tuple[str, str]:
    part, equals, process = item.partition("=")
    if not equals:
        raise ConfigError("place", f"expected PART=PROCESS, found {item!r}")
    return part, process


def format_worker_node_name(daemon_node: str, process: str) -> str:
    """The name of a worker process, unique among the actor nodes of all members."""
    return f"{daemon_node}-{process}"
