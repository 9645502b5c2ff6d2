"""A connection to a member's gateway, for one request at a time. Its exceptions say whether a failed request may have
been served."""

import asyncio
from base64 import b64decode, b64encode
from collections.abc import AsyncIterator
from typing import Any

import orjson

from orchestrator.store.etcd_api.errors import BUSY, NO_LEADER, NO_SPACE

Json = dict[str, Any]
PORT = 2379
"""The port of each gateway."""
FIRST_REVISION = 1
"""The first revision of etcd. The store's revisions begin at 0."""
NOT_SERVED_MESSAGES = (BUSY, NO_LEADER, NO_SPACE)
CHUNK_END = b"\r\n"


class OutcomeUnknown(Exception):
    """It is unknown whether the request was served."""


class NotServed(Exception):
    """The request was not served and will not be, according to the member."""


class GatewayClient:
    def __init__(self, host: str) -> None:
        self._host = host
        self._streams: tuple[asyncio.StreamReader, asyncio.StreamWriter] | None = None

    async def call(self, path: str, body: Json, seconds: float) -> Json:
        """Send a request and return the body of its response. Raises ``OutcomeUnknown`` or ``NotServed`` if it
        fails."""
        try:
            async with asyncio.timeout(seconds):
                status, response = await self._exchange_request(path, body)
        except ConnectionRefusedError as error:
            self.close()
            raise NotServed(str(error)) from error
        except (OSError, EOFError, TimeoutError, ValueError) as error:
            self.close()
            raise OutcomeUnknown(repr(error)) from error
        if status == 200:
            return response
        message = response.get("message", "")
        raise (NotServed if message in NOT_SERVED_MESSAGES else OutcomeUnknown)(message)

    async def _exchange_request(self, path: str, body: Json) -> tuple[int, Json]:
        reader, _ = await self._send_request(path, body)
        head = await reader.readuntil(b"\r\n\r\n")
        length = int(head.lower().split(b"content-length:")[1].split(b"\r\n")[0])
        return int(head.split(b" ", 2)[1]), orjson.loads(await reader.readexactly(length))

    async def watch(self, prefix: str, start: int) -> AsyncIterator[Json]:
        """The messages of a watch of ``prefix`` from the store's revision ``start`` on. Ends with the watch, or raises
        ``OSError``."""
        create = {**prefix_range(prefix), "start_revision": start + FIRST_REVISION, "progress_notify": True}
        reader, _ = await self._send_request("watch", {"create_request": create})
        await reader.readuntil(b"\r\n\r\n")
        rest = b""
        while size := int(await reader.readuntil(CHUNK_END), 16):
            *lines, rest = (rest + await reader.readexactly(size)).split(b"\n")
            await reader.readexactly(len(CHUNK_END))
            for line in lines:
                yield orjson.loads(line)

    async def _send_request(self, path: str, body: Json) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        if self._streams is None:
            self._streams = await asyncio.open_connection(self._host, PORT, limit=1 << 24)
        data = orjson.dumps(body)
        head = f"POST /v3/{path} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(data)}\r\n\r\n"
        self._streams[1].write(head.encode() + data)
        return self._streams

    def close(self) -> None:
        if self._streams is not None:
            self._streams[1].transport.abort()
            self._streams = None


def prefix_range(prefix: str) -> Json:
    """Every key with ``prefix``."""
    end = prefix[:-1] + chr(ord(prefix[-1]) + 1)
    return {"key": to_base64(prefix.encode()), "range_end": to_base64(end.encode())}


def to_base64(data: bytes) -> str:
    return b64encode(data).decode()


def from_base64(text: str) -> bytes:
    return b64decode(text)


def revision_of(response: Json) -> int:
    """The store's revision, from the header of a response."""
    return int(response["header"]["revision"]) - FIRST_REVISION
