"""The command ``import``. It reads and checks the whole input, and claims all its actors, before the first write."""

import io
import marshal
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from typing import IO, Any

import msgspec

from actors.admin.contents import State, Unreadable, change_reminders, iter_subscriptions
from actors.admin.database import (
    BATCH_BYTES,
    BATCH_KEYS,
    KeysByActor,
    StoredActor,
    Writer,
    find_change_limit,
    is_shared,
    measure,
    open_writer,
)
from actors.admin.errors import CommandFailed
from actors.admin.export_file import Line, read_lines, rename
from actors.admin.terminal import Progress, allow_interruption, count, join_some, report
from actors.durable.layout import build_changes, split_name
from actors.durable.posts.records import CHANNEL, decode_channel, select_kind, wrap_waking
from actors.durable.store import Stored
from actors.durable.wakeups import CALL_PREFIX, PREFIX, TOPIC_SUFFIX, Wakeup, format_mark_key, parse_mark_key

_decode_lines = msgspec.msgpack.Decoder(list[Line]).decode


async def import_actors(store: Any, file: io.BufferedReader, *, overwrite: bool) -> None:
    """The store is opened after the end of the input, so that an export of the same file can be piped in."""
    with tempfile.TemporaryFile() as temporary:
        spool = _Spool(temporary)
        with allow_interruption():
            names = _check_input(store, file, spool)
        async with open_writer(store) as writer:
            await writer.claim(names)
            present = await _find_present_keys(writer, names)
            unchanged = await _compare(writer, spool, present, overwrite=overwrite)
            await _refuse_shadowed(writer, [name for name in names if name not in present])
            await _write(writer, spool, present, unchanged, _count_actors(names))
    skipped = _count_actors(list(unchanged))
    report(f"imported {count(_count_actors(names) - skipped, 'actor')}" + f"; {skipped} had no change" * bool(skipped))


def _count_actors(names: list[str]) -> int:
    return sum(not name.startswith("//") for name in names)


class _Spool:
    """Keeps the checked input in batches, because a store may be larger than the memory."""

    def __init__(self, file: IO[bytes]) -> None:
        self._file = file
        self._batch: list[Line] = []
        self._batch_bytes = self._batch_count = 0

    def add(self, line: Line) -> None:
        self._batch.append(line)
        self._batch_bytes += line.actor.measure()
        if len(self._batch) >= BATCH_KEYS or self._batch_bytes >= BATCH_BYTES:
            marshal.dump(msgspec.msgpack.encode(self._batch), self._file)
            self._batch, self._batch_bytes, self._batch_count = [], 0, self._batch_count + 1

    def __iter__(self) -> Iterator[list[Line]]:
        self._file.seek(0)
        for _ in range(self._batch_count):
            yield _decode_lines(marshal.load(self._file))
        yield self._batch


# Checking the input


def _check_input(store: Any, file: io.BufferedReader, spool: _Spool) -> list[str]:
    """Fill ``spool``, and return the names that the actors have in ``store``."""
    sources: dict[str, str] = {}
    limit, progress, too_large = find_change_limit(store), Progress(), list[str]()
    for line in read_lines(file):
        source = line.actor.name
        adapt = _adapt_to_shared_store if is_shared(store) else _adapt_to_file
        line = Line(adapt(line.actor), line.original and adapt(line.original))
        name = line.actor.name
        if name in sources:
            raise CommandFailed(
                f"the input has {name} twice"
                if sources[name] == source
                else f"{sources[name]} and {source} would both be {name} in an SQLite file; rename one, or leave it out"
            )
        if line.actor.entries:
            sources[name] = source
            too_large += _list_oversized(line.actor, limit)
            spool.add(line)
        if len(sources) % BATCH_KEYS == BATCH_KEYS - 1:
            progress.update(f"checking the input: {len(sources)} lines")
    if too_large:
        raise CommandFailed(
            f"nothing was imported, because etcd keeps at most {limit} bytes of one state: {join_some(too_large)}; "
            "make these smaller, or use PostgreSQL"
        )
    if not sources:
        raise CommandFailed("the input has no actors")
    return list(sources)


def _adapt_to_file(actor: StoredActor) -> StoredActor:
    """A file has one system, whose name is in no key. Nothing there would ever delete the mark of a topic or a call."""
    actor = rename(actor, split_name(actor.name)[1])
    if actor.name in actor.entries:
        actor.entries[actor.name] = _forget_owners(actor.entries[actor.name])
    topic_mark = format_mark_key(0.0, actor.name + TOPIC_SUFFIX)
    is_call = actor.name.startswith(PREFIX) and parse_mark_key(actor.name).startswith(CALL_PREFIX)
    return StoredActor(
        actor.name, {key: item for key, item in actor.entries.items() if key != topic_mark and not is_call}
    )


