"""Clients that each write one key, and check every answer against what they were told before."""

import asyncio
import random

from actors import ActorError, AskTimeout, Refused
from orchestrator.store.archive.protocol import UNUSABLE, ListGaps
from orchestrator.store.protocol import Batch, Change, Get, GetKeyChanges, StoreStatus, Value
from tests.store.checks import Violation
from tests.store.full_disks.member import Member

ANSWER_SECONDS = 100.0
"""Longer than a member waits for a majority."""
AT_ONCE_SECONDS = 0.1
SIZES = (10, 2_000, 15_000, 15_000, 90_000)
LABEL_BYTES = 8


class Client:
    """Each value begins with a label of its own. A deletion has the label None."""

    def __init__(self, key: str, members: list[Member], rng: random.Random, events: dict[str, int]) -> None:
        self.key = key
        self._members, self._rng, self._events = members, rng, events
        self._acknowledged: dict[int, bytes | None] = {}
        self._last: bytes | None = None
        self._undecided: set[bytes | None] = set()
        self._refused: set[bytes] = set()

    async def run(self, finished: asyncio.Event) -> None:
        while not finished.is_set():
            await asyncio.sleep(self._rng.uniform(0.05, 0.6))
            member, action = self._rng.choice(self._members), self._rng.random()
            if not member.is_running:
                continue
            if action < 0.7:
                await self.write(member, deletes=action < 0.07)
            elif action < 0.94:
                await self._read(member)
            else:
                await self.check_history(member)

    async def write(self, member: Member, *, deletes: bool = False) -> bool:
        label = None if deletes else self._rng.randbytes(LABEL_BYTES)
        parts = None if label is None else (label + self._rng.randbytes(self._rng.choice(SIZES)),)
        reply = await self._ask(member, member.store, Batch([Change(self.key, parts)]))
        if not isinstance(reply, ActorError):
            self._events["acknowledged writes"] += 1
            if label or self._last:  # The deletion of a missing key has no revision.
                self._acknowledged[reply.results[0].revision] = label
            self._last = label
            return True
        if isinstance(reply, Refused) and reply.code in ("full", "unavailable"):
            self._events["refused writes"] += 1
            self._refused.add(label or b"")
        else:
            self._undecided.add(label)
        return False

    async def _read(self, member: Member) -> None:
        reply = await self._ask(member, member.store, Get([self.key]))
        if not isinstance(reply, ActorError):
            self.check_value(reply.values[0])
        elif isinstance(reply, Refused) and len(self._members) == 1:
            raise Violation(f"the only member refused a read: {reply}")

    def check_value(self, value: Value | None) -> None:
        label = value and value.parts[0][:LABEL_BYTES]
        if label != self._last and label not in self._undecided:
            raise Violation(f"{self.key} is {label}, but the last acknowledged write is {self._last}")

    async def check_history(self, member: Member) -> bool:
        """Each acknowledged value is in the history, in one of its gaps or before its start, and no refused one is."""
        stops = member.stops
        changes = await self._ask(member, member.recorder, GetKeyChanges(self.key, limit=10_000))
        gaps = await self._ask(member, member.recorder, ListGaps(self.key))
        for reply in (changes, gaps):
            is_excused = len(self._members) > 1 or member.stops != stops
            if isinstance(reply, Refused) and reply.code != UNUSABLE and not is_excused:
                raise Violation(f"the only member refused a read of the history: {reply}")
            if isinstance(reply, ActorError):
                return False
        recorded = {change.revision: change.value.parts[0][:LABEL_BYTES] for change in changes if not change.deleted}
        self._events["gaps"] += bool(gaps)
        if self._refused & set(recorded.values()):
            raise Violation(f"a refused write of {self.key} was applied")
        for revision, label in self._acknowledged.items():
            if label and recorded.get(revision) != label and not any(g.after < revision <= g.until for g in gaps):
                reply = await self._ask(member, member.recorder, Get([self.key], revision))
                if not isinstance(reply, ActorError) or "were not recorded" in str(reply):
                    raise Violation(f"revision {revision} of {self.key} is neither recorded nor in the gaps {gaps}")
        return True

    async def _ask(self, member: Member, ref, message):
        """The reply or the error. Only a member that was stopped meanwhile may fail to answer."""
        stops, loop = member.stops, asyncio.get_running_loop()
        try:
            is_stalled = ref is member.store and (await ref.ask(StoreStatus())).stalled
            self._events["requests to a stalled store"] += is_stalled
            began = loop.time()
            try:
                return await ref.ask(message, ANSWER_SECONDS)
            except Refused as refused:
                if is_stalled and ("disk is full" not in refused.message or loop.time() > began + AT_ONCE_SECONDS):
                    raise Violation(f"a stalled store said after {loop.time() - began} s: {refused}") from None
                return refused
        except ActorError as error:
            lacks_majority = isinstance(error, AskTimeout) and ref is member.recorder and len(self._members) > 1
            if member.stops == stops and member.is_running and not lacks_majority:
                raise Violation(f"no answer to {type(message).__name__}: {error!r}") from error
            return error
