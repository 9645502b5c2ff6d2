"""An exec returns the exit status and the beginning of the output, or a timeout. Its session is closed."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from orchestrator.kubelet.runtime.errors import ExecTimeout
from orchestrator.kubelet.runtime.exec import MAX_EXEC_OUTPUT, collect_exec_result
from orchestrator.kubelet.runtime.simulated_responses import FinishedSession

CHUNK_BYTES = 1000


class StreamingSession(FinishedSession):
    """A session that sends ``chunk_count`` frames of output, ``pause`` seconds apart."""

    def __init__(self, chunk_count: int, pause: float = 0.0) -> None:
        super().__init__(3, "")
        self.left, self.pause, self.closed = chunk_count, pause, False

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while self.left:
            self.left -= 1
            await asyncio.sleep(self.pause)
            yield 1, b"x" * CHUNK_BYTES

    async def close(self) -> None:
        self.closed = True


async def test_all_output_is_read_and_the_beginning_is_kept() -> None:
    session = StreamingSession(100)
    result = await collect_exec_result(session, ["talk"], 1.0)
    assert (result.code, result.output) == (3, b"x" * MAX_EXEC_OUTPUT)
    assert not session.left, "a program that nobody hears blocks"
    assert session.closed


async def test_a_command_that_takes_too_long_is_closed() -> None:
    session = StreamingSession(100, pause=1.0)
    with pytest.raises(ExecTimeout, match='command "talk" timed out after 5s'):
        await collect_exec_result(session, ["talk"], 5.0)
    assert session.closed


async def test_a_slow_report_of_the_exit_status_is_no_timeout() -> None:
    class SlowEngineSession(StreamingSession):
        async def wait(self) -> int:
            return await asyncio.sleep(4, 0)

    assert (await collect_exec_result(SlowEngineSession(1), ["true"], 1.0)).code == 0