def _forget_owners(stored: Stored) -> Stored:
    """Posted messages for the actor of a certain system would wait for ever for that system."""
    changes = {}
    if any(CHANNEL.encode() in data for data in (stored.state or b"", *stored.events)):
        with suppress(Unreadable):
            for channel_id, record in select_kind(State(stored).reminders, CHANNEL):
                if (channel := decode_channel(record.body)).owner:
                    changes[CHANNEL + channel_id] = wrap_waking(msgspec.structs.replace(channel, owner=""), record.due)
    return change_reminders(stored, changes) if changes else stored


def _adapt_to_shared_store(actor: StoredActor) -> StoredActor:
    if not any(iter_subscriptions(actor)):
        return actor
    mark = {format_mark_key(0.0, actor.name + TOPIC_SUFFIX): Stored(msgspec.msgpack.encode(Wakeup(0.0)))}
    return StoredActor(actor.name, mark | actor.entries)


def _list_oversized(actor: StoredActor, limit: float) -> Iterator[str]:
    """Events may take several commits, but the next snapshot of the actor must fit into one."""
    for key, stored in actor.entries.items():
        if measure(stored) < limit:
            continue
        size = max(measure(Stored(change.state, change.events)) for change in build_changes(key, stored, limit))
        with suppress(Unreadable):
            size = max(size, len(State(stored).encode(limit).state or b""))
        if size > limit:
            yield f"{key} has {size}"


# Comparing it with the store


async def _find_present_keys(writer: Writer, names: list[str]) -> KeysByActor:
    """A few actors cost no listing of all others."""
    actors = [name for name in names if not name.startswith("//")]
    first, last = min(actors, default=""), max(actors, default="")
    length = next((index for index, character in enumerate(first) if character != last[index]), len(first))
    found = await writer.find_actors(first[:length])
    found |= {key: [key] for key in await writer.load(name for name in names if name.startswith("//"))}
    return {name: found[name] for name in names if name in found}


async def _compare(writer: Writer, spool: _Spool, present: KeysByActor, *, overwrite: bool) -> set[str]:
    """The actors that are stored as in the input, which lets an interrupted import be repeated."""
    unchanged, different, outdated = set[str](), list[str](), list[str]()
    for batch in spool if present else ():
        lines = {line.actor.name: line for line in batch if line.actor.name in present}
        async for stored in writer.iter_actors({name: present[name] for name in lines}):
            actor, original = lines[stored.name].actor, lines[stored.name].original
            if stored == actor:
                unchanged.add(stored.name)
            elif stored.select_data() in ({}, actor.select_data()):
                pass  # Only the marks differ.
            elif original is not None and stored.select_data() != original.select_data():
                outdated.append(stored.name)
            else:
                different.append(stored.name)
    if outdated:
        raise CommandFailed(
            f"nothing was imported, because the edit would undo what {join_some(outdated)} stored after the export; "
            "export and edit again"
        )
    if different and not overwrite:
        raise CommandFailed(
            f"nothing was imported, because the store has other data for {join_some(different)}; "
            "to replace it, add --overwrite"
        )
    return unchanged


async def _refuse_shadowed(writer: Writer, new_names: list[str]) -> None:
    """A system that has its own state for a path would not take the imported one."""
    owned, new = await writer.find_owned_actors() if new_names else {}, set(new_names)
    if shadows := [name for path, names in owned.items() if path in new for name in names]:
        raise CommandFailed(
            f"nothing was imported, because the store has {join_some(shadows)}, which would be used instead; "
            "erase that, or give the imported actor its name"
        )


# Writing


async def _write(writer: Writer, spool: _Spool, present: KeysByActor, unchanged: set[str], total: int) -> None:
    progress, done = Progress(), 0
    for batch in spool:
        progress.update(f"importing: {done} of {count(total, 'actor')}")
        actors = [line.actor for line in batch if line.actor.name not in unchanged]
        entries = [entry for actor in actors for entry in actor.entries.items()]
        entries.sort(key=lambda entry: not entry[0].startswith(PREFIX))  # No work is ever stored without its mark.
        stale = [key for actor in actors for key in present.get(actor.name, ()) if key not in actor.entries]
        await writer.write([*entries, *((key, Stored()) for key in stale)])
        done += _count_actors([line.actor.name for line in batch])
