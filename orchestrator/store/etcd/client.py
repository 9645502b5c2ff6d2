"""A client of etcd's JSON gateway. A call has one answer, a watch a stream of answers."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
import orjson

from orchestrator.store.etcd.connections import CONNECT_SECONDS, Connections, NotSent

CALL_SECONDS = 10.0
UNDECIDED = frozenset((1, 4, 14))
"""The gRPC codes Canceled, DeadlineExceeded and Unavailable, as after a change of the leader.

The call's outcome is unknown.
"""
COMPACTED = "etcdserver: mvcc: required revision has been compacted"
NO_SPACE = "etcdserver: mvcc: database space exceeded"
NO_LEASE = "etcdserver: requested lease not found"
LEASE_EXISTS = "etcdserver: lease already exists"

Json = dict[str, Any]


class EtcdRefused(Exception):
    """etcd refused the call. Nothing was done."""

    def __init__(self, message: str) -> None:
        super().__init__(message)
        self.message = message


class EtcdUnavailable(Exception):
    """No endpoint could be reached. Nothing was done."""


class EtcdUnknown(Exception):
    """The connection or the leader was lost during the call: it may or may not have been done."""


class EtcdCompacted(Exception):
    """A watch asked for a revision that is compacted. ``revision`` is the oldest one that is kept."""

    def __init__(self, revision: int) -> None:
        super().__init__(f"compacted at {revision}")
        self.revision = revision


class EtcdClient:
    """Uses the first of ``endpoints`` that answers, and switches to the next only when that one fails."""

    def __init__(self, endpoints: list[str]) -> None:
        self._endpoints = [Connections(one if "://" in one else f"http://{one}") for one in endpoints]
        self._session: aiohttp.ClientSession | None = None
        self._watching: aiohttp.ClientResponse | None = None

    @property
    def endpoints(self) -> str:
        return ", ".join(one.url for one in self._endpoints)

    async def open(self) -> None:
        self._session = aiohttp.ClientSession(auto_decompress=False)

    async def close(self) -> None:
        for endpoint in self._endpoints:
            endpoint.close()
        if self._session is not None:
            await self._session.close()

    async def call(self, path: str, body: Json, *, safe: bool = False) -> Json:
        """``safe``: repeating the call is harmless. Raises ``EtcdRefused``, ``EtcdUnavailable``, ``EtcdUnknown``."""
        data = orjson.dumps(body)
        for _ in range(2 * len(self._endpoints)):
            endpoint = self._endpoints[0]
            try:
                return _taken(await endpoint.post(f"/v3/{path}", data, CALL_SECONDS))
            except NotSent:
                self._leave(endpoint)
            except (OSError, EtcdUnknown) as error:
                self._leave(endpoint)
                if not safe:
                    raise EtcdUnknown(f"{path} at {endpoint.url}: {error!r}") from error
        raise EtcdUnavailable(f"none of {self.endpoints} answers")

    async def watch(self, start_revision: int) -> AsyncIterator[Json]:
        """The answers to a watch of all keys. Ends by raising ``EtcdCompacted`` or ``EtcdUnavailable``."""
        assert self._session is not None, "the client is open"
        body = {"create_request": {"key": "AA==", "range_end": "AA==", "start_revision": start_revision}}
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_SECONDS)
        endpoint = self._endpoints[0]
        url = f"{endpoint.url}/v3/watch"
        try:
            async with asyncio.timeout(CALL_SECONDS):
                answer = await self._session.post(url, data=orjson.dumps(body), timeout=timeout)
            async with answer:
                self._watching = answer
                rest = b""
                async for piece in answer.content.iter_any():
                    *lines, rest = (rest + piece).split(b"\n")
                    for line in lines:
                        yield _watched(line)
        except (aiohttp.ClientError, TimeoutError, EtcdUnknown) as error:
            self._leave(endpoint)
            raise EtcdUnavailable(f"watching {url}: {error!r}") from error
        raise EtcdUnavailable(f"{url} ended the watch")

    def _leave(self, failed: Connections) -> None:
        """Go on with the next endpoint, unless another call has done so already.

        The watch is ended too: a member that hangs or is cut off from the others would keep it open without events.
        """
        if self._endpoints[0] is failed:
            self._endpoints.append(self._endpoints.pop(0))
            if self._watching is not None:
                self._watching.close()


def _taken(body: bytes) -> Json:
    try:
        found: Json = orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise EtcdRefused(f"expected JSON, found {body[:80]!r}") from error
    if "error" not in found and not ("code" in found and "message" in found):
        return found
    # "error" is an object in streams. In other answers it is text, and missing since etcd 3.6.
    refusal = found["error"] if isinstance(found.get("error"), dict) else found
    message = str(refusal.get("message") or found.get("error"))
    if refusal.get("code", refusal.get("grpc_code")) in UNDECIDED:
        raise EtcdUnknown(message)
    raise EtcdRefused(message)


def _watched(line: bytes) -> Json:
    found = _taken(line)
    result: Json = found["result"]
    if result.get("canceled"):
        if "compact_revision" in result:
            raise EtcdCompacted(int(result["compact_revision"]))
        raise EtcdUnavailable(f"etcd ended the watch: {result.get('cancel_reason', 'no reason')}")
    return result


async def backoff(attempt: int) -> None:
    """Waits before the next attempt."""
    await asyncio.sleep(min(1.0, 0.05 * 2**attempt))
