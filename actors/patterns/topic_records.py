"""Where the subscriptions of topics are in a shared store, and what an erasure deletes of them.

A subscription is a *record* below its topic. That of a keyed subscriber also has a *ticket* under the subscriber's
path. The subscriber deletes its tickets when it is erased, and a topic checks the ticket before it starts the key.
"""

from __future__ import annotations

import asyncio
import hashlib

import msgspec

from actors.clock import Clock
from actors.durable.journal import Journal
from actors.durable.store import Change
from actors.durable.wakeups import TOPIC_SUFFIX, format_mark_key
from actors.errors import StoreFailed

TICKET_PREFIX = "//subscribed/"
RETRY_SECONDS = 0.1


class Record(msgspec.Struct):
    """One stored subscription."""

    number: int
    """Orders the subscriptions."""
    node: str
    """Empty for the actor of a shared key, which runs on any system."""
    path: str
    incarnation: int
    """The run of the subscriber's system. In the next run, the path can belong to another actor."""
    request: bytes
    has_ticket: bool = False
    """Version 0.6.0 wrote no tickets."""


def format_ticket_key(subscriber: str, record_prefix: str) -> str:
    """Two paths may be too long for one key, so the key has their digests."""
    return f"{TICKET_PREFIX}{_compute_digest(subscriber)}/{_compute_digest(record_prefix)}"


async def collect_deletions(journal: Journal, clock: Clock, path: str, seconds: float) -> list[Change] | None:
    """The changes that end the subscriptions of the actor at ``path``, and those of the topics at or below it.

    None if the store fails for ``seconds``, or the lease ends.
    """
    deadline, lease = clock.monotonic() + seconds, journal.lease
    while clock.monotonic() <= deadline and journal.lease == lease:
        try:
            return await _list_deletions(journal, path)
        except StoreFailed:
            await clock.sleep(RETRY_SECONDS)
    return None


async def _list_deletions(journal: Journal, path: str) -> list[Change]:
    await journal.flush()
    prefixes = f"{TICKET_PREFIX}{_compute_digest(path)}/", f"{path}/"
    keys, below = await asyncio.gather(*map(journal.list_below, prefixes))
    owners = {key: key.partition("//")[0] + TOPIC_SUFFIX for key in below}
    for prefix in dict.fromkeys(prefix for key, prefix in owners.items() if key.startswith(prefix)):
        for key, state in await journal.scan(prefix):
            record = msgspec.msgpack.decode(state, type=Record)
            keys += [key, format_ticket_key(record.path, prefix)] if record.has_ticket else [key]
        keys.append(format_mark_key(0.0, prefix))
    return [Change(key, b"") for key in keys]


def _compute_digest(path: str) -> str:
    return hashlib.blake2b(path.encode(), digest_size=16).hexdigest()
