"""Replaces ``AFTER`` in proposed changes by the revisions that the changes before them will have. Pure.

The prediction assumes that all pending changes succeed. If one fails, or the leader changes, the predicted revision
differs from the key's, and the change is refused like any other with an outdated revision.
"""

from __future__ import annotations

from collections.abc import Sequence
from operator import attrgetter

import msgspec

from orchestrator.store.commands import Command, Revoke, Transact, Write
from orchestrator.store.protocol import AFTER

_expect = attrgetter("expect")


def depends(command: Command) -> bool:
    """Whether a change of the command depends on another one."""
    if not isinstance(command, Write) or len(command.changes) < 2:
        return False
    return AFTER in map(_expect, command.changes)


def foreseen(commands: Sequence[Command], revision: int, pending: Sequence[Command]) -> list[Command]:
    """The commands with numbers in place of ``AFTER``. ``revision``: the store's revision before ``pending``."""
    revision += sum(map(_revisions, pending))
    found: list[Command] = []
    for command in commands:
        found.append(_numbered(command, revision) if isinstance(command, Write) and depends(command) else command)
        revision += _revisions(command)
    return found


def _revisions(command: Command) -> int:
    """How many revisions the command uses if it succeeds."""
    if isinstance(command, Write):
        return len(command.changes)
    return int(isinstance(command, Revoke) or (isinstance(command, Transact) and bool(command.success)))


def _numbered(write: Write, revision: int) -> Write:
    made: dict[str, int] = {}
    changes = []
    for change in write.changes:
        revision += 1
        if change.expect == AFTER and change.key in made:
            changes.append(msgspec.structs.replace(change, expect=made[change.key]))
        else:
            changes.append(change)
        made[change.key] = revision
    return msgspec.structs.replace(write, changes=changes)
