"""Probes of real containers: HTTP, TCP, gRPC health and commands."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Protocol, runtime_checkable

from orchestrator.kubelet.container_config.environment import expand_arguments
from orchestrator.kubelet.pods.hook import UNLIMITED_SECONDS, CommandExecutor
from orchestrator.kubelet.pods.pod import Container, Probe
from orchestrator.kubelet.probes.http_probe import explain_connect_error, probe_http
from orchestrator.kubelet.probes.prober import ProbeResult
from orchestrator.kubelet.probes.schedule import ProbeKind, resolve_port
from orchestrator.kubelet.runtime.errors import ExecTimeout, RuntimeFailure

MAX_PROBES = 64
"""The most commands, and the most other probes, that run at once on one node. Further probes wait, which does not count
towards their timeout."""
MAX_COMMAND_STARTS = 4
"""The most exec probes that start at once. A start costs the runtime some 50 ms of CPU time, so in a burst, as after
a restart of the kubelet, all would time out."""
COMMAND_START_SECONDS = 0.5
"""After this time a command counts as started, so that slow commands do not hold up the others."""


@runtime_checkable
class ServerChecker(Protocol):
    """A runtime whose pods may have an address at which the servers of the machine answer too."""

    async def check_server(self, container_id: str, port: int) -> None:
        """Raise ``ConnectionRefusedError`` if the container's pod is such a pod, and does not listen on the port."""


class NetworkProber:
    """Probes the real containers of one node. ``host`` is the address of pods that use the node's network."""

    def __init__(self, runtime: CommandExecutor, host: str) -> None:
        self.does_io = True
        self._runtime = runtime
        self._server_checker = runtime if isinstance(runtime, ServerChecker) else None
        self._host = host
        self._slots = asyncio.Semaphore(MAX_PROBES)
        self._hook_slots = asyncio.Semaphore(MAX_PROBES)  # Hooks that never end must not hold up the probes.
        self._command_slots = asyncio.Semaphore(MAX_PROBES)
        self._starts = asyncio.Semaphore(MAX_COMMAND_STARTS)

    async def run_probe(
        self, container: Container, kind: ProbeKind, probe: Probe, *, container_id: str, ip: str
    ) -> ProbeResult:
        seconds = float(max(probe.timeout_seconds, 1))
        if probe.exec is not None:
            async with self._hold_start_slot(), self._command_slots:
                return await self._run_exec_probe(container, probe.exec.command, container_id, seconds)
        try:
            async with self._slots if seconds < UNLIMITED_SECONDS else self._hook_slots:
                if refusal := await self._explain_missing_server(container, probe, container_id, ip):
                    return ProbeResult(False, refusal)
                if (get := probe.http_get) is not None:
                    return await probe_http(get, resolve_port(container, get.port), ip or self._host, seconds)
                async with asyncio.timeout(seconds):
                    return await self._run_network_probe(container, probe, ip or self._host, seconds)
        except TimeoutError:
            return ProbeResult(False, f"no response within {seconds:g}s")
        except (OSError, RuntimeFailure, ValueError) as failure:
            return ProbeResult(False, str(failure))

    async def _explain_missing_server(self, container: Container, probe: Probe, container_id: str, ip: str) -> str:
        """Why a request to the pod must not be sent: only a server of the machine could answer it."""
        action = probe.http_get or probe.tcp_socket or probe.grpc
        if self._server_checker is None or action is None or getattr(action, "host", "") not in ("", ip):
            return ""
        port = resolve_port(container, action.port)
        try:
            await self._server_checker.check_server(container_id, port)
        except ConnectionRefusedError as error:
            return explain_connect_error(error, ip, port)
        return ""

    @contextlib.asynccontextmanager
    async def _hold_start_slot(self) -> AsyncIterator[None]:
        """Hold a slot until the command ends, but for at most ``COMMAND_START_SECONDS``."""
        await self._starts.acquire()
        with contextlib.ExitStack() as slot:
            slot.callback(self._starts.release)
            slot.callback(asyncio.get_running_loop().call_later(COMMAND_START_SECONDS, slot.close).cancel)
            yield

    async def _run_network_probe(self, container: Container, probe: Probe, ip: str, seconds: float) -> ProbeResult:
        if probe.tcp_socket is not None:
            host, port = probe.tcp_socket.host or ip, resolve_port(container, probe.tcp_socket.port)
            try:
                _, writer = await asyncio.open_connection(host, port)
            except OSError as error:
                return ProbeResult(False, explain_connect_error(error, host, port))
            writer.close()
            return ProbeResult(True)
        if probe.grpc is not None:
            from orchestrator.kubelet.probes.grpc_health import (
                is_serving,  # Imported late: h2 and aiohttp slow the start.
            )

            serving = await is_serving(
                ip, probe.grpc.port, probe.grpc.service, seconds, uses_tls=probe.grpc.mode == "TLS"
            )
            return ProbeResult(serving, "" if serving else "the gRPC health service does not say SERVING")
        return ProbeResult(False, "expected one of exec, httpGet, tcpSocket, grpc, found none")

    async def _run_exec_probe(
        self, container: Container, command: list[str], container_id: str, seconds: float
    ) -> ProbeResult:
        """The runtime enforces the timeout, so the time that a slow engine takes to start the command does not count.

        As in Kubernetes, ``$(NAME)`` stands for the literal value in ``env``, which is empty with ``valueFrom``.
        """
        variables = {variable.name: variable.value for variable in container.env or ()}
        try:
            result = await self._runtime.exec(container_id, list(expand_arguments(command, variables)), seconds)
        except ExecTimeout as failure:
            return ProbeResult(False, failure.message)
        except (OSError, RuntimeFailure) as failure:
            return ProbeResult(False, str(failure), errored=True)
        return ProbeResult(result.code == 0, result.output.decode(errors="replace").strip()[-512:])
