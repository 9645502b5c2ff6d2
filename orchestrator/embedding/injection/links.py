"""Simulated links between clients and the API server. They can lose and delay requests, and be cut."""

import asyncio
import random
from collections import Counter
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, Protocol

from actors import Clock, Handle
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import Target
from orchestrator.embedding.faults import Delay, Drop, Late, Lost, Outage, Refuse, TimeOut
from orchestrator.embedding.injection.active_faults import (
    READ_VERBS,
    ActiveFault,
    ActiveFaults,
    ClientCall,
    error_for_fault,
    is_request_still_applied,
    matches_call,
)
from orchestrator.embedding.injection.client_faults import ClientFaults
from orchestrator.embedding.injection.delayed_watcher import find_longest_lag
from orchestrator.embedding.virtual_time.clock import VirtualClock

if TYPE_CHECKING:
    from orchestrator.embedding.injection.http_streams import HttpStream

UNREACHABLE_SECONDS = 5.0
"""A request over a cut link fails after this time."""
MAX_KNOWN_CLIENTS = 100
LINK_CUT_MESSAGE = "the link is cut"


class CuttableWatch(Protocol):
    """An open watch."""

    @property
    def call(self) -> ClientCall: ...

    def silence(self) -> None:
        """Stop the events of the watch without notifying the watcher."""

    def end(self) -> None:
        """Notify the watcher, as a connection reset would."""


