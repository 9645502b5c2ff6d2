"""The command ``erase``. It deletes what ``context.erase`` does, and needs no readable state for that."""

import sys
from typing import Any

from actors.admin.database import KeysByActor, Reader, open_reader, open_writer, refuse_held
from actors.admin.errors import CommandFailed
from actors.admin.reading import list_tickets
from actors.admin.terminal import allow_interruption, count, escape, join_some, report
from actors.durable.layout import split_name
from actors.durable.snapshot import TOMBSTONE
from actors.durable.store import Stored
from actors.durable.stranded import LEFT_PREFIX
from actors.durable.subscriptions import TICKET_PREFIX, format_ticket_key
from actors.durable.wakeups import PREFIX


async def erase_actor(store: Any, name: str, *, descendants: str | None, is_confirmed: bool) -> None:
    """``descendants`` is "erase" or "keep". Nothing is locked or claimed while the question waits."""
    async with open_reader(store) as reader:
        actors = await _select_actors(reader, name, descendants)
        refuse_held(await reader.find_holders(actors))
    below = [other for other in actors if other != name]
    subject = f"{name} and {count(len(below), 'descendant')} ({join_some(below)})" if below else name
    if not is_confirmed:
        _ask(f"Erase {subject} for good?")
    async with open_writer(store) as writer:
        await writer.claim([name, *below])
        current = await _select_actors(writer, name, descendants)
        if current.keys() - actors.keys():
            raise CommandFailed(f"nothing was erased, because {name} has got new descendants meanwhile")
        keys = [key for own in current.values() for key in own if key != name or not below]
        keys.sort(key=lambda key: key.startswith(PREFIX))  # No work is ever stored without its mark.
        references = await _list_references(writer, current)
        # If this command is interrupted, the tombstone makes the key's next start complete the erasure.
        await writer.write([(name, Stored(TOMBSTONE))] if below and _may_be_key(name) else [])
        await writer.write((key, Stored()) for key in (*references, *keys, *([name] if below else [])))
    report(f"erased {subject}")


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
    async for actor in reader.iter_actors(actors):
        keys += list_tickets(actor)
    return list(dict.fromkeys(keys))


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
