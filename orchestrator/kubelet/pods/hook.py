"""Runs a lifecycle hook: a command in the container, an HTTP request to it, or a sleep."""

from typing import Protocol

import msgspec

from actors import Clock
from orchestrator.kubelet.pods.pod import Container, HttpGet, LifecycleHandler, Probe
from orchestrator.kubelet.probes.http_probe import USER_AGENT
from orchestrator.kubelet.probes.prober import Prober
from orchestrator.kubelet.probes.schedule import ProbeKind
from orchestrator.kubelet.runtime.errors import ExecTimeout, RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ExecResult

UNLIMITED_SECONDS = 10 * 365 * 86400.0
"""The timeout of a postStart hook, for which the Kubernetes kubelet has no limit."""


class CommandExecutor(Protocol):
    async def exec(self, container_id: str, command: list[str], timeout: float) -> ExecResult: ...


def _add_user_agent(get: HttpGet) -> HttpGet:
    if any(header["name"].lower() == "user-agent" for header in get.http_headers):
        return get
    header = {"name": "User-Agent", "value": USER_AGENT.replace("probe", "lifecycle")}
    return msgspec.structs.replace(get, http_headers=[*get.http_headers, header])


class HookRunner:
    """Runs lifecycle hooks. ``run`` returns an empty string on success, otherwise the error."""

    __slots__ = ("_clock", "_prober", "_runtime")

    def __init__(self, runtime: CommandExecutor, prober: Prober, clock: Clock) -> None:
        self._runtime = runtime
        self._prober = prober
        self._clock = clock

    async def run(
        self, container: Container, hook: LifecycleHandler, *, container_id: str, ip: str, seconds: float
    ) -> str:
        if hook.sleep is not None:
            await self._clock.sleep(min(float(hook.sleep.seconds), seconds))
            return ""
        if hook.exec is not None:
            return await self._run_exec_hook(hook.exec.command, container_id, seconds)
        if hook.http_get is not None:
            get = msgspec.structs.replace(hook.http_get, protocol="HTTP1")  # As in Kubernetes, only probes use HTTP/2.
            probe = Probe(http_get=_add_user_agent(get), timeout_seconds=max(int(seconds), 1))
            result = await self._prober.run_probe(container, ProbeKind.STARTUP, probe, container_id=container_id, ip=ip)
            return "" if result.success or result.has_response else result.message
        return "cannot run handler: a hook needs exec, httpGet or sleep, and tcpSocket is not supported"

    async def _run_exec_hook(self, command: list[str], container_id: str, seconds: float) -> str:
        """The error does not quote the command, which may hold a secret that readers of Events must not see."""
        try:
            result = await self._runtime.exec(container_id, command, seconds)
        except ExecTimeout:
            return "the command timed out"
        except RuntimeFailure as failure:
            return failure.message
        return "" if result.code == 0 else f"the command exited with {result.code}"
