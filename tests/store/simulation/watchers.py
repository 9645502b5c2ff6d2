"""Watchers that continue after crashes and snapshots, and record every event."""

from typing import Any, cast

import msgspec

from actors import Ref, Tell
from orchestrator.store.mvcc.reading import RevisionUnavailable, check_revision
from orchestrator.store.protocol import Changes, Event, Refusal, Watch, WatchEnded
from tests.store.simulation.node import SimulatedMember
from tests.store.simulation.world import World

_decode = msgspec.msgpack.Decoder(list[Event]).decode

ObservedEvent = tuple[int, str, bool]
"""Revision, key, and whether it was deleted."""


class WatchSpan:
    """The events that a watcher received without a gap: all after the revision ``start`` up to ``end``, in order."""

    def __init__(self, start: int, prefix: str) -> None:
        self.start = start
        self.end = start
        self.prefix = prefix
        self.events: list[ObservedEvent] = []


class SimulatedWatcher:
    """A subscriber. After a lost watch it resumes at any member from the last complete revision."""

    def __init__(self, world: World, number: int, nodes: dict[int, SimulatedMember]) -> None:
        self.path = f"watcher/{number}"
        self.prefix = world.random.choice(["", "a/", "b/"])
        self.stretches: list[WatchSpan] = []
        self._world = world
        self._rng = world.random
        self._nodes = nodes
        self._span: WatchSpan | None = None
        self._node: SimulatedMember | None = None
        self._life = 0
        self._number = 0
        self._drop_probability = world.apart.choice([0.0, 0.0, 0.0, 0.3])
        # ``_drop_probability``: the probability that the mailbox does not accept a frame.
        self._world.after(self._rng.random() * 1000, self._check_watch)

    def _check_watch(self) -> None:
        """Begin a new watch if the member of the last one has crashed."""
        node = self._node
        if node is None or node.life != self._life or not node.up:
            self._open_watch()
        self._world.after(100.0 + self._rng.random() * 200, self._check_watch)

    def _open_watch(self) -> None:
        up = [node for node in self._nodes.values() if node.ready]
        if not up:
            return
        node = self._rng.choice(up)
        machine = node.member.replica.machine
        revision = self._span.end if self._span is not None else 0
        try:
            check_revision(machine, revision)
        except RevisionUnavailable as error:
            if error.refusal is Refusal.COMPACTED:
                self._span = None  # a real client would list the objects instead
            return
        self._node, self._life = node, node.life
        if self._span is None:
            self._span = WatchSpan(machine.revision, self.prefix)
            self.stretches.append(self._span)
            revision = machine.revision
        missed = machine.history.records_after(revision)
        watch = Watch(cast(Ref[Any], self), self.prefix, revision=revision, progress=True, credit=4)
        self._number = node.watches.open(watch, machine.revision, missed)

    def accept_frame(self, message: Tell) -> bool:
        if self._drop_probability and self._world.apart.random() < self._drop_probability:
            self._world.tally.happened("frame not taken by a watcher")
            return False
        span = self._span
        if isinstance(message, WatchEnded):
            self._node = None
            self._world.tally.happened("watch ended by a snapshot or as slow")
            return True
        assert isinstance(message, Changes)
        if span is None:
            return True
        events: Any = message.events
        if isinstance(events, msgspec.Raw):  # the events are encoded once for all watchers
            events = _decode(events)
        for event in events:
            span.events.append((event.value.mod_revision, event.value.key, event.deleted))
        span.end = message.revision
        node, life = self._node, self._life
        if node is not None:
            self._world.after(1.0 + self._rng.random() * 50, self._grant_credit, node, life, message.watch)
        return True

    def _grant_credit(self, node: SimulatedMember, life: int, number: int) -> None:
        if node.life == life and node.up:
            node.watches.add_credit(number, 1, node.member.replica.machine.revision)
