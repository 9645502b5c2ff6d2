"""Which requests make a client a waiting one, and how time passes for it."""

from orchestrator.embedding.virtual_time.clock import VirtualClock
from orchestrator.embedding.virtual_time.pace import MAX_STEP_SECONDS, TimePacer


def pacer_after(*requests: tuple[str, str, float]) -> TimePacer:
    """The pace after answered requests: connection, URL of a read or "" for a write, and time."""
    pace = TimePacer()
    for request in requests:
        pace.record_request(*request)
    return pace


def test_a_connection_with_short_requests_does_not_wait() -> None:
    assert not TimePacer().is_client_waiting(["a"], 0)
    assert not pacer_after(("a", "/api", 0), ("a", "/pods", 1)).is_client_waiting(["a"], 1)
    assert not pacer_after(("a", "/pod", 0), ("a", "", 1), ("a", "/pod", 2)).is_client_waiting(["a"], 2)


def test_equal_short_commands_do_not_wait() -> None:
    assert not pacer_after(("a", "/pods", 0), ("b", "/pods", 1)).is_client_waiting(["a", "b"], 1)


def test_a_request_in_flight_waits() -> None:
    pace = pacer_after(("a", "/pods?watch=true", 0))
    assert pace.is_client_waiting(["a"], 100, in_flight=1)
    assert not pace.is_client_waiting(["a"], 100)


def test_a_poll_waits_until_it_is_overdue_or_disconnected() -> None:
    polls = (("a", "/pod", 0), ("a", "/pod", 2))
    assert pacer_after(*polls).is_client_waiting(["a"], 5)
    assert not pacer_after(*polls).is_client_waiting(["a"], 7)
    assert not pacer_after(*polls).is_client_waiting([], 3)


def test_a_write_another_read_or_a_fault_ends_a_poll() -> None:
    polls = (("a", "/pod", 0), ("a", "/pod", 2))
    assert not pacer_after(*polls, ("a", "", 3)).is_client_waiting(["a"], 3)
    assert not pacer_after(*polls, ("a", "/job", 3)).is_client_waiting(["a"], 3)
    pace = pacer_after(*polls)
    pace.reset_waits(pause=False)
    assert not pace.is_client_waiting(["a"], 3)


def test_time_is_held_from_an_advance_to_the_next_request() -> None:
    pace = pacer_after(("a", "", 0))
    pace.reset_waits(pause=True)
    assert pace.is_paused
    pace.record_request("a", "", 1)
    assert not pace.is_paused


def test_each_wait_begins_with_small_steps() -> None:
    pace = TimePacer()
    steps = [pace.step() for _ in range(100)]
    assert sum(steps[:30]) < 1
    assert steps[-1] == MAX_STEP_SECONDS
    assert not pace.is_client_waiting([], 0)
    assert pace.step() == steps[0]


async def test_a_step_ends_with_the_wait() -> None:
    clock, done = VirtualClock(), []
    clock.call_later(2, lambda: done.append(True))
    await clock.pass_while(36, lambda: not done)
    assert clock.monotonic() == 2
    await clock.pass_while(36, lambda: True)
    assert clock.monotonic() == 38


async def test_no_step_is_made_while_the_cluster_calls_a_program() -> None:
    clock = VirtualClock()
    with clock.outside():
        await clock.pass_while(36, lambda: True)
    assert clock.monotonic() == 0


def test_after_a_fault_time_is_held_until_each_polling_client_has_asked_or_is_overdue() -> None:
    pace = pacer_after(("a", "/pod", 0), ("b", "/pod", 0), ("a", "/pod", 1), ("b", "/pod", 2), ("once", "/api", 2))
    assert pace.await_polls(2)
    pace.record_request("b", "/pod", 2.5)
    assert pace.is_poll_awaited(3)
    assert not pace.is_poll_awaited(4)
    assert not pacer_after(("once", "/api", 2)).await_polls(2)
