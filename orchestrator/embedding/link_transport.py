"""The transport of a component: its requests pass a link that can fail."""

from __future__ import annotations

from actors import Ref
from orchestrator.apimachinery.encoded import encode_part
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.mailbox import MailboxSubscription, MailboxTransport
from orchestrator.client.protocol import ClientRequest, Request, Response
from orchestrator.client.reflector import SILENCE_SECONDS
from orchestrator.client.transport import Subscription
from orchestrator.embedding.faults import Refuse, TimeOut
from orchestrator.embedding.links import Links
from orchestrator.embedding.standing import Call, is_applied, refusal
from orchestrator.store.protocol import Refusal, WatchEnded, WatchFrame

GONE = 410


class LinkTransport:
    """Sends the requests of ``user`` through ``inner`` and over its link."""

    def __init__(self, inner: MailboxTransport, links: Links, user: str) -> None:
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
        call = Call(self._user, (request,))
        await self._links.go(call)
        return await self._links.perform(call, lambda: self._inner.request(request))

    async def batch(self, requests: list[Request]) -> list[Response]:
        links, call = self._links, Call(self._user, requests)
        await links.go(call)
        if links.faults:
            verdicts = [links.verdict(Call(self._user, (one,))) for one in requests]
            if any(verdicts):
                return await self._partly(requests, verdicts)
            await links.give_up(call, lambda: self._inner.batch(requests))
        responses = await self._inner.batch(requests)
        await links.ambush(self._user)
        await links.back(call)
        return responses

    async def _partly(self, requests: list[Request], verdicts: list[Refuse | TimeOut | None]) -> list[Response]:
        """The responses to a batch in which injected faults refuse or time out some of the requests."""
        sent = [one for one, verdict in zip(requests, verdicts, strict=True) if is_applied(verdict)]
        arrived = iter(await self._inner.batch(sent) if sent else ())
        answers = [next(arrived) if is_applied(verdict) else None for verdict in verdicts]
        await self._links.clock.sleep(max(one.seconds if isinstance(one, TimeOut) else 0.0 for one in verdicts))
        return [
            answer if answer is not None and verdict is None else _refused(verdict)
            for answer, verdict in zip(answers, verdicts, strict=True)
        ]

    async def watch(self, request: Request, subscriber: Ref[WatchFrame], tag: str) -> Subscription:
        call = Call(self._user, (request,))
        await self._links.go(call)
        await self._links.judge(call)
        try:
            inner = await self._inner.watch(request, subscriber, tag)
        except StatusError as refused:
            self._links.counts["history lost"] += refused.code == GONE
            raise
        subscription = LinkSubscription(inner, self._links, call, subscriber, tag)
        self._links.opened(subscription)
        return subscription

    async def close(self) -> None:
        await self._inner.close()


def _refused(verdict: Refuse | TimeOut | None) -> Response:
    assert verdict is not None, "only a fault answers in place of the server"
    error = refusal(verdict)
    return Response(error.code, body=encode_part(error.status))


class LinkSubscription:
    """A watch over a link. After a cut it stays silent for good, like a connection whose peer has disappeared."""

    def __init__(
        self, inner: MailboxSubscription, links: Links, call: Call, subscriber: Ref[WatchFrame], tag: str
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
        self._links.closed(self)
        await self._inner.close()
