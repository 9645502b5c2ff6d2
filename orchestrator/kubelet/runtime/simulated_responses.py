"""Responses of simulated containers to exec and to HTTP requests."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from http import HTTPStatus

MAX_REQUEST_BYTES = 64 * 1024
"""The size of the buffer for HTTP requests to a simulated container. Older bytes are discarded."""
STDOUT, STDERR = 1, 2

HttpResponses = Mapping[str, tuple[int, str]]


class FinishedSession:
    """A ``Session`` of a program that ended at once with this output."""

    def __init__(self, code: int, output: str) -> None:
        self._code = code
        self._output = output.encode()

    async def write(self, data: bytes) -> None:
        return None

    async def close_input(self) -> None:
        return None

    async def resize(self, columns: int, rows: int) -> None:
        return None

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        if self._output:
            yield STDOUT, self._output

    async def wait(self) -> int:
        return self._code

    async def close(self) -> None:
        return None


class SimulatedHttpConnection:
    """One HTTP connection to a simulated container. ``pages`` is called for each request."""

    def __init__(self, pages: Callable[[], HttpResponses]) -> None:
        self._pages = pages
        self._request_buffer = b""
        self._responses: asyncio.Queue[bytes | None] = asyncio.Queue(MAX_REQUEST_BYTES)

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while (response := await self._responses.get()) is not None:
            yield STDOUT, response

    async def finish(self) -> int | None:
        return None

    async def input(self, data: bytes) -> None:
        self._request_buffer = (self._request_buffer + data)[-MAX_REQUEST_BYTES:]
        while b"\r\n\r\n" in self._request_buffer:
            head, _, self._request_buffer = self._request_buffer.partition(b"\r\n\r\n")
            self._responses.put_nowait(build_http_response(head, self._pages()))

    async def end_input(self) -> None:
        self._responses.put_nowait(None)

    async def resize(self, columns: int, rows: int) -> None:
        return None

    async def close(self) -> None:
        return None


def build_http_response(head: bytes, pages: HttpResponses) -> bytes:
    """The HTTP response to a request with the header section ``head``."""
    request_line = head.split(b"\r\n", 1)[0].decode("latin-1").split()
    path = request_line[1].partition("?")[0] if len(request_line) > 1 else "/"
    code, text = find_page(pages, path)
    reason = next((status.phrase for status in HTTPStatus if status == code), "")
    body = text.encode()
    lines = (f"HTTP/1.1 {code} {reason}", "Content-Type: text/plain; charset=utf-8", f"Content-Length: {len(body)}")
    return "\r\n".join((*lines, "", "")).encode() + (b"" if request_line[:1] == ["HEAD"] else body)


def find_page(pages: HttpResponses, path: str) -> tuple[int, str]:
    return pages.get(path, (404, "404 page not found\n"))
