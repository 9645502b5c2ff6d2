"""Exec and attach sessions. Each has its own connection to the shim."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.process.shim_client import connect_to_shim, pack_frame, read_frame


class ProcessSession:
    """A session with a program, through the shim. ``wait`` returns only after ``output`` has been read to its end,
    where the exit status follows."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer
        self._exit_code: asyncio.Future[int] = asyncio.get_running_loop().create_future()

    @classmethod
    async def open(cls, folder: Path, *frame: Any) -> ProcessSession:
        try:
            reader, writer = await connect_to_shim(folder)
        except OSError as failure:
            raise RuntimeFailure("ShimGone", f"the shim of pod {folder.name} does not answer: {failure}") from failure
        writer.write(pack_frame(*frame))
        return cls(reader, writer)

    async def write(self, data: bytes) -> None:
        """Write to the program's standard input. Raises ``BrokenPipeError`` when the session has ended."""
        self._send_frame("in", data)
        await self._writer.drain()

    async def close_input(self) -> None:
        self._send_frame("eof")

    async def resize(self, columns: int, rows: int) -> None:
        self._send_frame("size", columns, rows)

    def _send_frame(self, *frame: Any) -> None:
        if self._writer.is_closing():
            raise BrokenPipeError
        self._writer.write(pack_frame(*frame))

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while True:
            try:
                frame = await read_frame(self._reader)
            except OSError, asyncio.IncompleteReadError:
                self._set_exit_code(137)
                return
            if frame[0] == "out":
                yield frame[1], frame[2]
            elif frame[0] == "exit":
                self._set_exit_code(frame[1])
                return
            elif frame[0] in ("failed", "error"):
                self._set_exit_code(126)
                raise RuntimeFailure("ExecFailed", str(frame[-1]))

    def _set_exit_code(self, code: int) -> None:
        if not self._exit_code.done():
            self._exit_code.set_result(code)

    async def wait(self) -> int:
        return await self._exit_code

    async def close(self) -> None:
        self._writer.close()
        self._set_exit_code(137)
