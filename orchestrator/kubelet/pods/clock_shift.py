"""Moves the deadlines of a pod along with a jump of the wall clock, so that every wait keeps its length. Pure."""

from msgspec.structs import replace

from orchestrator.kubelet.pods.backoff import Backoff
from orchestrator.kubelet.pods.observed import ContainerState, ObservedPod, StartFailure


def shift_deadlines(observed: ObservedPod, seconds: float) -> None:
    """Add ``seconds`` to all times that the kubelet has noted about a pod."""
    observed.start_time += seconds
    observed.failure = _shift_failure(observed.failure, seconds)
    observed.retries = None
    if observed.terminating_since is not None:
        observed.terminating_since += seconds
    if observed.stop_by is not None:
        observed.stop_by += seconds
    if observed.resize is not None:
        observed.resize.retry_at = _shift_if_set(observed.resize.retry_at, seconds)
    for state in observed.container_states.values():
        _shift_container(state, seconds)


def _shift_container(state: ContainerState, seconds: float) -> None:
    state.backoff = Backoff(state.backoff.seconds, state.backoff.updated + seconds)
    state.image_backoff = Backoff(state.image_backoff.seconds, state.image_backoff.updated + seconds)
    state.failure = _shift_failure(state.failure, seconds)
    if (stopping := state.stopping) is not None:
        state.stopping = replace(
            stopping,
            since=stopping.since + seconds,
            deadline=stopping.deadline + seconds,
            spared_until=_shift_if_set(stopping.spared_until, seconds),
            killed_at=_shift_if_set(stopping.killed_at, seconds),
            signal_failed_at=_shift_if_set(stopping.signal_failed_at, seconds),
        )
    if state.probing is not None:
        probes = tuple(replace(probe, next_at=probe.next_at + seconds) for probe in state.probing.probes)
        state.probing = replace(state.probing, probes=probes)


def _shift_failure(failure: StartFailure | None, seconds: float) -> StartFailure | None:
    if failure is None:
        return None
    return replace(failure, at=failure.at + seconds, retry_at=_shift_if_set(failure.retry_at, seconds))


def _shift_if_set(timestamp: float, seconds: float) -> float:
    return timestamp + seconds if timestamp else 0.0
