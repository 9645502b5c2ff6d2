"""A client of etcd's JSON gateway. A call has one response, a watch a stream of responses."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import aiohttp
import orjson

from orchestrator.http.http1_client import CONNECT_SECONDS, ConnectionPool, RequestNotSent

CALL_SECONDS = 10.0
INDETERMINATE_CODES = frozenset((1, 4, 14))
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


class EtcdOutcomeUnknown(Exception):
    """The connection or the leader was lost during the call: it may or may not have been done."""


class EtcdCompacted(Exception):
    """A watch asked for a revision that is compacted. ``revision`` is the oldest one that is kept."""

    def __init__(self, revision: int) -> None:
        super().__init__(f"compacted at {revision}")
        self.revision = revision


class EtcdClient:
    """Uses the first of ``endpoints`` that answers, and switches to the next only when that one fails."""

    def __init__(self, endpoints: list[str]) -> None:
        self._endpoints = [
            ConnectionPool(endpoint if "://" in endpoint else f"http://{endpoint}") for endpoint in endpoints
        ]
        self._session: aiohttp.ClientSession | None = None
        self._watching: aiohttp.ClientResponse | None = None

    @property
    def endpoints(self) -> str:
        return ", ".join(pool.url for pool in self._endpoints)

    async def open(self) -> None:
        self._session = aiohttp.ClientSession(auto_decompress=False)

    async def close(self) -> None:
        for endpoint in self._endpoints:
            endpoint.close()
        if self._session is not None:
            await self._session.close()

    async def call(self, path: str, body: Json, *, safe: bool = False) -> Json:
        """Sends one request to etcd and returns its response.

        ``safe`` means that repeating the call is harmless. Raises ``EtcdRefused``, ``EtcdUnavailable`` or
        ``EtcdOutcomeUnknown``.
        """
        data = orjson.dumps(body)
        for _ in range(2 * len(self._endpoints)):
            endpoint = self._endpoints[0]
            try:
                return _parse_response(await endpoint.post(f"/v3/{path}", data, CALL_SECONDS))
            except RequestNotSent:
                self._switch_endpoint(endpoint)
            except (OSError, EtcdOutcomeUnknown) as error:
                self._switch_endpoint(endpoint)
                if not safe:
                    raise EtcdOutcomeUnknown(f"{path} at {endpoint.url}: {error!r}") from error
        raise EtcdUnavailable(f"none of {self.endpoints} answers")

    async def watch(self, start_revision: int) -> AsyncIterator[Json]:
        """The responses to a watch of all keys. Ends by raising ``EtcdCompacted`` or ``EtcdUnavailable``."""
        assert self._session is not None, "the client is open"
        body = {"create_request": {"key": "AA==", "range_end": "AA==", "start_revision": start_revision}}
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_SECONDS)
        endpoint = self._endpoints[0]
        url = f"{endpoint.url}/v3/watch"
        try:
            async with asyncio.timeout(CALL_SECONDS):
                response = await self._session.post(url, data=orjson.dumps(body), timeout=timeout)
            async with response:
                self._watching = response
                rest = b""
                async for chunk in response.content.iter_any():
                    *lines, rest = (rest + chunk).split(b"\n")
                    for line in lines:
                        yield _parse_watch_line(line)
        except (aiohttp.ClientError, TimeoutError, EtcdOutcomeUnknown) as error:
            self._switch_endpoint(endpoint)
            raise EtcdUnavailable(f"watching {url}: {error!r}") from error
        raise EtcdUnavailable(f"{url} ended the watch")

    def _switch_endpoint(self, failed: ConnectionPool) -> None:
        """Go on with the next endpoint, unless another call has done so already.

        The watch is ended too: a member that hangs or is cut off from the others would keep it open without events.
        """
        if self._endpoints[0] is failed:
            self._endpoints.append(self._endpoints.pop(0))
            if self._watching is not None:
                self._watching.close()


def _parse_response(body: bytes) -> Json:
    try:
        response: Json = orjson.loads(body)
    except orjson.JSONDecodeError as error:
        raise EtcdRefused(f"expected JSON, found {body[:80]!r}") from error
    if "error" not in response and not ("code" in response and "message" in response):
        return response
    # "error" is an object in streams. In other responses it is text, and missing since etcd 3.6.
    error_body = response["error"] if isinstance(response.get("error"), dict) else response
    message = str(error_body.get("message") or response.get("error"))
    if error_body.get("code", error_body.get("grpc_code")) in INDETERMINATE_CODES:
        raise EtcdOutcomeUnknown(message)
    raise EtcdRefused(message)


def _parse_watch_line(line: bytes) -> Json:
    response = _parse_response(line)
    result: Json = response["result"]
    if result.get("canceled"):
        if "compact_revision" in result:
            raise EtcdCompacted(int(result["compact_revision"]))
        raise EtcdUnavailable(f"etcd ended the watch: {result.get('cancel_reason', 'no reason')}")
    return result


async def sleep_with_backoff(attempt: int) -> None:
    """Waits before the next attempt."""
    await asyncio.sleep(min(1.0, 0.05 * 2**attempt))
