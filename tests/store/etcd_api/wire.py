"""A fake transport, which records what was written and whether the connection is open."""

import asyncio
import re
from base64 import b64encode
from typing import Any, cast

from orchestrator.http.http1_server import Http1ServerConnection

RESPONSE_HEAD = re.compile(rb"HTTP/1\.1 (\d{3}) [A-Za-z ]+\r\n(?:[^\r\n]+\r\n)*\r\n")


class RecordedConnection:
    def __init__(self, connection: Http1ServerConnection) -> None:
        self.written = b""
        self.closed = False
        self.reading = True
        self.unsent_bytes = 0
        self._connection = connection
        connection.connection_made(cast("asyncio.Transport", _FakeTransport(self)))

    def feed(self, data: bytes) -> None:
        self._connection.data_received(data)

    def statuses(self) -> list[int]:
        return [status for status, _ in self.answers()]

    def bodies(self) -> list[bytes]:
        return [body for _, body in self.answers()]

    def answers(self) -> list[tuple[int, bytes]]:
        """The status and body of each response. Raises ``AssertionError`` if the bytes are not valid responses."""
        responses, position = [], 0
        while position < len(self.written):
            head = RESPONSE_HEAD.match(self.written, position)
            assert head is not None, f"no answer begins at {self.written[position : position + 80]!r}"
            length = re.search(rb"Content-Length: (\d+)", head[0])
            size = int(length[1]) if length else 0
            responses.append((int(head[1]), self.written[head.end() : head.end() + size]))
            position = head.end() + size
        return responses


class _FakeTransport:
    def __init__(self, wire: RecordedConnection) -> None:
        self._wire = wire

    def write(self, data: bytes) -> None:
        assert not self._wire.closed, "nothing is written after the end"
        self._wire.written += data

    def close(self) -> None:
        self._wire.closed = True

    def is_closing(self) -> bool:
        return self._wire.closed

    def abort(self) -> None:
        self._wire.closed = True

    def get_write_buffer_size(self) -> int:
        return self._wire.unsent_bytes

    def pause_reading(self) -> None:
        self._wire.reading = False

    def resume_reading(self) -> None:
        self._wire.reading = True

    def __getattr__(self, name: str) -> Any:
        raise AssertionError(f"a connection has no use for {name}")


def b64(text: str) -> str:
    return b64encode(text.encode()).decode()
