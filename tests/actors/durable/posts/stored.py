"""Reads and edits the posted messages in a ``MemoryStore``."""

import msgspec

from actors.durable.posts.records import decode_leftovers, list_unsent
from actors.durable.reminders import ReminderRecord
from actors.durable.snapshot import LEFTOVERS_PREFIX, REMINDERS, decode_snapshot
from actors.durable.store import Change

decode_reminders = msgspec.msgpack.Decoder(dict[str, ReminderRecord | None]).decode


def read_records(stored):
    if stored.state and stored.state.startswith(LEFTOVERS_PREFIX):
        return decode_leftovers(stored.state)
    packed = decode_snapshot(stored.state).reminders if stored.state else b""
    records = decode_reminders(packed) if packed else {}
    for event in stored.events:
        name, body = msgspec.msgpack.decode(event, type=tuple[str, msgspec.Raw])
        if name == REMINDERS:
            records |= decode_reminders(body)
        elif name == "//snapshot":
            packed = decode_snapshot(bytes(msgspec.msgpack.decode(body).data)).reminders
            records = decode_reminders(packed) if packed else {}
    return {name: record for name, record in records.items() if record}


def find_unsent(store, key):
    return list_unsent(read_records(store._states[key]))


def list_traces(store):
    """The library's keys, and the names of all reminders and records of posts."""
    return [name for key, stored in store._states.items() for name in ([key] if "//" in key else read_records(stored))]


def edit(store, key, function, message_id, now):
    stored = store._states[key]
    changes = function(read_records(stored), message_id, now)
    store.apply([Change(key, None, [msgspec.msgpack.encode((REMINDERS, changes))], len(stored.events))])
