"""Connects process pods to the switch and to pasta, and replaces either of them when it ends."""

import asyncio
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from ipaddress import IPv4Network, ip_address
from pathlib import Path

import msgspec

from actors.patterns.tasks import BackgroundTasks
from orchestrator.cluster.network.switch import links
from orchestrator.cluster.network.switch.processes import (
    NEW_SOCKET_FILE,
    SOCKET_FILE,
    Process,
    start_pasta,
    start_switch,
)
from orchestrator.cluster.network.switch.state import (
    STATE_FILE,
    Helper,
    Pod,
    Segment,
    list_other_switches,
    read_state,
    write_state,
)
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.process.addresses import AddressAllocator
from orchestrator.kubelet.runtime.process.bridge import format_resolv_conf
from orchestrator.kubelet.runtime.runtime import SandboxConfig

CHECK_SECONDS = 2.0
CONNECTIONS = BackgroundWork(
    "pod-switch",
    "process pods have lost their network",
    "correct that, or run `podium down` and start the cluster again",
    min_seconds=0,
)


class Switchboard:
    """The switch in ``folder`` and the connections of its pods. Blocking. Methods raise ``OSError``."""

    def __init__(self, folder: Path, services: IPv4Network, segment: Segment) -> None:
        self._folder = folder
        self._services = services
        self._state = read_state(folder)
        self.segment = self._state.segment = self._state.segment or segment
        """It stays while pods run, also when a joined node becomes a member."""

    def connect(self, ip: str, pid: int) -> None:
        self.disconnect(ip)
        pod = self._state.pods[ip] = Pod(Process.from_pid(pid))
        self._complete(ip, pod)

    def disconnect(self, ip: str) -> None:
        """Pasta would keep the pod's namespace alive."""
        if (pod := self._state.pods.pop(ip, None)) and pod.pasta:
            pod.pasta.process.end()
            self._save()

    def restore(self) -> None:
        switch = self._provide_switch()
        failures = []
        for ip, pod in list(self._state.pods.items()):
            try:
                self._complete(ip, pod) if pod.shim.is_running() else self.disconnect(ip)
            except OSError as error:
                failures.append(error)
        if failures:
            raise failures[0]
        if self._state.linked != switch:
            self._link_switch(switch)

    def _link_switch(self, switch: Process) -> None:
        """A switch is recorded before it looks for others. Of two that start together, at least one finds the other."""
        for other, segment in list_other_switches(self.segment):
            links.link_switches(switch.pid, self.segment.gateway, other.pid, segment.gateway)
        self._state.linked = switch
        self._save()

    def _complete(self, ip: str, pod: Pod) -> None:
        switch = self._provide_switch()
        has_pasta = pod.pasta is not None and _keep_if_usable(pod.pasta)
        if has_pasta and pod.switch == switch:
            return
        with links.open_namespace(pod.shim.pid) as namespace:
            if pod.switch != switch:
                links.connect_pod(namespace, ip, switch.pid, self._services, self.segment.gateway)
                pod.switch = switch
                self._save()
            if not has_pasta:
                pod.pasta = Helper(start_pasta(pod.shim.pid, ip))
                self._set_up(pod.pasta, partial(links.route_to_pasta, namespace, ip))

    def _provide_switch(self) -> Process:
        if (switch := self._state.switch) is None or not _keep_if_usable(switch):
            switch = self._state.switch = Helper(start_switch(self._folder))
            self._set_up(switch, partial(self._open_switch, switch.process.pid))
        return switch.process

    def _open_switch(self, pid: int) -> None:
        links.create_bridge(pid, self._services, self.segment.gateway)
        (self._folder / NEW_SOCKET_FILE).replace(self._folder / SOCKET_FILE)

    def _set_up(self, helper: Helper, configure: Callable[[], None]) -> None:
        """The process is recorded first, so that the next daemon ends it if this one is killed meanwhile."""
        self._save()
        configure()
        helper.is_set_up = True
        self._save()

    def _save(self) -> None:
        write_state(self._folder, self._state)


def _keep_if_usable(helper: Helper) -> bool:
    if helper.is_set_up and helper.process.is_running():
        return True
    helper.process.end()
    return False


def end_switch(folder: Path) -> None:
    """End the switch in ``folder``, if there is one, and the pasta of each pod. Blocking."""
    state = read_state(folder)
    for helper in filter(None, (state.switch, *(pod.pasta for pod in state.pods.values()))):
        helper.process.end()
    (folder / STATE_FILE).unlink(missing_ok=True)


class SwitchedNetwork:
    """The ``PodNetwork`` of a cluster with a switch. ``start`` is the position of the first address for a pod."""

    shared = False

    def __init__(self, folder: Path, services: IPv4Network, segment: Segment, start: int = 0) -> None:
        self._folder = folder
        self._services = services
        self._switchboard = Switchboard(folder, services, segment)
        self.addresses = AddressAllocator(IPv4Network(self._switchboard.segment.range), start)
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="switch")
        self._tasks = BackgroundTasks()

    async def prepare(self) -> None:
        await self._restore()
        self._tasks.start(self._restore_periodically(), "switch")

    async def _restore_periodically(self) -> None:
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            await self._restore()

    async def _restore(self) -> None:
        try:
            await self._run(self._switchboard.restore)
        except OSError as error:
            CONNECTIONS.report_failure(error)
        else:
            CONNECTIONS.report_success()

    def ipv6_of(self, ip: str) -> str:
        return ""

    def wrap_command(self, config: SandboxConfig, folder: Path, command: list[str]) -> list[str]:
        if config.host_network:  # Such a pod does not reach cluster DNS.
            servers = tuple(server for server in config.dns_servers if ip_address(server) not in self._services)
            config = msgspec.structs.replace(config, dns_servers=servers)
        (folder / "resolv.conf").write_text(format_resolv_conf(config))
        return command if config.host_network else [*command, f"network={config.kernel_hostname}"]

    async def attach(self, sandbox_id: str, ip: str, pid: int) -> None:
        await self._run(partial(self._switchboard.connect, ip, pid))

    async def detach(self, ip: str) -> None:
        with suppress(OSError):  # The state file cannot be written, but pasta has ended.
            await self._run(partial(self._switchboard.disconnect, ip))

    async def release(self, *, keep: bool) -> None:
        await self._tasks.close()
        if not keep:
            await self._run(partial(end_switch, self._folder))
        await asyncio.to_thread(self._thread.shutdown)

    async def _run(self, call: Callable[[], None]) -> None:
        await asyncio.get_running_loop().run_in_executor(self._thread, call)
