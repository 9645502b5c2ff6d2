"""Responses of simulated containers to exec and to HTTP requests."""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping
from http import HTTPStatus
from urllib.parse import unquote

MAX_TARGET_BYTES = 64 * 1024
"""The rest of a longer request target is ignored."""
MAX_UNREAD_RESPONSES = 1024
"""While more responses wait for the client, no further requests are read."""
CODES_WITHOUT_BODY = (HTTPStatus.NO_CONTENT, HTTPStatus.NOT_MODIFIED)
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
    """One HTTP/1.1 connection to a simulated container. ``pages`` is called for each request.

    The methods ``on_*`` are the callbacks of the parser.
    """

    def __init__(self, pages: Callable[[], HttpResponses]) -> None:
        import httptools

        self._pages = pages
        self._parser = httptools.HttpRequestParser(self)
        self._target = b""
        self._is_closed = False
        self._responses: asyncio.Queue[bytes | None] = asyncio.Queue()
        self._has_room = asyncio.Event()

    async def output(self) -> AsyncIterator[tuple[int, bytes]]:
        while (response := await self._responses.get()) is not None:
            self._has_room.set()
            yield STDOUT, response

    async def finish(self) -> int | None:
        return None

    async def input(self, data: bytes) -> None:
        import httptools

        while self._responses.qsize() > MAX_UNREAD_RESPONSES:
            self._has_room.clear()
            await self._has_room.wait()
        try:
            self._parser.feed_data(data)
        except httptools.HttpParserUpgrade as upgrade:  # The offer is declined, and the connection stays HTTP/1.1.
            await self.input(data[upgrade.args[0] :])
        except httptools.HttpParserError:
            self._send(build_http_response(400, "400 Bad Request", is_last=True), is_last=True)

    async def end_input(self) -> None:
        self._send(b"", is_last=True)

    async def resize(self, columns: int, rows: int) -> None:
        return None

    async def close(self) -> None:
        return None

    def on_url(self, part: bytes) -> None:
        self._target = (self._target + part)[:MAX_TARGET_BYTES]

    def on_header(self, name: bytes, value: bytes) -> None:
        if (name.lower(), value.lower()) == (b"expect", b"100-continue"):
            self._send(b"HTTP/1.1 100 Continue\r\n\r\n")

    def on_message_complete(self) -> None:
        code, text = find_page(self._pages(), self._target.decode(errors="replace"))
        is_last, self._target = not self._parser.should_keep_alive(), b""
        response = build_http_response(code, text, is_last=is_last, is_head=self._parser.get_method() == b"HEAD")
        self._send(response, is_last=is_last)

    def _send(self, response: bytes, *, is_last: bool = False) -> None:
        if self._is_closed:
            return
        if response:
            self._responses.put_nowait(response)
        if is_last:
            self._is_closed = True
            self._responses.put_nowait(None)


def build_http_response(code: int, text: str, *, is_last: bool, is_head: bool = False) -> bytes:
    reason = next((status.phrase for status in HTTPStatus if status == code), "")
    lines, body = [f"HTTP/1.1 {code} {reason}"], b""
    if code not in CODES_WITHOUT_BODY:
        body = text.encode()
        lines += ["Content-Type: text/plain; charset=utf-8", f"Content-Length: {len(body)}"]
    if is_last:
        lines.append("Connection: close")
    return "\r\n".join((*lines, "", "")).encode() + (b"" if is_head else body)


def find_page(pages: HttpResponses, target: str) -> tuple[int, str]:
    """The page for the target of a request or the path of a probe. A query matters only if a page names it."""
    path = "/" + target.partition("#")[0].partition("?")[0].removeprefix("/")
    return pages.get(target) or pages.get(path) or pages.get(unquote(path)) or (404, "404 page not found\n")
