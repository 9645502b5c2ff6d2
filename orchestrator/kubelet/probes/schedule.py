"""Schedules the probes of a container and evaluates their results against the thresholds. Pure.

Until a startup probe has passed, the other probes do not run (KEP-950). A startup or liveness probe that reaches its
failure threshold makes the container unhealthy for good; readiness can change back.
"""

from enum import StrEnum
from math import ceil

import msgspec

from orchestrator.kubelet.pods.pod import Container, Probe

GRID_PER_SECOND = 4
"""Probe times are rounded up to quarters of a second, so that the probes of a node run together."""


MAX_SILENCE_SECONDS = 3600.0
"""The longest interval between two probes, even if the prober guarantees its result for longer."""


class ProbeKind(StrEnum):
    STARTUP = "startup"
    LIVENESS = "liveness"
    READINESS = "readiness"


class ProbeState(msgspec.Struct, frozen=True, gc=False):
    """The state of one probe: its next time, and how many results in a row (``consecutive_results``) were equal."""

    kind: ProbeKind
    next_at: float
    consecutive_results: int = 0
    succeeding: bool = False


class ProbingState(msgspec.Struct, frozen=True, gc=False):
    """The state of all probes for one attempt of a container."""

    probes: tuple[ProbeState, ...]
    started: bool
    ready: bool
    unhealthy: ProbeKind | None = None


class DueProbe(msgspec.Struct, frozen=True, gc=False):
    kind: ProbeKind
    probe: Probe


def get_probe(container: Container, kind: ProbeKind) -> Probe | None:
    if kind is ProbeKind.STARTUP:
        return container.startup_probe
    return container.liveness_probe if kind is ProbeKind.LIVENESS else container.readiness_probe


def has_probes(container: Container) -> bool:
    return (
        container.readiness_probe is not None
        or container.liveness_probe is not None
        or container.startup_probe is not None
    )


def initial_probing_state(container: Container, started_at: float) -> ProbingState:
    """The initial state for a container started at ``started_at``."""
    rounds = tuple(
        ProbeState(kind, started_at + probe.initial_delay_seconds)
        for kind in ProbeKind
        if (probe := get_probe(container, kind)) is not None
    )
    return ProbingState(rounds, started=container.startup_probe is None, ready=container.readiness_probe is None)


def keep_only_readiness(probing: ProbingState) -> ProbingState:
    """Return a copy of ``probing`` with only its readiness probe."""
    rounds = tuple([state for state in probing.probes if state.kind is ProbeKind.READINESS])
    return probing if len(rounds) == len(probing.probes) else msgspec.structs.replace(probing, probes=rounds)


def _active_probes(probing: ProbingState) -> list[ProbeState]:
    if probing.unhealthy is not None:
        return [state for state in probing.probes if state.kind is ProbeKind.READINESS and probing.started]
    return [state for state in probing.probes if (state.kind is ProbeKind.STARTUP) is not probing.started]


def due_probes(
    container: Container, probing: ProbingState, now: float, *, include_postponed: bool = False
) -> list[DueProbe]:
    """The probes to run now. ``include_postponed``: also those that were postponed because their result was
    guaranteed."""
    result = []
    for state in _active_probes(probing):
        probe = get_probe(container, state.kind)
        if probe is None:
            continue
        postponed = (
            state.consecutive_results and state.next_at > now + max(probe.period_seconds, 1) + 1 / GRID_PER_SECOND
        )
        if state.next_at <= now or (include_postponed and postponed):
            result.append(DueProbe(state.kind, probe))
    return result


def next_probe_time(probing: ProbingState) -> float | None:
    """The time of the next probe; None if no probe is active."""
    return min([state.next_at for state in _active_probes(probing)], default=None)


def apply_probe_result(
    container: Container, probing: ProbingState, kind: ProbeKind, *, success: bool, now: float, until: float = 0.0
) -> ProbingState:
    """The state after a probe result.

    Once the threshold is reached, the next probe is postponed to ``until``, up to which the result is guaranteed.
    """
    probe = get_probe(container, kind)
    before = next((state for state in probing.probes if state.kind is kind), None)
    if probe is None or before is None:
        return probing
    streak = before.consecutive_results + 1 if before.consecutive_results and before.succeeding is success else 1
    reached = streak >= max(probe.success_threshold if success else probe.failure_threshold, 1)
    after = ProbeState(kind, _next_period_time(probe, now, until if reached else 0.0), streak, success)
    rounds = tuple([after if state is before else state for state in probing.probes])
    probing = ProbingState(rounds, probing.started, probing.ready, probing.unhealthy)
    return _apply_threshold_result(probing, kind, success=success) if reached else probing


def _next_period_time(probe: Probe, now: float, until: float = 0.0) -> float:
    """The next time of a probe: whole periods later, not before ``until``, rounded up to a quarter of a second."""
    period = max(probe.period_seconds, 1)
    periods = max(ceil((min(until, now + MAX_SILENCE_SECONDS) - now) / period), 1)
    return ceil((now + periods * period) * GRID_PER_SECOND) / GRID_PER_SECOND


def _apply_threshold_result(probing: ProbingState, kind: ProbeKind, *, success: bool) -> ProbingState:
    if kind is ProbeKind.READINESS:
        return probing if probing.ready is success else msgspec.structs.replace(probing, ready=success)
    if not success:
        return msgspec.structs.replace(probing, unhealthy=kind)
    if kind is ProbeKind.STARTUP and not probing.started:
        return msgspec.structs.replace(probing, started=True)
    return probing


def postpone_running_probes(probing: ProbingState, running: list[DueProbe], now: float) -> ProbingState:
    """Return a copy of ``probing`` in which each probe in ``running`` is due one period later, for the time that they
    run."""
    next_times = {due_probe.kind: _next_period_time(due_probe.probe, now) for due_probe in running}
    rounds = [
        ProbeState(state.kind, next_times.get(state.kind, state.next_at), state.consecutive_results, state.succeeding)
        for state in probing.probes
    ]
    return msgspec.structs.replace(probing, probes=tuple(rounds))


def resolve_port(container: Container, port: int | str) -> int:
    """Resolve a port number or the name of a container port. Raises ``ValueError`` for an unknown name."""
    if isinstance(port, int) or port.isdigit():
        return int(port)
    for container_port in container.ports or ():
        if container_port.name == port:
            return container_port.container_port
    raise ValueError(f"expected a port named {port!r} in container {container.name}, found none")
