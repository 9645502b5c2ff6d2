"""The interface through which the kubelet probes containers, and its simulated implementation."""

from __future__ import annotations

from typing import Protocol

import msgspec

from orchestrator.kubelet.pod import Container, Probe
from orchestrator.kubelet.probe import Kind, port_of
from orchestrator.kubelet.runtime.simulated import SimulatedRuntime
from orchestrator.kubelet.runtime.slow import SlowRuntime


class Answer(msgspec.Struct, frozen=True):
    """The result of a probe. ``message`` explains a failure."""

    success: bool
    message: str = ""
    warning: str = ""
    """A warning for the user about a probe that succeeded."""
    until: float = 0.0
    """Unix seconds until which a success is guaranteed, unless the runtime reports a change."""


class Prober(Protocol):
    does_io: bool
    """Whether a probe may take time. If not, it runs within the kubelet's handler."""

    async def ask(self, container: Container, kind: Kind, probe: Probe, *, container_id: str, ip: str) -> Answer:
        """Run one probe within its timeout. A failing container is a result, never an exception."""


class SimulatedProber:
    """Takes the result from the behaviour of the simulated container, for every kind of probe."""

    __slots__ = ("_runtime", "does_io")

    def __init__(self, runtime: SimulatedRuntime) -> None:
        self.does_io = False
        self._runtime = runtime

    async def ask(self, container: Container, kind: Kind, probe: Probe, *, container_id: str, ip: str) -> Answer:
        asked = probe.http_get or probe.tcp_socket
        if asked is not None and isinstance(asked.port, str):
            try:
                port_of(container, asked.port)
            except ValueError as unknown:
                return Answer(False, str(unknown))
        path = (probe.http_get.path or "/") if probe.http_get is not None else ""
        healthy = self._runtime.healthy(container_id, readiness=kind is not Kind.LIVENESS, path=path)
        if not healthy:
            return Answer(False, "the simulated container says no")
        return Answer(True, until=self._runtime.holds(container_id, readiness=kind is not Kind.LIVENESS))


class SlowProber:
    """The prober of a ``SlowRuntime``. Its probes take time, so the kubelet runs each in a task."""

    __slots__ = ("_prober", "_runtime", "does_io")

    def __init__(self, runtime: SlowRuntime) -> None:
        self.does_io = True
        self._runtime = runtime
        self._prober = SimulatedProber(runtime)

    async def ask(self, container: Container, kind: Kind, probe: Probe, *, container_id: str, ip: str) -> Answer:
        async with self._runtime.round_trip():
            return await self._prober.ask(container, kind, probe, container_id=container_id, ip=ip)
