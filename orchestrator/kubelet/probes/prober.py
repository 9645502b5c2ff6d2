"""The interface through which the kubelet probes containers, and its simulated implementation."""

from typing import TYPE_CHECKING, Protocol

import msgspec

from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.kubelet.pods.pod import Container, GrpcAction, Probe
from orchestrator.kubelet.probes.schedule import ProbeKind, resolve_port
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.slow import SlowRuntime


class ProbeResult(msgspec.Struct, frozen=True):
    """The result of a probe. ``message`` explains a failure."""

    success: bool
    message: str = ""
    warning: str = ""
    """A warning for the user about a probe that succeeded."""
    until: float = 0.0
    """Unix seconds until which a success is guaranteed, unless the runtime reports a change."""
    errored: bool = False
    """Whether the probe could not be run to its end. Such a result counts neither as a success nor as a failure."""
    has_response: bool = False
    """Whether a failed HTTP probe got a response. For a hook, any response is a success."""


class Prober(Protocol):
    does_io: bool
    """Whether a probe may take time. If not, it runs within the kubelet's handler."""

    async def run_probe(
        self, container: Container, kind: ProbeKind, probe: Probe, *, container_id: str, ip: str
    ) -> ProbeResult:
        """Run one probe within its timeout. A failing container is a result, never an exception."""


class SimulatedProber:
    """Takes the result from the behaviour of the simulated container, for every kind of probe."""

    __slots__ = ("_runtime", "does_io")

    def __init__(self, runtime: SimulatedRuntime) -> None:
        self.does_io = False
        self._runtime = runtime

    async def run_probe(
        self, container: Container, kind: ProbeKind, probe: Probe, *, container_id: str, ip: str
    ) -> ProbeResult:
        if action := probe.http_get or probe.tcp_socket or probe.grpc:
            try:
                port = resolve_port(container, action.port)
            except ValueError as error:
                return ProbeResult(False, str(error))
            if isinstance(action, GrpcAction) or action.host in ("", ip):
                if (listener := self._runtime.find_listener(container_id, port)) is None:
                    return ProbeResult(False, f"dial tcp {format_url_host(ip)}:{port}: connect: connection refused")
                container_id = listener
        path = (probe.http_get.path or "/") if probe.http_get is not None else ""
        # A container that answers the HTTP request of its startup probe has started, even if it is not ready.
        is_answered = bool(path and self._runtime.http_responses(container_id))
        readiness = kind is ProbeKind.READINESS or (kind is ProbeKind.STARTUP and not is_answered)
        if not self._runtime.passes_probe(container_id, readiness=readiness, path=path):
            return ProbeResult(False, "the simulated container says no", has_response=True)
        if probe.exec is not None and (commands := self._runtime.find_commands(container_id)) is not None:
            code, output = commands(list(probe.exec.command)) or (0, "")
            return ProbeResult(code == 0, output if code else "")
        return ProbeResult(True, until=self._runtime.healthy_until(container_id, readiness=readiness))


class SlowProber:
    """The prober of a ``SlowRuntime``. Its probes take time, so the kubelet runs each in a task."""

    __slots__ = ("_prober", "_runtime", "does_io")

    def __init__(self, runtime: SlowRuntime) -> None:
        self.does_io = True
        self._runtime = runtime
        self._prober = SimulatedProber(runtime)

    async def run_probe(
        self, container: Container, kind: ProbeKind, probe: Probe, *, container_id: str, ip: str
    ) -> ProbeResult:
        async with self._runtime.round_trip():
            return await self._prober.run_probe(container, kind, probe, container_id=container_id, ip=ip)
