"""The command ``erase``. It deletes what ``context.erase`` does, and needs no readable state for that."""

import sys
import time
from typing import Any, NamedTuple

from msgspec.msgpack import encode

from actors.admin.contents import Contents, State
from actors.admin.database import KeysByActor, Reader, open_reader, open_writer, refuse_held
from actors.admin.errors import CommandFailed
from actors.admin.messages import build_due_mark
from actors.admin.reading import list_tickets
from actors.admin.terminal import allow_interruption, count, escape, join_some, report
from actors.durable.layout import split_name
from actors.durable.posts.records import (
    CHANNEL,
    DELAYED,
    LETTER,
    Records,
    decode_channel,
    decode_delayed,
    encode_leftovers,
    list_unsent,
    select_kind,
)
from actors.durable.reminders import ReminderRecord
from actors.durable.snapshot import TOMBSTONE, Snapshot, encode_snapshot
from actors.durable.store import Stored
from actors.durable.stranded import LEFT_PREFIX
from actors.durable.subscriptions import TICKET_PREFIX, format_ticket_key
from actors.durable.wakeups import PREFIX, parse_mark_key


class _Plan(NamedTuple):
    below: list[str]
    """The descendants that are erased too."""
    kept_messages: int
    lost_messages: int
    writes: list[tuple[str, Stored]]


async def erase_actor(store: Any, name: str, *, descendants: str | None, is_confirmed: bool) -> None:
    """``descendants`` is "erase" or "keep". Nothing is locked or claimed while the question waits."""
    async with open_reader(store) as reader:
        asked = await _plan_erasure(reader, name, descendants)
        refuse_held(await reader.find_holders([name, *asked.below]))
    if not is_confirmed:
        _ask(f"This deletes {_describe(name, asked)}. Erase for good?")
    async with open_writer(store) as writer:
        await writer.claim([name, *asked.below])
        plan = await _plan_erasure(writer, name, descendants)
        if not set(plan.below) <= set(asked.below) or plan.lost_messages > asked.lost_messages:
            raise CommandFailed(f"nothing was erased, because the descendants of {name} have changed meanwhile")
        for entries in (plan.writes[:1], plan.writes[1:-1], plan.writes[-1:]):  # A commit changes a key only once.
            await writer.write(entries)
    report(f"erased {_describe(name, plan)}")


def _describe(name: str, plan: _Plan) -> str:
    text = f"{name} and {count(len(plan.below), 'descendant')} ({join_some(plan.below)})" if plan.below else name
    if plan.lost_messages:
        text += f" with {count(plan.lost_messages, 'unsent message')}"
    if plan.kept_messages:
        text += f", but {count(plan.kept_messages, 'unsent message')} of {name} will still be delivered"
    return text


async def _plan_erasure(reader: Reader, name: str, descendants: str | None) -> _Plan:
    actors = await _select_actors(reader, name, descendants)
    below = [other for other in actors if other != name]
    state, lost_messages, keys = State(Stored()), 0, await _list_references(reader, actors)
    async for actor in reader.iter_actors(actors):
        keys += list_tickets(actor)
        contents = Contents(actor).state or State(Stored())
        state = contents if actor.name == name else state
        lost_messages += len(contents.unsent)
    records = _select_outgoing(state.reminders)
    keys += sorted((key for own in actors.values() for key in own), key=lambda key: key.startswith(PREFIX))
    rest = Stored(encode_leftovers(records) or None)
    if records and descendants == "keep":  # A key that finds leftovers erases its descendants.
        rest = Stored(encode_snapshot(Snapshot(number=state.snapshot.number, reminders=encode(records))))
    mark = build_due_mark(name, time.time()) if records and name in map(parse_mark_key, _select_marks(keys)) else {}
    # If the command is interrupted, the first write makes the key's next start complete the erasure.
    first = Stored(TOMBSTONE) if below and not records and _may_be_key(name) else rest
    deletions = [(key, Stored()) for key in dict.fromkeys(keys) if key != name and key not in mark]
    kept_messages = len(list_unsent(records))
    writes = [(name, first), *mark.items(), *deletions, (name, rest)]
    return _Plan(below, kept_messages, lost_messages - kept_messages, writes)


def _select_marks(keys: list[str]) -> list[str]:
    return [key for key in keys if key.startswith(PREFIX)]


def _select_outgoing(records: Records) -> dict[str, ReminderRecord]:
    """The records of the posted messages for other actors."""
    channels = [key for key, record in select_kind(records, CHANNEL) if decode_channel(record.body).path]
    delayed = [key for key, record in select_kind(records, DELAYED) if decode_delayed(record.body).path]
    names = {*(CHANNEL + key for key in channels), *(DELAYED + key for key in delayed)}
    names |= {LETTER + key for key, _ in select_kind(records, LETTER) if CHANNEL + key.partition("/")[0] in names}
    return {name: record for name, record in records.items() if name in names}


async def _select_actors(reader: Reader, name: str, descendants: str | None) -> KeysByActor:
    found = {} if not name or name.startswith("//") else await reader.find_actors(name)
    below = {other: keys for other, keys in found.items() if other.startswith(f"{name}/")}
    if below and descendants is None and (_may_be_key(name) or name not in found):
        raise CommandFailed(
            f"{name} has {count(len(below), 'stored descendant')} ({join_some(list(below))}); "
            "add --descendants=erase, as for a key, or --descendants=keep"
        )
    actors = ({name: found[name]} if name in found else {}) | (below if descendants == "erase" else {})
    if not actors:
        raise await reader.build_missing_error(name)
    return actors


def _may_be_key(name: str) -> bool:
    """The store does not tell a key from another child."""
    return "/" in name and not split_name(name)[0]


async def _list_references(reader: Reader, actors: KeysByActor) -> list[str]:
    """The keys that are about ``actors``, but not under their names."""
    keys = [f"{LEFT_PREFIX}{path}//{system}" for system, path in map(split_name, actors) if system]
    prefixes = {_drop_last_part(format_ticket_key(name, "")) for name in actors}
    common = next(iter(prefixes)) if len(prefixes) == 1 else TICKET_PREFIX
    keys += [key for key in await reader.list_keys(common) if _drop_last_part(key) in prefixes]
    return keys


def _drop_last_part(key: str) -> str:
    return key[: key.rfind("/") + 1]


def _ask(question: str) -> None:
    print(f"{escape(question)} [y/N] ", end="", file=sys.stderr, flush=True)
    with allow_interruption():
        answer = sys.stdin.readline()
    if not answer:
        print(file=sys.stderr)
        raise CommandFailed("nothing was erased, because there was no answer; in a script, add --yes")
    if answer.strip().lower() not in ("y", "yes"):
        raise CommandFailed("nothing was erased")
