"""Virtual time, and a network that loses, duplicates and delays messages and can be partitioned."""

import random
from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any

import msgspec

from orchestrator.store.replication.wire import MemberMessage
from tests.store.simulation.software import (
    CURRENT,
    NEWER,
    StoreVersion,
    decode_as_version,
    encode_as_version,
    encode_unknown_message,
)
from tests.store.simulation.tally import EventTally

EPOCH_MILLISECONDS = 1_767_225_600_000
UNKNOWN_MESSAGE_SHARE = 0.02
"""The probability that a member of a newer version also sends a message that this version does not know."""


class World:
    """Runs events in the order of their times, in milliseconds. Events of the same time run in the order in which they
    were scheduled."""

    def __init__(self, seed: int) -> None:
        self.random = random.Random(seed)
        self.apart = random.Random(f"apart {seed}")
        """The random source of features that were added later, so that older seeds still give the same simulation
        without them."""
        self.tally = EventTally()
        self.now = 0.0
        self._events: list[tuple[float, int, Callable[..., None], tuple[Any, ...]]] = []
        self._count = 0

    def after(self, milliseconds: float, action: Callable[..., None], *arguments: Any) -> None:
        self._count += 1
        heappush(self._events, (self.now + milliseconds, self._count, action, arguments))

    def run(self, until: float) -> None:
        events = self._events
        while events and events[0][0] <= until:
            self.now, _, action, arguments = heappop(events)
            action(*arguments)
        self.now = until


class SimulatedNetwork:
    """An unreliable network. ``loss`` and ``doubled`` are probabilities, ``slow`` is the longest usual delay, and
    ``cut`` holds the partitioned pairs (from, to)."""

    def __init__(
        self,
        world: World,
        deliver: Callable[[MemberMessage], None],
        software: Callable[[int], StoreVersion],
        *,
        mixed: bool,
    ) -> None:
        """Create a network with random faults. ``deliver`` passes a message to its receiver, and ``software`` returns
        the version that a member runs. With ``mixed``, there may be several versions."""
        rng = world.random
        self._world = world
        self._deliver_to = deliver
        self._software = software
        self._mixed = mixed
        self._sent = 0
        self._delivered: dict[tuple[int, int], int] = {}
        # ``_delivered``: the number of the newest message that has arrived, for each pair (from, to).
        self.loss = rng.choice([0.0, 0.0, 0.02, 0.1, 0.3])
        self.doubled = rng.choice([0.0, 0.02, 0.1])
        self.late = rng.choice([0.0, 0.0, 0.01, 0.05])
        self.slow = rng.choice([4.0, 15.0, 40.0])
        self.coded = rng.random() < 0.1
        """Whether messages are encoded and decoded, as on a real wire."""
        self.cut: set[tuple[int, int]] = set()
        self.silenced: set[tuple[int, int]] = set()
        """Pairs as in ``cut``: new messages are lost, but those that are already on their way arrive."""
        self.delayed: dict[tuple[int, int], float] = {}
        """The additional delay in milliseconds for each pair."""

    def send(self, message: MemberMessage) -> None:
        rng, pair = self._world.random, (message.sender, message.to)
        payload: MemberMessage | bytes = self._encode_for_pair(message, pair) if self._mixed or self.coded else message
        if pair in self.silenced or rng.random() < self.loss:
            self._world.tally.happened("message lost")
            return
        self._send_once(pair, payload)
        if rng.random() < self.doubled:
            self._world.tally.happened("message doubled")
            self._send_once(pair, payload)

    def _encode_for_pair(self, message: MemberMessage, pair: tuple[int, int]) -> MemberMessage | bytes:
        sender_version, receiver_version = self._software(pair[0]), self._software(pair[1])
        if sender_version is not receiver_version:
            self._world.tally.happened("message between versions")
        if sender_version is NEWER and self._world.random.random() < UNKNOWN_MESSAGE_SHARE:
            self._send_once(pair, encode_unknown_message(*pair, self._world.random))
        return (
            message
            if sender_version is receiver_version is CURRENT and not self.coded
            else encode_as_version(message, sender_version)
        )

    def _send_once(self, pair: tuple[int, int], payload: MemberMessage | bytes) -> None:
        rng = self._world.random
        delay = 0.5 + rng.random() * self.slow
        if rng.random() < self.late:
            delay += rng.random() * 1500.0
        if self.delayed:
            delay += self.delayed.get(pair, 0.0)
        self._sent += 1
        self._world.after(delay, self._on_arrival, pair, payload, self._sent)

    def _on_arrival(self, pair: tuple[int, int], payload: MemberMessage | bytes, number: int) -> None:
        tally = self._world.tally
        if pair in self.cut:
            tally["message cut off"] += 1
            return
        if number < self._delivered.get(pair, 0):
            tally["message overtaken"] += 1
        else:
            self._delivered[pair] = number
        if isinstance(payload, bytes):
            try:
                payload = decode_as_version(payload, self._software(pair[1]))
            except msgspec.MsgspecError:  # ignored, as the store does
                tally.happened("word of a newer version")
                return
        self._deliver_to(payload)

    def rejoin_all(self) -> None:
        self.cut.clear()
        self.silenced.clear()
        self.delayed.clear()

    def heal(self) -> None:
        self.rejoin_all()
        self.loss = self.doubled = self.late = 0.0
        self.slow = 4.0

    def isolate(self, member: int, others: list[int], *, inward: bool = True, outward: bool = True) -> None:
        for other in others:
            if outward:
                self.cut.add((member, other))
            if inward:
                self.cut.add((other, member))

    def rejoin(self, member: int) -> None:
        self.cut = {pair for pair in self.cut if member not in pair}
