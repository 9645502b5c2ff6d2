"""The transport of a component: its requests pass a link that can fail."""

from actors import Ref
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.mailbox import MailboxSubscription, MailboxTransport
from orchestrator.client.protocol import ClientRequest, Request, Response
from orchestrator.client.reflector import SILENCE_SECONDS
from orchestrator.client.transport import Subscription
from orchestrator.embedding.faults import Refuse, TimeOut
from orchestrator.embedding.injection.active_faults import ClientCall, error_for_fault, is_request_still_applied
from orchestrator.embedding.injection.links import SimulatedLinks
from orchestrator.store.protocol import Refusal, WatchEnded, WatchFrame

HTTP_GONE = 410


class LinkTransport:
    """Sends the requests of ``user`` through ``inner`` and over its link."""

    def __init__(self, inner: MailboxTransport, links: SimulatedLinks, user: str) -> None:
        self._inner = inner
        self._links = links
        self._user = user

    @property
    def server(self) -> Ref[ClientRequest] | None:
        return self._inner.server

    @property
    def may_fall_silent(self) -> bool:
        return not self._links.reports_silence

    async def request(self, request: Request) -> Response:
        call = ClientCall(self._user, (request,))
        await self._links.apply_request_faults(call)
        return await self._links.call_with_faults(call, lambda: self._inner.request(request))

    async def batch(self, requests: list[Request]) -> list[Response]:
        links, call = self._links, ClientCall(self._user, requests)
        await links.apply_request_faults(call)
        if links.faults:
            verdicts = [links.take_rejecting_fault(ClientCall(self._user, (request,))) for request in requests]
            if any(verdicts):
                return await self._send_partial_batch(requests, verdicts)
            await links.maybe_defer_write(call, lambda: self._inner.batch(requests))
        responses = await self._inner.batch(requests)
        await links.kill_writer_if_armed(self._user)
        await links.apply_response_faults(call)
        return responses

    async def _send_partial_batch(
        self, requests: list[Request], verdicts: list[Refuse | TimeOut | None]
    ) -> list[Response]:
        """The responses to a batch in which injected faults refuse or time out some of the requests."""
        sent = [
            request for request, verdict in zip(requests, verdicts, strict=True) if is_request_still_applied(verdict)
        ]
        arrived = iter(await self._inner.batch(sent) if sent else ())
        responses = [next(arrived) if is_request_still_applied(verdict) else None for verdict in verdicts]
        await self._links.clock.sleep(
            max(verdict.seconds if isinstance(verdict, TimeOut) else 0.0 for verdict in verdicts)
        )
        return [
            response if response is not None and verdict is None else _fault_response(verdict)
            for response, verdict in zip(responses, verdicts, strict=True)
        ]

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        call = ClientCall(self._user, (request,))
        await self._links.apply_stream_faults(call)
        return await self._open_watch(call, request, subscriber, tag)

    async def _open_watch(
        self, call: ClientCall, request: Request, subscriber: Ref[WatchFrame], tag: str
    ) -> LinkSubscription:
        try:
            inner = await self._inner.watch(request, subscriber, tag)
        except StatusError as error:
            self._links.counts["history lost"] += error.code == HTTP_GONE
            raise
        subscription = LinkSubscription(inner, self._links, call, subscriber, tag)
        self._links.register_watch(subscription)
        return subscription

    async def close(self) -> None:
        await self._inner.close()


class OpenWatchTransport(LinkTransport):
    """For a list and watch that stand for an open watch: they use up no fault of requests, but the watch can be cut."""

    def __init__(self, inner: MailboxTransport, links: SimulatedLinks, user: str) -> None:
        super().__init__(inner, links, user)
        self.watches: list[LinkSubscription] = []

    async def request(self, request: Request) -> Response:
        return await self._inner.request(request)

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        self.watches.append(await self._open_watch(ClientCall(self._user, (request,)), request, subscriber, tag))
        return self.watches[-1]


def _fault_response(verdict: Refuse | TimeOut | None) -> Response:
    assert verdict is not None, "only a fault answers in place of the server"
    error = error_for_fault(verdict)
    return Response(error.code, body=encode_part(error.status))


class LinkSubscription:
    """A watch over a link. After a cut it stays silent for good, like a connection whose peer has disappeared."""

    def __init__(
        self, inner: MailboxSubscription, links: SimulatedLinks, call: ClientCall, subscriber: Ref[WatchFrame], tag: str
    ) -> None:
        self._inner = inner
        self._links = links
        self.call = call
        self._subscriber = subscriber
        self._tag = tag

    @property
    def watch(self) -> int:
        return self._inner.watch

    async def credit(self, frames: int) -> None:
        await self._inner.credit(frames)

    def silence(self) -> None:
        """Stop delivering events. After ``SILENCE_SECONDS`` the subscriber detects the silence, or the link reports
        it."""
        self._inner.close_nowait()
        if self._links.reports_silence:
            self._links.clock.call_later(SILENCE_SECONDS, self.end)

    def end(self) -> None:
        """Notify the subscriber, as a connection reset would."""
        self._subscriber.tell_nowait(WatchEnded(self.watch, self._tag, Refusal.STOPPED, "the watch was cut"))

    async def close(self) -> None:
        self._links.unregister_watch(self)
        await self._inner.close()
