"""An exec returns the exit status and the beginning of the output, or a timeout. Its session is closed."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

import pytest

from orchestrator.kubelet.runtime.errors import ExecTimeout
from orchestrator.kubelet.runtime.exec import MAX_EXEC_OUTPUT, collect_exec_result
from orchestrator.kubelet.runtime.simulated_responses import FinishedSession

PIECE = 1000


class Talker(FinishedSession):
    """Sends ``pieces`` frames of output, ``pause`` seconds apart."""

    def __init__(self, pieces: int, pause: float = 0.0) -> None:
        super().__init__(3, "")
        self.left, self.pause, self.closed = pieces, pause, False

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while self.left:
            self.left -= 1
            await asyncio.sleep(self.pause)
            yield 1, b"x" * PIECE

    async def close(self) -> None:
        self.closed = True


async def test_all_output_is_read_and_the_beginning_is_kept() -> None:
    talker = Talker(100)
    result = await collect_exec_result(talker, ["talk"], 1.0)
    assert (result.code, result.output) == (3, b"x" * MAX_EXEC_OUTPUT)
    assert not talker.left, "a program that nobody hears blocks"
    assert talker.closed


async def test_a_command_that_takes_too_long_is_closed() -> None:
    talker = Talker(100, pause=1.0)
    with pytest.raises(ExecTimeout, match='command "talk" timed out after 5s'):
        await collect_exec_result(talker, ["talk"], 5.0)
    assert talker.closed
