"""Where the subscriptions of topics are in a shared store, and what an erasure deletes of them.

A subscription is a *record* below its topic. That of a keyed subscriber also has a *ticket* under the subscriber's
path. The subscriber deletes its tickets when it is erased, and a topic checks the ticket before it starts the key.
"""

import hashlib

import msgspec

from actors.durable.journal import Journal
from actors.durable.wakeups import TOPIC_SUFFIX, format_mark_key

TICKET_PREFIX = "//subscribed/"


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


async def list_subscription_keys(journal: Journal, path: str, below: list[str]) -> list[str]:
    """The keys that hold the subscriptions of the actor at ``path``, and of the topics among the keys ``below`` it."""
    keys = list(await journal.list_below(f"{TICKET_PREFIX}{_compute_digest(path)}/"))
    owners = {key: key.partition("//")[0] + TOPIC_SUFFIX for key in below}
    for prefix in dict.fromkeys(prefix for key, prefix in owners.items() if key.startswith(prefix)):
        for key, state in await journal.scan(prefix):
            record = msgspec.msgpack.decode(state, type=Record)
            keys += [key, format_ticket_key(record.path, prefix)] if record.has_ticket else [key]
        keys.append(format_mark_key(0.0, prefix))
    return keys


def _compute_digest(path: str) -> str:
    return hashlib.blake2b(path.encode(), digest_size=16).hexdigest()
