"""The commands ``retry`` and ``discard``, for a posted message that has failed."""

import time
from typing import Any

import msgspec

from actors.admin.contents import State, Unreadable, change_reminders
from actors.admin.database import open_reader, open_writer
from actors.admin.description import describe_unsent
from actors.admin.errors import CommandFailed
from actors.admin.terminal import join_some, print_json, report
from actors.durable.posts.records import Unsent, discard_failed, retry_failed
from actors.durable.store import Stored
from actors.durable.wakeups import PREFIX, Wakeup, format_mark_key, parse_mark_key


async def settle_failed_message(store: Any, name: str, message_id: str, *, discards: bool) -> None:
    async with open_reader(store) as reader:  # A writer would create a mistyped store.
        await reader.load_actor(name)
    async with open_writer(store) as writer:
        await writer.claim([name])
        stored = (await writer.load_actor(name)).entries.get(name, Stored())
        state, message = _find_failed(name, stored, message_id)
        now = time.time()
        changes = (discard_failed if discards else retry_failed)(state.reminders, message_id, now)
        marks = [key for key in await writer.list_keys(PREFIX) if parse_mark_key(key) == name]
        due_mark = build_due_mark(name, now) if marks else {}
        await writer.write(due_mark.items())
        await writer.update(name, stored, change_reminders(stored, changes))
        await writer.write((key, Stored()) for key in marks if key not in due_mark)
    if discards:
        print_json(describe_unsent(name, message), indent=True)
    report(f"discarded {message_id}" if discards else f"{name} will send {message_id} again")


def _find_failed(name: str, stored: Stored, message_id: str) -> tuple[State, Unsent]:
    try:
        state = State(stored)
    except Unreadable as error:
        raise CommandFailed(f"the state of {name} is unreadable: {error}") from error
    failed = {message.id: message for message in state.unsent if message.has_failed}
    if message_id not in failed:
        found = f"these have failed: {join_some(list(failed))}" if failed else "none has failed"
        raise CommandFailed(f"{name} has no failed message {message_id}; {found}")
    return state, failed[message_id]


def build_due_mark(name: str, now: float) -> dict[str, Stored]:
    """The mark that starts the key ``name`` at the next scan. Only an actor that had a mark may get one."""
    return {format_mark_key(now, name): Stored(msgspec.msgpack.encode(Wakeup(now)))}
