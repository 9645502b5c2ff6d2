"""Which keys of a store belong to which actor, for code that copies or deletes actors without running them.

The *name* of a stored actor is the key of its state: its path, or ``/<system>/<path>`` (see ``key``). Its jobs and the
subscriptions to it are below ``<name>//``, and the keys of its marks and its rate limit have a prefix before the name.
"""

from actors.durable.store import RATE_PREFIX, Change, Stored
from actors.durable.wakeups import PREFIX, parse_mark_key

UNFINISHED = b"\xc1"
"""The last event of a state that is still being copied. It is no valid MessagePack, so no actor starts from that."""
EVENT_HEAD_BYTES = 5
"""What a store may add to each event of a change."""


def split_key(key: str) -> tuple[str, str, str]:
    """What precedes the name of the actor, that name, and the rest. A key of no actor is a name that begins with //."""
    rest = parse_mark_key(key) if key.startswith(PREFIX) else key.removeprefix(RATE_PREFIX)
    name = rest.partition("//")[0]
    return (key[: len(key) - len(rest)], name, rest[len(name) :]) if name else ("", key, "")


def find_owner(key: str) -> str:
    """The name of the actor to which ``key`` belongs."""
    return split_key(key)[1]


def replace_owner(key: str, name: str) -> str:
    """What ``key`` becomes if its actor is called ``name``."""
    head, _, tail = split_key(key)
    return head + name + tail


def split_name(name: str) -> tuple[str, str]:
    """The system to which a stored actor belongs, which is empty for most, and the actor's path."""
    if not name.startswith("/") or name.startswith("//"):
        return "", name
    system, _, path = name[1:].partition("/")
    return system, path


def list_ancestors(name: str) -> list[str]:
    """The paths from the top of the tree down to and including the path ``name``."""
    return [name[:end] for end, character in enumerate(f"{name}/") if character == "/" and end]


def build_changes(key: str, stored: Stored, max_bytes: float) -> list[Change]:
    """The changes that replace what is under ``key``. If there are several, each needs a commit of its own."""
    changes, size = [Change(key, stored.state or b"", [])], len(stored.state or b"")
    for number, event in enumerate(stored.events):
        size += len(event) + EVENT_HEAD_BYTES
        if size >= max_bytes:
            changes[-1].events.append(UNFINISHED)
            changes.append(Change(key, None, [], number))
            size = len(event) + EVENT_HEAD_BYTES
        changes[-1].events.append(event)
    return changes