class SimulatedLinks:
    """The current faults of all links.

    ``record_loss`` records a loss, ``spawn`` starts a background task, ``kill`` ends the actor at a path. ``counts``
    counts the effects of faults. ``touch`` is for ``ClientFaults``, ``report_end`` for ``ActiveFaults``.
    """

    def __init__(
        self,
        clock: Clock,
        source: random.Random,
        record_loss: Callable[[Lost], object],
        *,
        spawn: Callable[[Coroutine[Any, Any, Any], str], object],
        kill: Callable[[str], bool],
        counts: Counter[str],
        touch: Callable[[Target], Awaitable[object]] = lambda target: asyncio.tasks.sleep(0),
        report_end: Callable[[ActiveFault], object] = lambda active: None,
    ) -> None:
        self.clock = clock
        self.random = source
        self.record_loss = record_loss
        self.spawn = spawn
        self.kill = kill
        self.counts = counts
        self.faults = ActiveFaults(report_end)
        """The injected faults that affect requests."""
        self.clients = ClientFaults(self.faults, counts, touch, clock)
        self.lags: dict[str, float] = {}
        self.delayed_kinds: set[str] = set()
        """The kinds whose watch events ``lags`` have delayed."""
        self.known_clients: dict[tuple[str, str], ClientCall] = {}
        """A call of each of the first HTTPS clients, by user and User-Agent."""
        self.cut_client_watches = 0
        """How many watches and streams of HTTPS clients were cut."""
        self.kills_after_write: dict[str, str] = {}
        """By user: the path of the actor to kill after its next write."""
        self.reports_silence = isinstance(clock, VirtualClock)
        """Whether the link itself ends a silenced watch after a delay. Components then need no progress frames to
        detect silence; in virtual time these frames would be most of an idle cluster's work."""
        self._cut_users: set[str] = set()
        self._open_watches: dict[CuttableWatch, None] = {}
        self.http_streams: dict[HttpStream, None] = {}
        """The open watches and streams of HTTPS clients, including the silenced ones."""
        self._outage_timers: list[Handle] = []
        """The timers that end simulated outages of the API server."""

    def remember_client(self, call: ClientCall) -> None:
        if len(self.known_clients) < MAX_KNOWN_CLIENTS:
            self.known_clients.setdefault((call.user, call.agent), call)

    def has_client(self, who: str) -> bool:
        return any(call.is_from(who) for call in self.known_clients.values())

    def cut(self, user: str) -> None:
        """Cut the link of a user. Its open watches stay silent even after the link is restored."""
        self._cut_users.add(user)
        for watch in [open_watch for open_watch in self._open_watches if open_watch.call.user == user]:
            del self._open_watches[watch]
            watch.silence()
        self.break_node_streams(user)

    def restore(self, user: str) -> None:
        self._cut_users.discard(user)

    def break_node_streams(self, node_user: str) -> None:
        for stream in self.http_streams:
            if stream.node_user == node_user:
                stream.end()

    def list_flowing_streams(self) -> list[HttpStream]:
        """The logs, execs, attachments, forwarded ports and proxied requests that are under way."""
        return [stream for stream in self.http_streams if stream.node_user and stream.is_flowing]

    def is_cut(self, user: str) -> bool:
        return user in self._cut_users

    @property
    def is_healthy(self) -> bool:
        """Whether no fault that affects requests is active."""
        return not (self.faults or self._cut_users or self.kills_after_write)

    def heal(self) -> None:
        self.faults.clear()
        self.clients.release()
        self.lags.clear()
        self.delayed_kinds.clear()
        self.kills_after_write.clear()
        self._cut_users.clear()
        for timer in self._outage_timers:
            timer.cancel()
        self._outage_timers.clear()

    def cut_watches(self, who: str, resource: str, *, silent: bool) -> bool:
        """End the matching watches, or for a subresource, the matching streams. False: there was none."""
        candidates = self.list_flowing_streams() if "/" in resource else self._open_watches
        return self.cut_matching_watches(candidates, who, resource, silent=silent)

    def cut_matching_watches(
        self, candidates: Iterable[CuttableWatch], who: str, resource: str, *, silent: bool
    ) -> bool:
        matching = [watch for watch in candidates if matches_call(watch.call, who, "*", resource)]
        for watch in matching:
            self.unregister_watch(watch)
            watch.silence()
            if not silent:
                watch.end()
            self.cut_client_watches += watch.call.is_https
            self.counts["watch silenced" if silent else "watch cut"] += 1
        return bool(matching)

    def begin_outage(self, fault: Outage) -> None:
        """Break connections now, and let the outage end by itself.

        It ends after ``fault.seconds`` of virtual or of real time, whichever comes first: clients over HTTPS wait in
        real time, while virtual time may stand still.
        """
        active = self.faults.add(fault)
        active.has_matched = self.cut_watches(fault.who, "*", silent=False)
        for stream in self.http_streams:
            if active.matches(stream.call):
                active.record_match(stream.call)
                stream.end()
        for call_later in (self.clock.call_later, asyncio.get_running_loop().call_later):
            self._outage_timers.append(call_later(fault.seconds, lambda: self.faults.end(active)))

    def draw_watch_lag(self, kind: str) -> float:
        """The delay in seconds of the next watch frame for ``kind``."""
        if not self.lags:
            return 0.0
        max_lag = find_longest_lag(self.lags, kind)
        if max_lag <= 0.0:
            return 0.0
        self.counts["frame late"] += 1
        self.delayed_kinds.add(kind)
        return max_lag * self.random.random()

    def draw_late_write_delay(self, call: ClientCall) -> float:
        """The delay in seconds before the write ``call`` is applied; 0 if it is applied at once."""
        for fault, active in self.faults.find_matching(Late, call):
            if self.random.random() < fault.share:
                self.counts["write late"] += 1
                self.faults.record_hit(active)
                return fault.seconds * self.random.random()
        return 0.0

    def register_watch(self, watch: CuttableWatch) -> None:
        self._open_watches[watch] = None

    def unregister_watch(self, watch: CuttableWatch) -> None:
        self._open_watches.pop(watch, None)

    async def apply_request_faults(self, call: ClientCall) -> None:
        """Apply the faults of the request, such as its delay or loss. Raises ``TransportError``."""
        await self._check_connectivity(call, is_response=False)
        if self.faults:
            await self._apply_delay(call, is_response=False)
            self._maybe_drop(call, is_response=False)

    async def apply_response_faults(self, call: ClientCall) -> None:
        """Apply the faults of the response, such as its delay or loss. Raises ``TransportError``."""
        await self._check_connectivity(call, is_response=True)
        if self.faults:
            await self._apply_delay(call, is_response=True)
            self._maybe_drop(call, is_response=True)

    def take_rejecting_fault(self, call: ClientCall) -> Refuse | TimeOut | None:
        """The fault that answers ``call`` in place of the server, if there is one."""
        rejections: list[tuple[Refuse | TimeOut, ActiveFault]] = [
            *self.faults.find_matching(Refuse, call),
            *self.faults.find_matching(TimeOut, call),
        ]
        if not rejections:
            return None
        fault, active = rejections[0]
        self.faults.record_hit(active)
        self.counts["request refused" if isinstance(fault, Refuse) else "request timed out"] += 1
        return fault

    async def apply_stream_faults(self, call: ClientCall) -> None:
        """Apply the faults of both directions before a watch or a stream begins. Raises ``TransportError``, and
        ``StatusError`` if a fault answers in place of the server."""
        await self.apply_request_faults(call)
        await self.apply_response_faults(call)
        verdict = self.take_rejecting_fault(call) if self.faults else None
        if verdict is not None:
            await self._sleep_if_timeout(call, verdict)
            raise error_for_fault(verdict)

    async def call_with_faults[T](self, call: ClientCall, send: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Let the server perform ``call``, with the faults of the response. Raises as ``apply_stream_faults``."""
        verdict = self.take_rejecting_fault(call) if self.faults else None
        if not is_request_still_applied(verdict):
            assert verdict is not None, "only a fault keeps a request from the server"
            await self._sleep_if_timeout(call, verdict)
            raise error_for_fault(verdict)
        is_write = call.requests[0].verb not in READ_VERBS
        if is_write and self.faults:
            await self.maybe_defer_write(call, send)
        response = await send()
        if is_write:
            await self.kill_writer_if_armed(call.user)
        await self.apply_response_faults(call)
        if verdict is not None:
            await self._sleep_if_timeout(call, verdict)
            raise error_for_fault(verdict)
        return response

    async def _sleep_if_timeout(self, call: ClientCall, verdict: Refuse | TimeOut) -> None:
        if isinstance(verdict, TimeOut):
            await self._clock_for(call).sleep(verdict.seconds)

    def _clock_for(self, call: ClientCall) -> Clock:
        return call.clock or self.clock

    async def kill_writer_if_armed(self, user: str) -> None:
        """Kill the author of an applied write of ``user`` before its response, if a ``CrashAfterWrite`` is set."""
        path = self.kills_after_write.pop(user, None)
        if path is not None and self.kill(path):
            self.counts["writer killed"] += 1
            await self.clock.sleep(UNREACHABLE_SECONDS)

    async def _check_connectivity(self, call: ClientCall, *, is_response: bool) -> None:
        if call.user in self._cut_users:
            self._report_loss(call, is_response)
            await self._clock_for(call).sleep(UNREACHABLE_SECONDS)
            raise TransportError(call.text(), LINK_CUT_MESSAGE)
        if self.faults and self.faults.find_matching(Outage, call):
            self.counts["connection refused"] += 1
            raise TransportError(call.text(), "there is no API server")

    async def _apply_delay(self, call: ClientCall, *, is_response: bool) -> None:
        seconds, active = self.faults.find_strongest(Delay, call, lambda fault: fault.seconds)
        if seconds > 0:
            self.counts["request delayed"] += 1
            if is_response:
                self.faults.record_hit(active)
            await self._clock_for(call).sleep(seconds * self.random.random())

    def _maybe_drop(self, call: ClientCall, *, is_response: bool) -> None:
        share, active = self.faults.find_strongest(Drop, call, lambda fault: fault.share)
        # Half of the losses hit requests, half hit responses. Only requests that arrived have a response, so the chance
        # of losing a response is higher.
        chance = (share / 2) / (1 - share / 2) if is_response else share / 2
        if share and self.random.random() < chance:
            self._report_loss(call, is_response)
            self.counts["answer lost" if is_response else "request lost"] += 1
            self.faults.record_hit(active)
            raise TransportError(call.text(), f"the {'answer' if is_response else 'request'} was lost")

    def _report_loss(self, call: ClientCall, is_response: bool) -> None:
        self.record_loss(Lost(call.user, call.requests[0].verb if call.requests else "", call.text(), is_response))

    async def maybe_defer_write(self, call: ClientCall, send: Callable[[], Coroutine[Any, Any, Any]]) -> None:
        """If a ``Late`` fault hits this write, raise ``TransportError`` and apply the write later in the background."""
        seconds = self.draw_late_write_delay(call)
        if seconds > 0.0:
            self.spawn(_send_after_delay(self._clock_for(call), seconds, send), f"late {call.text()} of {call.user}")
            await self._clock_for(call).sleep(seconds * self.random.random())
            raise TransportError(call.text(), "there was no response in time")


async def _send_after_delay(clock: Clock, seconds: float, send: Callable[[], Coroutine[Any, Any, Any]]) -> None:
    await clock.sleep(seconds)
    try:
        await send()
    except TransportError, StatusError:
        return  # The caller already got an error, so nobody waits for the result of the late write.
