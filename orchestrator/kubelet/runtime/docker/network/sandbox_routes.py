"""Gives sandboxes their routes to the router: new sandboxes at their start, and running ones through a helper."""

import asyncio
import json
import os
from collections.abc import Callable, Mapping
from enum import Enum, auto
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple

from orchestrator.kubelet.runtime.docker.engine import DockerEngine, disconnect, translate_engine_errors
from orchestrator.kubelet.runtime.docker.images import create_pause_container
from orchestrator.kubelet.runtime.docker.network.sandbox_program import SANDBOX_IMAGE, encode_messages
from orchestrator.kubelet.runtime.docker.parsing import is_sandbox, network_names, read_address
from orchestrator.kubelet.runtime.docker.specification import OWNER_LABEL, POD_UID
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import SandboxConfig
from orchestrator.machine_network.pod_routes import (
    RouterAddresses,
    Safeguard,
    build_guard_messages,
    build_removal_messages,
    build_route_messages,
)
from orchestrator.machine_network.router_state import RouterMode, read_router_state

if TYPE_CHECKING:
    import aiodocker
    from aiodocker.containers import DockerContainer

ROUTED_LABEL = "podium.dev/routed"
GUARDED_LABEL = "podium.dev/guarded"
SAFEGUARD_LABEL = "podium.dev/route-safeguard"
DECISION_SECONDS = 15.0
"""How long a sandbox waits for the first check of the router. Afterwards it starts, and gets its routes later."""
PROGRAM_SECONDS = 30.0
POLL_SECONDS = 0.02


class RouteChange(Enum):
    ADD = auto()
    ADD_GUARD = auto()
    REMOVE = auto()


class RunningSandbox(NamedTuple):
    """``has_routes`` and ``has_guard`` describe the sandbox at its start."""

    has_routes: bool
    has_guard: bool
    address: str
    hardware_address: str


class SandboxRoutes:
    """``folder`` has the router's state. All methods raise ``RuntimeFailure``."""

    def __init__(
        self, engine: DockerEngine, owner: str, folder: Path, get_addresses: Callable[[], RouterAddresses]
    ) -> None:
        self._engine = engine
        self._owner = owner
        self._folder = folder
        self._get_addresses = get_addresses

    async def extend_spec(self, spec: dict[str, Any], config: SandboxConfig, *, remaps_users: bool) -> None:
        """Make a new sandbox add its routes, if the cluster has a router. ``remaps_users`` describes the engine."""
        now = asyncio.get_running_loop().time
        deadline = now() + DECISION_SECONDS
        while (state := read_router_state(self._folder)).mode is RouterMode.UNDECIDED and now() < deadline:  # noqa: ASYNC110
            await asyncio.sleep(POLL_SECONDS)
        if state.routes_pods:
            if config.may_change_routes:
                # The router has checked the hook without a RuntimeClass, and outside the user namespace of pods.
                has_hook = state.has_egress_hook and not remaps_users and not config.sharing.handler
                spec["Labels"][SAFEGUARD_LABEL] = (Safeguard.EGRESS_HOOK if has_hook else Safeguard.MAIN_ROUTES).value
            _add_program(spec, self._build_messages(spec, spec["HostConfig"], RouteChange.ADD))
            spec["Labels"] |= {ROUTED_LABEL: "true", GUARDED_LABEL: "true"}

    async def confirm_start(self, sandbox: DockerContainer, spec: Mapping[str, Any]) -> None:
        if has_routes := ROUTED_LABEL in spec["Labels"]:
            await _wait_for_program(sandbox)
        if has_routes != read_router_state(self._folder).routes_pods:
            raise RuntimeFailure("SandboxFailed", "the cluster's router has started or stopped in the meantime")

    async def list_sandboxes(self, docker: aiodocker.Docker, network: str = "") -> dict[str, RunningSandbox]:
        """The cluster's running sandboxes, or those in ``network``, by ID."""
        with translate_engine_errors("NetworkFailed"):
            listed = await docker.containers.list(filters=json.dumps({"label": [OWNER_LABEL, POD_UID]}))
        return {
            entry.id: RunningSandbox(
                ROUTED_LABEL in entry["Labels"],
                GUARDED_LABEL in entry["Labels"],
                read_address(entry["NetworkSettings"] or {}),
                read_address(entry["NetworkSettings"] or {}, "MacAddress"),
            )
            for entry in listed
            if entry["Labels"][OWNER_LABEL].startswith(f"{self._owner}-")
            and is_sandbox(entry["Labels"])
            and (not network or network in network_names(entry["NetworkSettings"]))
        }

    async def list_hardware_addresses(self) -> dict[str, str]:
        """The hardware addresses of the running sandboxes, by IP address."""
        docker = self._engine.connect()
        try:
            sandboxes = await self.list_sandboxes(docker)
        finally:
            await disconnect(docker)
        return {sandbox.address: sandbox.hardware_address for sandbox in sandboxes.values()}

    async def change_routes(self, docker: aiodocker.Docker, sandbox_id: str, change: RouteChange) -> None:
        """Change a running sandbox."""
        name = f"podium-{self._owner}-routes"
        host = {"NetworkMode": f"container:{sandbox_id}", "LogConfig": {"Type": "json-file"}}
        spec: dict[str, Any] = {"Labels": {OWNER_LABEL: f"{self._owner}-"}, "HostConfig": host}
        try:
            with translate_engine_errors("NetworkFailed"):
                sandbox = await docker.containers.container(sandbox_id).show()
                _add_program(spec, self._build_messages(sandbox["Config"], sandbox["HostConfig"], change))
                helper = await create_pause_container(docker, spec, name)
                await helper.start()
                await _wait_for_program(helper)
        finally:  # This also removes the helper of a killed daemon, so the next attempt gets the name.
            await self._engine.remove_sandbox(docker, name, ())

    def _build_messages(
        self, spec: Mapping[str, Any], host: Mapping[str, Any], change: RouteChange
    ) -> dict[int, bytes]:
        safeguard = Safeguard(spec["Labels"].get(SAFEGUARD_LABEL, ""))
        if change is RouteChange.ADD_GUARD:
            return build_guard_messages(self._get_addresses(), safeguard)
        if change is RouteChange.REMOVE:
            return build_removal_messages(self._get_addresses(), safeguard)
        ports = {int(key.partition("/")[0]) for key in host.get("PortBindings") or ()}
        return build_route_messages(self._get_addresses(), ports, safeguard)


def _add_program(spec: dict[str, Any], messages: Mapping[int, bytes]) -> None:
    spec |= {"Image": SANDBOX_IMAGE, "Env": encode_messages(messages)}
    spec["HostConfig"]["CapAdd"] = ["NET_ADMIN"]


async def _wait_for_program(container: DockerContainer) -> None:
    async with asyncio.timeout(PROGRAM_SECONDS):
        while not await container.log(stdout=True):
            if code := (await container.show())["State"]["ExitCode"]:
                raise RuntimeFailure("SandboxFailed", f"the pod's routes cannot be added: {os.strerror(code)}")
            await asyncio.sleep(POLL_SECONDS)
