import pytest
from hypothesis import given
from hypothesis import strategies as st

from orchestrator.store.log.batch import BatchDamaged, decode_batch, encode_batch
from orchestrator.store.raft.entry import HardState, LogEntry

BATCH, CHECKSUM = encode_batch(
    HardState(2, 1, 6), [LogEntry(7, 2, b"seven"), LogEntry(8, 2, b""), LogEntry(9, 2, b"nine")], 5
)


def test_a_batch_is_read_as_it_was_written() -> None:
    batch = decode_batch(BATCH)
    assert batch.state == HardState(2, 1, 6)
    assert batch.entries == [LogEntry(7, 2, b"seven"), LogEntry(8, 2, b""), LogEntry(9, 2, b"nine")]


def test_a_batch_without_entries_carries_the_state() -> None:
    data, checksum = encode_batch(HardState(5, 3, 1), [])
    assert decode_batch(data).state == HardState(5, 3, 1)
    assert decode_batch(data).checksum == checksum


@pytest.mark.parametrize("position", range(len(BATCH)))
def test_any_flipped_byte_is_damage(position: int) -> None:
    flipped = bytearray(BATCH)
    flipped[position] ^= 0x40
    with pytest.raises(BatchDamaged):
        decode_batch(bytes(flipped))


@given(st.integers(0, len(BATCH) - 1))
def test_any_beginning_of_a_batch_is_damage(length: int) -> None:
    with pytest.raises(BatchDamaged):
        decode_batch(BATCH[:length])


def test_a_batch_follows_the_one_before_it_and_no_other() -> None:
    assert decode_batch(BATCH, 5).checksum == CHECKSUM
    with pytest.raises(BatchDamaged, match="one that follows the checksum 00000006, found 00000005"):
        decode_batch(BATCH, 6)
    after, _ = encode_batch(HardState(2, 1, 9), [], CHECKSUM)
    assert decode_batch(after, CHECKSUM).state == HardState(2, 1, 9)


def test_an_entry_stands_for_all_before_it() -> None:
    """The checksum of an entry also depends on the entries before it."""
    first, _ = encode_batch(HardState(1), [LogEntry(1, 1, b"one"), LogEntry(2, 1, b"two")])
    second, _ = encode_batch(HardState(1), [LogEntry(1, 1, b"uno"), LogEntry(2, 1, b"two")])
    with pytest.raises(BatchDamaged, match="entry 2: expected checksum"):
        decode_batch(first[: -len(b"two") - 16] + second[-len(b"two") - 16 :])
