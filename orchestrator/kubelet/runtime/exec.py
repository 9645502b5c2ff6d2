"""Runs a command in a container to its end and collects the output."""

import asyncio

from orchestrator.kubelet.runtime.errors import ExecTimeout
from orchestrator.kubelet.runtime.runtime import ExecResult, Session

MAX_EXEC_OUTPUT = 64 * 1024
"""The most bytes of a command's output that are kept. The rest is read and discarded, so that the command never
blocks."""


async def collect_exec_result(session: Session, command: list[str], seconds: float) -> ExecResult:
    """Wait for the exit status and output of ``command``, then close the session. Raises ``ExecTimeout``."""
    output = bytearray()
    try:
        async with asyncio.timeout(seconds):
            async for _, data in session.output():
                output += data[: MAX_EXEC_OUTPUT - len(output)]
    except TimeoutError:
        raise ExecTimeout(command, seconds) from None
    else:  # The output ends with the command. The time that an engine takes to report the status does not count.
        return ExecResult(await session.wait(), bytes(output))
    finally:
        await session.close()
