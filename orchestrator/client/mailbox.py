"""The transport within an actor system: requests go to the mailbox of the API server's actor."""

from collections.abc import Awaitable

from actors import AskCycle, AskTimeout, Down, MailboxFull, Ref, Refused
from actors._core import current
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import decode_part
from orchestrator.client.coalescer import BatchCoalescer
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import (
    ApiRequest,
    Batch,
    ClientRequest,
    Identity,
    Request,
    Response,
    Verb,
)
from orchestrator.client.requests import attach_cause
from orchestrator.store.protocol import Unwatch, WatchCredit, WatchFrame

REQUEST_SECONDS = 60.0
"""The timeout of one request. It equals the API server's own default."""
READ_VERBS = (Verb.GET, Verb.LIST)
READ_ATTEMPTS = 3
"""The most attempts for a read if the API server ends before it answers. A retry waits for the restarted server."""
UNAVAILABLE = 503


class MailboxSubscription:
    """A watch that the store serves. Credit and cancellation are sent to the API server, which forwards them."""

    __slots__ = ("_api", "_watch")

    def __init__(self, api: Ref[ClientRequest], watch: int) -> None:
        self._api = api
        self._watch = watch

    @property
    def watch(self) -> int:
        return self._watch

    async def credit(self, frames: int) -> None:
        self._api.tell_nowait(WatchCredit(self._watch, frames))

    def close_nowait(self) -> None:
        self._api.tell_nowait(Unwatch(self._watch))

    async def close(self) -> None:
        self.close_nowait()


class MailboxTransport:
    """Sends requests to the actor ``api`` as ``identity``.

    Transports that share a coalescer send their batches together.
    """

    __slots__ = ("_coalescer", "_identity", "_timeout", "api")

    def __init__(
        self,
        api: Ref[ClientRequest],
        identity: Identity,
        coalescer: BatchCoalescer | None = None,
        *,
        timeout_seconds: float = REQUEST_SECONDS,
    ) -> None:
        self.api = api
        self._coalescer = coalescer or BatchCoalescer(api)
        self._identity = identity
        self._timeout = timeout_seconds

    @property
    def server(self) -> Ref[ClientRequest]:
        return self.api

    @property
    def may_fall_silent(self) -> bool:
        return True

    async def request(self, request: Request) -> Response:
        attempts = READ_ATTEMPTS if request.verb in READ_VERBS else 1
        message = ApiRequest(self._identity, request)
        for _ in range(attempts - 1):
            try:
                response: Response = await self._ask_api_server(message, str(request.verb))
            except TransportError as failure:
                if not isinstance(failure.__cause__, Down):
                    raise
                continue
            if response.code != UNAVAILABLE:
                return response
        last: Response = await self._ask_api_server(message, str(request.verb))
        return last

    async def batch(self, requests: list[Request]) -> list[Response]:
        """Send a batch. Its message may also hold batches of other clients, so each request carries its own cause."""
        cause = current.current_cause()
        if cause is not None:
            requests = [
                request if request.cause is not None else attach_cause(request, cause.key, cause.revision)
                for request in requests
            ]
        batch = Batch(self._identity, requests, "" if cause is None else cause.actor)
        sent = self._coalescer.send(batch, self._timeout)
        responses: list[Response] = await _await_reply(sent, f"batch of {len(requests)}")
        return responses

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> MailboxSubscription:
        response = await self._ask_api_server(ApiRequest(self._identity, request, subscriber, tag), "watch")
        if response.code >= 400:
            raise errors.from_status(decode_part(response.body))
        return MailboxSubscription(self.api, response.watch)

    async def close(self) -> None:
        return None

    async def _ask_api_server(self, message: ApiRequest, operation: str) -> Response:
        return await _await_reply(self.api.ask(message, timeout=self._timeout), operation)


async def _await_reply[R](pending: Awaitable[R], operation: str) -> R:
    try:
        return await pending
    except (AskTimeout, Down, MailboxFull, AskCycle, Refused) as failure:
        raise TransportError(operation, f"{type(failure).__name__}: {failure}") from failure
