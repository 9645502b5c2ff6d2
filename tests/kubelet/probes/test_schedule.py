"""The times at which probes run, and the effect of their results."""

from typing import Any

from orchestrator.kubelet.pods.pod import Container
from orchestrator.kubelet.probes.schedule import (
    ProbeKind,
    ProbingState,
    apply_probe_result,
    due_probes,
    initial_probing_state,
    next_probe_time,
)
from tests.kubelet.pod_builders import NOW, container, pod

TCP = {"tcpSocket": {"port": 80}}


def probed_container(**probes: Any) -> Container:
    return pod(container(**probes)).spec.containers[0]


def apply_results(probed: Container, state: ProbingState, kind: ProbeKind, *successes: bool) -> ProbingState:
    for success in successes:
        state = apply_probe_result(probed, state, kind, success=success, now=NOW)
    return state


def test_the_first_probe_waits_for_its_initial_delay() -> None:
    probed = probed_container(readinessProbe=TCP | {"initialDelaySeconds": 5})
    state = initial_probing_state(probed, NOW)
    assert next_probe_time(state) == NOW + 5
    assert due_probes(probed, state, NOW + 4) == []
    assert [due.kind for due in due_probes(probed, state, NOW + 5)] == [ProbeKind.READINESS]


def test_other_probes_wait_for_the_startup_probe() -> None:
    probed = probed_container(readinessProbe=TCP, livenessProbe=TCP, startupProbe=TCP)
    state = initial_probing_state(probed, NOW)
    assert [due.kind for due in due_probes(probed, state, NOW)] == [ProbeKind.STARTUP]
    state = apply_results(probed, state, ProbeKind.STARTUP, True)
    assert state.started
    assert {due.kind for due in due_probes(probed, state, NOW)} == {ProbeKind.LIVENESS, ProbeKind.READINESS}


def test_a_container_becomes_unready_only_at_the_failure_threshold() -> None:
    probed = probed_container(readinessProbe=TCP | {"failureThreshold": 3})
    state = apply_results(probed, initial_probing_state(probed, NOW), ProbeKind.READINESS, True, False, False)
    assert state.ready
    assert not apply_results(probed, state, ProbeKind.READINESS, False).ready


def test_a_success_resets_the_count_of_failures() -> None:
    probed = probed_container(livenessProbe=TCP | {"failureThreshold": 2})
    state = apply_results(probed, initial_probing_state(probed, NOW), ProbeKind.LIVENESS, False, True, False)
    assert state.unhealthy is None
    assert apply_results(probed, state, ProbeKind.LIVENESS, False).unhealthy is ProbeKind.LIVENESS


def test_a_container_becomes_ready_at_the_success_threshold() -> None:
    probed = probed_container(readinessProbe=TCP | {"successThreshold": 2})
    state = apply_results(probed, initial_probing_state(probed, NOW), ProbeKind.READINESS, True)
    assert not state.ready
    assert apply_results(probed, state, ProbeKind.READINESS, True).ready


def test_an_unhealthy_container_is_not_probed_any_more() -> None:
    probed = probed_container(startupProbe=TCP | {"failureThreshold": 1})
    state = apply_results(probed, initial_probing_state(probed, NOW), ProbeKind.STARTUP, False)
    assert state.unhealthy is ProbeKind.STARTUP
    assert next_probe_time(state) is None
