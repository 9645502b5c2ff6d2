"""A client transport that lets virtual time advance during a request, whose response may wait for an actor's
restart."""

from contextlib import AbstractContextManager
from typing import Protocol

from actors import Ref
from orchestrator.client.protocol import ClientRequest, Request, Response
from orchestrator.client.transport import Subscription, Transport
from orchestrator.store.protocol import WatchFrame


class TimePassingContext(Protocol):
    def __call__(self) -> AbstractContextManager[None]: ...


class TimeAdvancingTransport:
    """Sends requests through ``inner`` and lets virtual time advance until they are answered."""

    def __init__(self, inner: Transport, passing: TimePassingContext) -> None:
        self._inner = inner
        self._passing = passing

    @property
    def server(self) -> Ref[ClientRequest] | None:
        return self._inner.server

    @property
    def may_fall_silent(self) -> bool:
        return self._inner.may_fall_silent

    async def request(self, request: Request) -> Response:
        with self._passing():
            return await self._inner.request(request)

    async def batch(self, requests: list[Request]) -> list[Response]:
        with self._passing():
            return await self._inner.batch(requests)

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        with self._passing():
            return await self._inner.watch(request, subscriber, tag)

    async def close(self) -> None:
        await self._inner.close()
