"""Where the subscriptions of topics are in a shared store, and what an erasure deletes of them.

A subscription is a *record* below its topic. That of a keyed subscriber also has a *ticket* under the subscriber's
path. The subscriber deletes its tickets when it is erased, and a topic checks the ticket before it starts the key.
"""

from __future__ import annotations

import asyncio
import hashlib

import msgspec

from actors.durable.journal import Journal
from actors.durable.store import Change
from actors.durable.wakeups import TOPIC_SUFFIX, format_mark_key

TICKET_PREFIX = "//subscribed/"
PAGE_KEYS = 1000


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


async def collect_deletions(journal: Journal, path: str) -> list[Change]:
    """The changes that end the subscriptions of the actor at ``path``, and those of the topics at or below it."""
    await journal.flush()
    prefixes = f"{TICKET_PREFIX}{_compute_digest(path)}/", f"{path}/"
    keys, below = await asyncio.gather(*(_list_all_keys(journal, prefix) for prefix in prefixes))
    owners = {key: key.partition("//")[0] + TOPIC_SUFFIX for key in below}
    for prefix in dict.fromkeys(prefix for key, prefix in owners.items() if key.startswith(prefix)):
        for key, state in await journal.scan(prefix):
            record = msgspec.msgpack.decode(state, type=Record)
            keys += [key, format_ticket_key(record.path, prefix)] if record.has_ticket else [key]
        keys.append(format_mark_key(0.0, prefix))
    return [Change(key, b"") for key in keys]


async def _list_all_keys(journal: Journal, prefix: str) -> list[str]:
    keys: list[str] = []
    while True:
        page = await journal.list_keys(prefix, keys[-1] if keys else "", PAGE_KEYS)
        keys += page
        if len(page) < PAGE_KEYS:
            return keys


def _compute_digest(path: str) -> str:
    return hashlib.blake2b(path.encode(), digest_size=16).hexdigest()
