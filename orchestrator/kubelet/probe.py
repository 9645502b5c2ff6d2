"""Schedules the probes of a container and evaluates their results against the thresholds. Pure.

Until a startup probe has passed, the other probes do not run (KEP-950). A startup or liveness probe that reaches its
failure threshold makes the container unhealthy for good; readiness can change back.
"""

from __future__ import annotations

from enum import StrEnum
from math import ceil

import msgspec

from orchestrator.kubelet.pod import Container, Probe

GRID_PER_SECOND = 4
"""Probe times are rounded up to quarters of a second, so that the probes of a node run together."""


MAX_SILENCE_SECONDS = 3600.0
"""The longest interval between two probes, even if the prober guarantees its result for longer."""


class Kind(StrEnum):
    STARTUP = "startup"
    LIVENESS = "liveness"
    READINESS = "readiness"


class Round(msgspec.Struct, frozen=True, gc=False):
    """The state of one probe: its next time, and how many results in a row (``run``) were equal."""

    kind: Kind
    next_at: float
    run: int = 0
    succeeding: bool = False


class Probing(msgspec.Struct, frozen=True, gc=False):
    """The state of all probes for one attempt of a container."""

    rounds: tuple[Round, ...]
    started: bool
    ready: bool
    unhealthy: Kind | None = None


class Due(msgspec.Struct, frozen=True, gc=False):
    kind: Kind
    probe: Probe


def probe_of(container: Container, kind: Kind) -> Probe | None:
    if kind is Kind.STARTUP:
        return container.startup_probe
    return container.liveness_probe if kind is Kind.LIVENESS else container.readiness_probe


def has_probes(container: Container) -> bool:
    return (
        container.readiness_probe is not None
        or container.liveness_probe is not None
        or container.startup_probe is not None
    )


def has_exec_probes(container: Container) -> bool:
    return any(probe.exec is not None for kind in Kind if (probe := probe_of(container, kind)) is not None)


def begin(container: Container, started_at: float, *, ready: bool = False, started: bool = False) -> Probing:
    """The initial state for a container started at ``started_at``.

    ``ready`` and ``started`` carry over what was already known about the container.
    """
    rounds = tuple(
        Round(kind, started_at + probe.initial_delay_seconds)
        for kind in Kind
        if (probe := probe_of(container, kind)) is not None
    )
    return Probing(
        rounds, started=started or container.startup_probe is None, ready=ready or container.readiness_probe is None
    )


def only_readiness(probing: Probing) -> Probing:
    """``probing`` with only its readiness probe."""
    rounds = tuple([one for one in probing.rounds if one.kind is Kind.READINESS])
    return probing if len(rounds) == len(probing.rounds) else msgspec.structs.replace(probing, rounds=rounds)


def _active(probing: Probing) -> list[Round]:
    if probing.unhealthy is not None:
        return []
    return [one for one in probing.rounds if (one.kind is Kind.STARTUP) is not probing.started]


def due(container: Container, probing: Probing, now: float, *, doubted: bool = False) -> list[Due]:
    """The probes to run now. ``doubted``: also those that were postponed because their result was guaranteed."""
    found = []
    for one in _active(probing):
        probe = probe_of(container, one.kind)
        if probe is None:
            continue
        postponed = one.run and one.next_at > now + max(probe.period_seconds, 1) + 1 / GRID_PER_SECOND
        if one.next_at <= now or (doubted and postponed):
            found.append(Due(one.kind, probe))
    return found


def next_at(probing: Probing) -> float | None:
    """The time of the next probe; None if no probe is active."""
    return min([one.next_at for one in _active(probing)], default=None)


def answered(
    container: Container, probing: Probing, kind: Kind, *, success: bool, now: float, until: float = 0.0
) -> Probing:
    """The state after a probe result.

    Once the threshold is reached, the next probe is postponed to ``until``, up to which the result is guaranteed.
    """
    probe = probe_of(container, kind)
    before = next((one for one in probing.rounds if one.kind is kind), None)
    if probe is None or before is None:
        return probing
    run = before.run + 1 if before.run and before.succeeding is success else 1
    reached = run >= max(probe.success_threshold if success else probe.failure_threshold, 1)
    after = Round(kind, _following(probe, now, until if reached else 0.0), run, success)
    rounds = tuple([after if one is before else one for one in probing.rounds])
    probing = Probing(rounds, probing.started, probing.ready, probing.unhealthy)
    return _verdict(probing, kind, success=success) if reached else probing


def _following(probe: Probe, now: float, until: float = 0.0) -> float:
    """The next time of a probe: whole periods later, not before ``until``, rounded up to a quarter of a second."""
    period = max(probe.period_seconds, 1)
    periods = max(ceil((min(until, now + MAX_SILENCE_SECONDS) - now) / period), 1)
    return ceil((now + periods * period) * GRID_PER_SECOND) / GRID_PER_SECOND


def _verdict(probing: Probing, kind: Kind, *, success: bool) -> Probing:
    if kind is Kind.READINESS:
        return probing if probing.ready is success else msgspec.structs.replace(probing, ready=success)
    if not success:
        return msgspec.structs.replace(probing, unhealthy=kind)
    if kind is Kind.STARTUP and not probing.started:
        return msgspec.structs.replace(probing, started=True)
    return probing


def running_now(probing: Probing, kinds: list[Due], now: float) -> Probing:
    """``probing`` with the next time of each probe in ``kinds`` one period later, for the time that they run."""
    following = {one.kind: _following(one.probe, now) for one in kinds}
    rounds = [Round(one.kind, following.get(one.kind, one.next_at), one.run, one.succeeding) for one in probing.rounds]
    return msgspec.structs.replace(probing, rounds=tuple(rounds))


def port_of(container: Container, port: int | str) -> int:
    """Resolve a port number or the name of a container port. Raises ``ValueError`` for an unknown name."""
    if isinstance(port, int) or port.isdigit():
        return int(port)
    for one in container.ports or ():
        if one.name == port:
            return one.container_port
    raise ValueError(f"expected a port named {port!r} in container {container.name}, found none")
