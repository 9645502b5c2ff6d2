"""Simulated links between clients and the API server. They can lose and delay requests, and be cut."""

from __future__ import annotations

import asyncio
import random
from collections import Counter
from collections.abc import Callable, Coroutine
from fnmatch import fnmatchcase
from typing import Any, Protocol, TypeVar

from actors import Clock, Handle
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.client.protocol import Verb
from orchestrator.embedding.clock import VirtualClock
from orchestrator.embedding.faults import Delay, Drop, Late, Lost, Outage, Refuse, TimeOut
from orchestrator.embedding.standing import Call, Standing, StandingFaults, is_applied, refusal

UNREACHABLE_SECONDS = 5.0
"""A request over a cut link fails after this time."""
CUT = "the link is cut"
READS = (Verb.GET, Verb.LIST, Verb.WATCH)
T = TypeVar("T")


class Cuttable(Protocol):
    """An open watch."""

    @property
    def call(self) -> Call: ...

    def silence(self) -> None:
        """Stop the events of the watch without notifying the watcher."""

    def end(self) -> None:
        """Notify the watcher, as a connection reset would."""


class Links:
    """The current faults of all links.

    ``tell`` records a loss, ``spawn`` starts a background task, ``kill`` ends the actor at a path. ``counts`` counts
    the effects of faults.
    """

    def __init__(
        self,
        clock: Clock,
        source: random.Random,
        tell: Callable[[Lost], object],
        *,
        spawn: Callable[[Coroutine[Any, Any, Any], str], object],
        kill: Callable[[str], bool],
        counts: Counter[str],
    ) -> None:
        self.clock = clock
        self.random = source
        self.tell = tell
        self.spawn = spawn
        self.kill = kill
        self.counts = counts
        self.faults = StandingFaults()
        """The injected faults that affect requests."""
        self.lags: dict[str, float] = {}
        self.ambushes: dict[str, str] = {}
        """By user: the path of the actor to kill after its next write."""
        self.reports_silence = isinstance(clock, VirtualClock)
        """Whether the link itself ends a silenced watch after a delay. Components then need no progress frames to
        detect silence; in virtual time these frames would be most of an idle cluster's work."""
        self._cut: set[str] = set()
        self._open: dict[Cuttable, None] = {}
        self._ends: list[Handle] = []
        """The timers that end simulated outages of the API server."""

    def cut(self, user: str) -> None:
        """Cut the link of a user. Its open watches stay silent even after the link is restored."""
        self._cut.add(user)
        for watch in [held for held in self._open if held.call.user == user]:
            del self._open[watch]
            watch.silence()

    @property
    def sound(self) -> bool:
        """Whether no fault that affects requests is active."""
        return not (self.faults or self._cut or self.ambushes)

    def heal(self) -> None:
        self.faults.clear()
        self.lags.clear()
        self.ambushes.clear()
        self._cut.clear()
        for timer in self._ends:
            timer.cancel()
        self._ends.clear()

    def cut_watches(self, who: str, resource: str, *, silent: bool) -> bool:
        """End the watches of matching users and resources. False: there was none."""
        found = [
            held
            for held in self._open
            if held.call.is_from(who) and fnmatchcase(held.call.requests[0].target.resource, resource)
        ]
        for watch in found:
            del self._open[watch]
            watch.silence()
            if not silent:
                watch.end()
            self.counts["watch silenced" if silent else "watch cut"] += 1
        return bool(found)

    def begin_outage(self, fault: Outage) -> None:
        """Break connections now, and let the outage end by itself.

        It ends after ``fault.seconds`` of virtual or of real time, whichever comes first: clients over HTTPS wait in
        real time, while virtual time may stand still.
        """
        standing = self.faults.add(fault)
        self.cut_watches(fault.who, "*", silent=False)
        for later in (self.clock.call_later, asyncio.get_running_loop().call_later):
            self._ends.append(later(fault.seconds, lambda: self.faults.end(standing)))

    def lag(self, kind: str) -> float:
        """The delay in seconds of the next watch frame for ``kind``."""
        if not self.lags:
            return 0.0
        most = max((amount for pattern, amount in self.lags.items() if fnmatchcase(kind, pattern)), default=0.0)
        if most <= 0.0:
            return 0.0
        self.counts["frame late"] += 1
        return most * self.random.random()

    def late(self, call: Call) -> float:
        """The delay in seconds before the write ``call`` is applied; 0 if it is applied at once."""
        for fault, standing in self.faults.of(Late, call):
            if self.random.random() < fault.share:
                self.counts["write late"] += 1
                self.faults.used(standing)
                return fault.seconds * self.random.random()
        return 0.0

    def opened(self, watch: Cuttable) -> None:
        self._open[watch] = None

    def closed(self, watch: Cuttable) -> None:
        self._open.pop(watch, None)

    async def go(self, call: Call) -> None:
        """Apply the faults of the request, such as its delay or loss. Raises ``TransportError``."""
        await self._connect(call, answer=False)
        if self.faults:
            await self._slow(call, answer=False)
            self._lose(call, answer=False)

    async def back(self, call: Call) -> None:
        """Apply the faults of the answer, such as its delay or loss. Raises ``TransportError``."""
        await self._connect(call, answer=True)
        if self.faults:
            await self._slow(call, answer=True)
            self._lose(call, answer=True)

    def verdict(self, call: Call) -> Refuse | TimeOut | None:
        """The fault that answers ``call`` in place of the server, if there is one."""
        found: list[tuple[Refuse | TimeOut, Standing]] = [
            *self.faults.of(Refuse, call),
            *self.faults.of(TimeOut, call),
        ]
        if not found:
            return None
        fault, standing = found[0]
        self.faults.used(standing)
        self.counts["request refused" if isinstance(fault, Refuse) else "request timed out"] += 1
        return fault

    async def judge(self, call: Call) -> None:
        """Raise ``StatusError`` if a fault answers ``call`` in place of the server."""
        verdict = self.verdict(call) if self.faults else None
        if verdict is not None:
            await self._hold(call, verdict)
            raise refusal(verdict)

    async def perform(self, call: Call, ask: Callable[[], Coroutine[Any, Any, T]]) -> T:
        """Let the server perform ``call``, with the faults of the answer. Raises as ``judge`` and ``back``."""
        verdict = self.verdict(call) if self.faults else None
        if not is_applied(verdict):
            assert verdict is not None, "only a fault keeps a request from the server"
            await self._hold(call, verdict)
            raise refusal(verdict)
        writes = call.requests[0].verb not in READS
        if writes and self.faults:
            await self.give_up(call, ask)
        answer = await ask()
        if writes:
            await self.ambush(call.user)
        await self.back(call)
        if verdict is not None:
            await self._hold(call, verdict)
            raise refusal(verdict)
        return answer

    async def _hold(self, call: Call, verdict: Refuse | TimeOut) -> None:
        if isinstance(verdict, TimeOut):
            await self._clock(call).sleep(verdict.seconds)

    def _clock(self, call: Call) -> Clock:
        return call.clock or self.clock

    async def ambush(self, user: str) -> None:
        """A write of ``user`` was applied: kill its author if an ``Ambush`` is set, before the answer arrives."""
        path = self.ambushes.pop(user, None)
        if path is not None and self.kill(path):
            self.counts["writer killed"] += 1
            await self.clock.sleep(UNREACHABLE_SECONDS)

    async def _connect(self, call: Call, *, answer: bool) -> None:
        if call.user in self._cut:
            self._tell(call, answer)
            await self._clock(call).sleep(UNREACHABLE_SECONDS)
            raise TransportError(call.text(), CUT)
        if self.faults and self.faults.of(Outage, call):
            self.counts["connection refused"] += 1
            raise TransportError(call.text(), "there is no API server")

    async def _slow(self, call: Call, *, answer: bool) -> None:
        seconds, standing = self.faults.worst(Delay, call, lambda fault: fault.seconds)
        if seconds > 0:
            self.counts["request delayed"] += 1
            if answer:
                self.faults.used(standing)
            await self._clock(call).sleep(seconds * self.random.random())

    def _lose(self, call: Call, *, answer: bool) -> None:
        share, standing = self.faults.worst(Drop, call, lambda fault: fault.share)
        # Half of the losses hit requests, half hit answers. Only requests that arrived have an answer, so the chance of
        # losing an answer is higher.
        chance = (share / 2) / (1 - share / 2) if answer else share / 2
        if share and self.random.random() < chance:
            self._tell(call, answer)
            self.counts["answer lost" if answer else "request lost"] += 1
            self.faults.used(standing)
            raise TransportError(call.text(), f"the {'answer' if answer else 'request'} was lost")

    def _tell(self, call: Call, answer: bool) -> None:
        self.tell(Lost(call.user, call.requests[0].verb if call.requests else "", call.text(), answer))

    async def give_up(self, call: Call, ask: Callable[[], Coroutine[Any, Any, Any]]) -> None:
        """If a ``Late`` fault hits this write, raise ``TransportError`` and apply the write later in the background."""
        seconds = self.late(call)
        if seconds > 0.0:
            self.spawn(_arrive(self._clock(call), seconds, ask), f"late {call.text()} of {call.user}")
            await self._clock(call).sleep(seconds * self.random.random())
            raise TransportError(call.text(), "there was no answer in time")


async def _arrive(clock: Clock, seconds: float, ask: Callable[[], Coroutine[Any, Any, Any]]) -> None:
    await clock.sleep(seconds)
    try:
        await ask()
    except (TransportError, StatusError):
        return  # The caller already got an error, so nobody waits for the result of the late write.
