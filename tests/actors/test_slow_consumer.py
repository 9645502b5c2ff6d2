"""With a consumer ten times slower than its producer, memory stays constant and no message is unaccounted for."""

import pytest

from actors import Mailbox, drop_newest, drop_oldest, fail, keep_latest
from actors.mailbox import Overflow, wait
from tests.actors.flood import KEYS, RATE, FloodResult, Send, flood, tell, tell_nowait

GROWTH_BYTES = 8 << 20
"""Tolerance for the allocator, above the first tenth of the run. One second of messages takes 30 MB."""

CASES = pytest.mark.parametrize(
    ("overflow", "send"),
    [
        pytest.param(wait, tell, id="wait"),
        pytest.param(wait, tell_nowait, id="wait, by tell_nowait"),
        pytest.param(fail, tell, id="fail"),
        pytest.param(drop_oldest, tell, id="drop_oldest"),
        pytest.param(drop_newest, tell, id="drop_newest"),
        pytest.param(keep_latest(lambda message: message.key), tell, id="keep_latest"),  # type: ignore[attr-defined]
    ],
)


@pytest.mark.slow
@pytest.mark.real_loop
@CASES
async def test_counts_add_up_over_a_second(overflow: Overflow, send: Send) -> None:
    """SEMANTICS 2.11"""
    check_counts(overflow, send, await flood(Mailbox(overflow=overflow), 1.0, send))


@pytest.mark.nightly
@pytest.mark.real_loop
@CASES
async def test_counts_add_up_and_memory_stays_flat_for_a_minute(overflow: Overflow, send: Send) -> None:
    """SEMANTICS 2.11"""
    outcome = await flood(Mailbox(overflow=overflow), 60.0, send)
    check_counts(overflow, send, outcome)
    assert outcome.grown_bytes < GROWTH_BYTES, f"grew by {outcome.grown_bytes >> 10} KiB"
    print(f"sent {outcome.sent}, handled {outcome.seen.handled}, grew {outcome.grown_bytes >> 10} KiB")


def check_counts(overflow: Overflow, send: Send, outcome: FloodResult) -> None:
    stats = outcome.seen
    assert stats.handled + outcome.dropped == outcome.sent
    assert stats.key_disorder == 0
    assert stats.disorder == 0 or overflow.key is not None, "only a message that takes another's place may overtake"
    dead_letter_count = sum(outcome.dead_letters.values())
    if overflow is wait and send is tell:
        assert outcome.dropped == outcome.refused == dead_letter_count == 0
        assert stats.last == outcome.sent - 1
        return
    assert outcome.sent >= RATE
    assert outcome.dropped > outcome.sent // 2, "the consumer was not slow"
    if overflow in (wait, fail):
        assert outcome.refused == outcome.dropped
        assert dead_letter_count == (outcome.dropped if send is tell_nowait else 0), (
            "a sender that gets an error needs no dead letter"
        )
        return
    assert outcome.refused == 0
    assert outcome.dead_letters == {"dropped": outcome.dropped}
    if overflow is drop_newest:
        assert stats.last < outcome.sent - 1
    elif overflow is drop_oldest:
        assert stats.last == outcome.sent - 1, "the last message is never the one that is dropped"
    else:
        assert sorted(stats.by_key.values()) == list(range(outcome.sent - KEYS, outcome.sent))
