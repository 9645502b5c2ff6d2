"""Simulates a whole cluster under faults, as ``podium simulate`` does."""

from orchestrator.testing.swarm import exploring
from orchestrator.testing.swarm.simulation import simulate

REQUIRED_EVENTS = (*exploring.REQUIRED_FAULTS, "seen: pull failed")
prepare_process = exploring.prepare_process


def run_seed(seed: int) -> dict[str, int]:
    result = simulate(seed)
    assert not result.violations, "\n  also: ".join(map(str, result.violations))
    return {**result.faults, **{f"seen: {name}": count for name, count in result.witnessed.items()}}
