"""Counts and times a kubelet's requests to the API server."""

from collections.abc import Iterator
from contextlib import contextmanager

from actors import Ref
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.protocol import ClientRequest, Request, Response, Verb
from orchestrator.client.transport import Subscription, Transport
from orchestrator.kubelet.metrics.definitions import REQUEST_DURATION, REQUESTS
from orchestrator.kubelet.metrics.registry import read_clock
from orchestrator.store.protocol import WatchFrame

HOST = "apiserver"
"""The value of the label ``host``. A request may be an actor message, which has no host."""
NO_RESPONSE = "<error>"
WRITE_METHODS = {
    Verb.CREATE: "POST",
    Verb.UPDATE: "PUT",
    Verb.PATCH: "PATCH",
    Verb.DELETE: "DELETE",
    Verb.DELETECOLLECTION: "DELETE",
}


class MeasuredTransport:
    """A ``Transport`` that passes everything on to ``inner``. Each request of a batch takes as long as the batch."""

    def __init__(self, inner: Transport) -> None:
        self._inner = inner

    @property
    def server(self) -> Ref[ClientRequest] | None:
        return self._inner.server

    @property
    def may_fall_silent(self) -> bool:
        return self._inner.may_fall_silent

    async def request(self, request: Request) -> Response:
        with _measure_requests([request]) as codes:
            response = await self._inner.request(request)
            codes[0] = str(response.code)
        return response

    async def batch(self, requests: list[Request]) -> list[Response]:
        with _measure_requests(requests) as codes:
            responses = await self._inner.batch(requests)
            codes[:] = [str(response.code) for response in responses]
        return responses

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        with _measure_requests([request]) as codes:
            try:
                subscription = await self._inner.watch(request, subscriber, tag)
            except StatusError as error:
                codes[0] = str(error.code)
                raise
            codes[0] = "200"
        return subscription

    async def close(self) -> None:
        await self._inner.close()


@contextmanager
def _measure_requests(requests: list[Request]) -> Iterator[list[str]]:
    """The block fills in the status code of each request."""
    started_at, codes = read_clock(), [NO_RESPONSE] * len(requests)
    try:
        yield codes
    finally:
        seconds = read_clock() - started_at
        for request, code in zip(requests, codes, strict=True):
            method = WRITE_METHODS.get(request.verb, "GET")
            REQUESTS.add(code, method, HOST)
            REQUEST_DURATION.observe(seconds, method, HOST)
