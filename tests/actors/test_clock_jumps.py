"""Jumps of the wall clock are reported, and earlier timestamps are corrected."""

import pytest

from actors.clock_jumps import ClockJumpMonitor
from actors.testing.clock import SimulatedClock
from orchestrator.kubelet.node.skewed_clock import SkewedClock


@pytest.mark.parametrize("seconds", [1e9, 600.0, -600.0, -1e9])
async def test_a_jump_is_reported_once_and_does_not_count_as_elapsed_time(seconds: float) -> None:
    base, jumps = SimulatedClock(), []
    clock = SkewedClock(base)
    monitor = ClockJumpMonitor(clock)
    monitor.add_listener(jumps.append)
    started = monitor.time()
    await base.advance(10)
    clock.skew_seconds = seconds
    after_jump = monitor.time()
    await base.advance(5)
    assert monitor.time() - monitor.correct_timestamp(started) == 15
    assert monitor.correct_timestamp(after_jump) == after_jump
    assert jumps == [seconds]


async def test_a_timestamp_from_before_the_start_is_corrected_only_if_it_is_in_the_future() -> None:
    clock = SimulatedClock()
    monitor = ClockJumpMonitor(clock)
    past, future = clock.time() - 1e6, clock.time() + 1e6
    assert (monitor.correct_timestamp(past), monitor.correct_timestamp(future)) == (past, clock.time())
    await clock.advance(30)
    assert monitor.correct_timestamp(future) == clock.time() - 30
