"""A producer of 100,000 tells per second, a consumer that handles a tenth of them, and the fate of each message."""

import asyncio
import math
import os
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from actors import Actor, Mailbox, MailboxFull, Ref, System, Tell, wait

RATE = 100_000
"""Messages offered per second."""
TICK_SECONDS = 0.01
CONSUMER_BATCH = 100
"""Messages after which the consumer pauses for a tick, so that it handles 10,000 per second."""
KEYS = 64
"""For ``keep_latest``.

Less than the mailbox capacity, so that messages are replaced only by newer ones with the same key.
"""
PAYLOAD = b"x" * 256
PAGE_BYTES = os.sysconf("SC_PAGE_SIZE")


class Sample(Tell):
    number: int
    key: int
    payload: bytes


class Consumer(Actor):
    """Deliberately slow. Records the number of messages, the last number of each key, and messages out of order."""

    def __init__(self, seen: ConsumerStats) -> None:
        self.seen = seen

    async def receive(self, message: Any) -> None:
        stats = self.seen
        stats.handled += 1
        stats.disorder += message.number <= stats.last
        stats.key_disorder += message.number <= stats.by_key.get(message.key, -1)
        stats.last = message.number
        stats.by_key[message.key] = message.number
        if stats.handled % CONSUMER_BATCH == 0:
            await asyncio.sleep(TICK_SECONDS)


@dataclass
class ConsumerStats:
    handled: int = 0
    disorder: int = 0
    key_disorder: int = 0
    last: int = -1
    by_key: dict[int, int] = field(default_factory=dict)


@dataclass(frozen=True)
class FloodResult:
    sent: int
    refused: int
    """Messages for which the sender got ``MailboxFull`` or False."""
    seen: ConsumerStats
    dropped: int
    """According to the actor's statistics."""
    dead_letters: dict[str, int]
    grown_bytes: int
    """Peak resident memory minus that of the first tenth of the run."""


async def flood(mailbox: Mailbox, seconds: float, send: Send) -> FloodResult:
    """Offer ``RATE`` messages per second for ``seconds``; fewer if the sender has to wait."""
    consumer_stats = ConsumerStats()
    memory = MemorySampler()
    async with System() as system:
        ref: Ref[Any] = await system.spawn(Consumer, consumer_stats, mailbox=mailbox)
        sender_blocks = mailbox.overflow is wait and send is tell
        sent, refused = await _send_samples(
            ref, seconds if sender_blocks else math.inf, int(RATE * seconds), send, memory
        )
        while True:
            actor_stats = system.statistics_of(ref)
            assert actor_stats is not None
            if consumer_stats.handled + actor_stats.dropped >= sent:
                break
            await asyncio.sleep(TICK_SECONDS)
        await asyncio.sleep(10 * TICK_SECONDS)  # Time for a surplus message to arrive.
        dead_letters = system.statistics().dead_letters
    return FloodResult(sent, refused, consumer_stats, actor_stats.dropped, dead_letters, memory.grown())


async def _send_samples(
    ref: Ref[Any], seconds: float, total: int, send: Send, memory: MemorySampler
) -> tuple[int, int]:
    """Send ``total`` messages and return how many were sent and how many of them were refused.

    A slow machine takes longer than ``seconds`` for the same number.
    """
    sent = refused = 0
    started_at = time.monotonic()
    while sent < total and time.monotonic() - started_at < seconds:
        for _ in range(int(RATE * TICK_SECONDS)):
            refused += not await send(ref, Sample(sent, sent % KEYS, PAYLOAD))
            sent += 1
        memory.sample(sent / total)
        seconds_ahead = started_at + sent / RATE - time.monotonic()
        await asyncio.sleep(max(0.0, seconds_ahead))
    return sent, refused


Send = Callable[[Ref[Any], Sample], Awaitable[bool]]


async def tell(ref: Ref[Any], message: Sample) -> bool:
    try:
        await ref.tell(message)
    except MailboxFull:
        return False
    return True


async def tell_nowait(ref: Ref[Any], message: Sample) -> bool:
    return ref.tell_nowait(message)


class MemorySampler:
    """Resident memory over the run; the first tenth is the baseline."""

    def __init__(self) -> None:
        self._baseline = self._peak = 0

    def sample(self, progress: float) -> None:
        resident_bytes = int(Path("/proc/self/statm").read_text().split()[1]) * PAGE_BYTES
        if progress < 0.1:
            self._baseline = max(self._baseline, resident_bytes)
        self._peak = max(self._peak, resident_bytes)

    def grown(self) -> int:
        return self._peak - self._baseline
