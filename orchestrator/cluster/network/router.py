"""Decides whether the network container is the pods' router, and gives the running pods the matching routes."""

import asyncio
import socket
from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

from msgspec.structs import replace

from actors.delays import iterate_delays
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.docker.network.sandbox_routes import RouteChange, RunningSandbox, SandboxRoutes
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.machine_network.router_state import RouterMode, read_router_state, write_router_state
from orchestrator.network.router.checks import find_router_problem, supports_egress_hook
from orchestrator.network.router.client import RouterClient
from orchestrator.network.router.program import LOAD_POLICIES
from orchestrator.network.routes.socket_server import END_WITH_CLIENT, NOTIFY_WATCHERS

if TYPE_CHECKING:
    import aiodocker

FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS = 0.5, 30.0
ROUTER_SETUP = BackgroundWork(
    "router-setup",
    "the pods' router is not set up, so NetworkPolicies may have no effect",
    "check the container engine, and recreate the pods that ran before this start",
)


class RouterSetup:
    """Prepares each network container that the daemon starts or adopts."""

    def __init__(self, client: RouterClient, routes: SandboxRoutes, network: str) -> None:
        self._client = client
        self._routes = routes
        self._network = network
        self.state = read_router_state(client.folder)
        self.was_active = self._is_announced_active = self.state.mode is RouterMode.ACTIVE
        self.ends_with_process = False
        self.checked = asyncio.Event()
        """Set when ``state`` has the result of this daemon's check."""
        self._problem: str | None = None
        """The result of the check. It is not repeated, so that a failed call cannot lift the policies."""
        self._lifeline: socket.socket | None = None

    async def prepare_container(self, docker: aiodocker.Docker) -> None:
        delays = iterate_delays(FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS)
        while True:
            await self._client.sockets.wait_running()
            try:
                await self._prepare_once(docker)
            except (OSError, RuntimeFailure) as error:
                ROUTER_SETUP.report_failure(error)
                await asyncio.sleep(next(delays))
            else:
                ROUTER_SETUP.report_success()
                return

    def handle_exit(self, reason: str) -> None:
        self.close()
        if self.state.mode is RouterMode.UNDECIDED:  # New pods wait for a decision.
            try:
                self.save_state(mode=RouterMode.UNAVAILABLE, reason=f"the network container fails ({reason})")
            except OSError as error:
                ROUTER_SETUP.report_failure(error)

    def close(self) -> None:
        if self._lifeline is not None:
            self._lifeline.close()
            self._lifeline = None

    def save_state(self, **changes: Any) -> None:
        if (state := replace(self.state, **changes)) != self.state:
            write_router_state(self._client.folder, state)
            self.state = state

    async def _prepare_once(self, docker: aiodocker.Docker) -> None:
        if self.ends_with_process and self._lifeline is None:
            self._lifeline = self._client.sockets.connect_to_server()
            self._lifeline.send(END_WITH_CLIENT)
        if self._problem is None:
            if not (problem := await find_router_problem(self._client)):
                self.save_state(has_egress_hook=await supports_egress_hook(self._client))
            self._problem = problem
        if self._problem:
            await self._set_mode(RouterMode.UNAVAILABLE)
        elif not self.state.routes_pods:
            await self._set_mode(RouterMode.ADOPTING)  # From here on, no further sandbox starts without routes.
        running = await self._routes.list_sandboxes(docker, self._network)
        await self._update_running_pods(docker, running)
        if not self._problem:
            await self._set_mode(RouterMode.ACTIVE)
        self.checked.set()
        if not self._problem:
            await self._guard_running_pods(docker, running)

    async def _update_running_pods(self, docker: aiodocker.Docker, running: Mapping[str, RunningSandbox]) -> None:
        wanted = self.state.routes_pods
        changed = {key: value for key, value in self.state.changed_sandboxes.items() if key in running}
        outdated = [key for key, sandbox in running.items() if changed.get(key, sandbox.has_routes) != wanted]
        if outdated and wanted:
            await self._set_mode(RouterMode.ADOPTING)
            await self._client.send_request(LOAD_POLICIES, b"")  # Policies have had no effect on these pods so far.
        for sandbox_id in outdated:
            self.checked.set()
            await self._routes.change_routes(docker, sandbox_id, RouteChange.ADD if wanted else RouteChange.REMOVE)
            changed = changed | {sandbox_id: wanted}
            self.save_state(changed_sandboxes=changed)
            if wanted:
                self._record_guard(sandbox_id, running)

    async def _guard_running_pods(self, docker: aiodocker.Docker, running: Mapping[str, RunningSandbox]) -> None:
        """The pods of a release before 0.8.0 have only the routes. Their policies stay in force meanwhile."""
        for sandbox_id, sandbox in running.items():
            if not sandbox.has_guard and sandbox_id not in self.state.guarded_sandboxes:
                await self._routes.change_routes(docker, sandbox_id, RouteChange.ADD_GUARD)
                self._record_guard(sandbox_id, running)

    def _record_guard(self, sandbox_id: str, running: Mapping[str, RunningSandbox]) -> None:
        self.save_state(guarded_sandboxes=self.state.guarded_sandboxes.intersection(running) | {sandbox_id})

    async def _set_mode(self, mode: RouterMode) -> None:
        self.save_state(mode=mode, reason=self._problem)
        if self._is_announced_active != (mode is RouterMode.ACTIVE):
            with self._client.sockets.connect_to_server() as server:
                server.send(NOTIFY_WATCHERS)
            self._is_announced_active = mode is RouterMode.ACTIVE
