"""Authorizes a request before its body is read, and reads the body within limits of size and time.

The API server authorizes the complete request again, and only that decision grants access. The decision here prevents
work for a caller who may not ask, so it can be cached.
"""

import asyncio
import zlib
from collections.abc import AsyncIterator
from contextlib import AbstractAsyncContextManager, ExitStack, asynccontextmanager, nullcontext
from random import Random

import msgspec
from aiohttp import web

from actors import Ref
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.bounded_cache import BoundedDict
from orchestrator.apiserver.authorization.rbac import SUPERUSERS
from orchestrator.apiserver.call import error_response
from orchestrator.apiserver.frontend_messages import AuthorizeWrite, ReleaseSeat, ServerRequest
from orchestrator.apiserver.http.audit import audit_decision
from orchestrator.apiserver.http.deadline import REQUEST_SECONDS
from orchestrator.apiserver.http.encoding.bodies import MAX_BODY_BYTES
from orchestrator.apiserver.http.limits.turns import TurnQueue
from orchestrator.client.protocol import Identity, Request, Response
from orchestrator.http.proxying import send_100_continue

BODY_SECONDS = 60.0
"""The time in which a whole body must arrive."""
SMALL_BODY_BYTES = 32 * 1024
"""A body up to this size costs less memory than its connection. It takes its concurrency slot only after it has
arrived, so that a slow client cannot occupy slots with it."""
MAX_USER_LARGE_BODIES = 16
MAX_LARGE_BODIES = 64
"""The most large bodies that are read at once for all users except ``system:masters``."""
MAX_WAITING_BODIES = 256
DECISION_SECONDS = 10.0
"""How long the permission to send a body is cached."""
MAX_DECISIONS = 4096
"""The most cached permissions; a full cache is cleared."""
WINDOW_BITS = {"gzip": 16 + zlib.MAX_WBITS, "deflate": zlib.MAX_WBITS}
"""zlib's format for each supported ``Content-Encoding``."""


class WriteRefused(Exception):
    """The API server has refused a request before its body was read."""

    def __init__(self, response: Response) -> None:
        self.response = response


class BodyGate:
    """Decides when the body of a write may be read and decoded."""

    def __init__(self, api: Ref[ServerRequest], random: Random) -> None:
        self._api = api
        self._random = random
        self._allowed_until: BoundedDict[tuple[object, ...], float] = BoundedDict(MAX_DECISIONS)
        self._user_turns = TurnQueue(MAX_USER_LARGE_BODIES, MAX_WAITING_BODIES)
        self._shared_turns = TurnQueue(MAX_LARGE_BODIES, MAX_WAITING_BODIES)

    async def admit(
        self, request: web.BaseRequest, identity: Identity, write: Request
    ) -> AbstractAsyncContextManager[None]:
        """Returns a context in which to read and decode the body that ``write`` lacks. The call and the context raise
        ``WriteRefused`` or TooManyRequests."""
        await self._authorize(identity, write)
        return nullcontext() if _has_small_body(request) else self._admit_large_body(identity, write)

    @asynccontextmanager
    async def _admit_large_body(self, identity: Identity, write: Request) -> AsyncIterator[None]:
        with ExitStack() as releases:
            await self._user_turns.acquire(identity.user)
            releases.callback(self._user_turns.release, identity.user)
            if SUPERUSERS not in identity.groups:
                await self._shared_turns.acquire("")
                releases.callback(self._shared_turns.release, "")
            seat = 1 + self._random.getrandbits(62)
            releases.callback(self._api.tell_nowait, ReleaseSeat(seat))
            await self._ask_permission(AuthorizeWrite(identity, write, seat))
            yield

    async def _authorize(self, identity: Identity, write: Request) -> None:
        """Check a request before costly work is done for it. Raises ``WriteRefused``."""
        target, now = write.target, asyncio.get_running_loop().time()
        key = (
            identity.user,
            identity.groups,
            write.verb,
            target.group,
            target.resource,
            target.subresource,
            target.namespace,
        )
        if self._allowed_until.get(key, 0.0) > now:
            return
        await self._ask_permission(AuthorizeWrite(identity, write))
        self._allowed_until.put(key, now + DECISION_SECONDS)

    async def _ask_permission(self, message: AuthorizeWrite) -> None:
        reply = await self._api.ask(message, REQUEST_SECONDS)
        audit_decision(reply.decision)
        if reply.status is not None:
            response = error_response(errors.from_status(reply.status))
            raise WriteRefused(msgspec.structs.replace(response, flow=reply.flow))


def _has_small_body(request: web.BaseRequest) -> bool:
    length = request.content_length
    if length is None:
        return not request.body_exists
    return length <= SMALL_BODY_BYTES and "Content-Encoding" not in request.headers


async def read_body(request: web.BaseRequest, max_bytes: int = MAX_BODY_BYTES) -> bytes:
    """Read and decompress a request body of at most ``max_bytes``, before and after decompression.

    Raises RequestEntityTooLarge, Timeout, BadRequest or UnsupportedMediaType.
    """
    if (request.content_length or 0) > max_bytes:
        raise errors.too_large(f"limit is {max_bytes}")
    try:
        if request.content.is_eof():  # Most bodies arrive with their headers and need no timer.
            body = await _receive_body(request, max_bytes)
        else:
            await send_100_continue(request)
            async with asyncio.timeout(BODY_SECONDS):
                body = await _receive_body(request, max_bytes)
    except TimeoutError as error:
        raise errors.status(408, "Timeout", f"the request body did not arrive within {BODY_SECONDS:.0f} s") from error
    except web.RequestPayloadError as error:
        raise errors.bad_request("the chunked encoding of the request body is invalid") from error
    encoding = request.headers.get("Content-Encoding", "identity").lower()
    return body if encoding == "identity" or not body else _decompress_body(body, encoding, max_bytes)


async def _receive_body(request: web.BaseRequest, max_bytes: int) -> bytes:
    body = bytearray()
    while chunk := await request.content.readany():
        body += chunk
        if len(body) > max_bytes:
            raise errors.too_large(f"limit is {max_bytes}")
        if request.content.at_eof():
            break
    return bytes(body)


def _decompress_body(compressed: bytes, encoding: str, max_bytes: int) -> bytes:
    if encoding not in WINDOW_BITS:
        raise errors.status(415, "UnsupportedMediaType", "the Content-Encoding of a request must be gzip or deflate")
    decompressor = zlib.decompressobj(WINDOW_BITS[encoding])
    try:
        body = decompressor.decompress(compressed, max_bytes + 1)
    except zlib.error as error:
        raise errors.bad_request(f"the request body is not valid {encoding}") from error
    if len(body) > max_bytes:
        raise errors.too_large(f"limit is {max_bytes}")
    if not decompressor.eof or decompressor.unused_data:
        raise errors.bad_request(f"the request body is not one complete {encoding} stream")
    return body
