"""Compressed blocks of old records: similar records take little space, and unpacking restores every row."""

import os
from collections.abc import Callable

import pytest

from orchestrator.store.commands import WriteCommand
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.packed import BLOCK_RECORDS, pack_block, to_packed_row, unpack_block
from orchestrator.store.protocol import Change


@pytest.mark.parametrize(("made", "small"), [(os.urandom, False), (bytes, True)])
def test_a_block_gives_the_rows_that_it_took_whether_they_can_be_compressed_or_not(
    made: Callable[[int], bytes], small: bool
) -> None:
    machine = StateMachine()
    for _ in range(BLOCK_RECORDS + 1):
        machine.apply(WriteCommand(0, [Change("a/1", (made(500), made(500)))]))
    records = machine.history.records_after(1)
    block = pack_block(records, 0)
    assert (len(block.rows) < BLOCK_RECORDS * 100) is small
    assert len(block.rows) < BLOCK_RECORDS * 1100
    assert unpack_block(block) == [to_packed_row(record) for record in records]
