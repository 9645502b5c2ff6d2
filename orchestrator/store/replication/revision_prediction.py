"""Replaces ``AFTER`` in proposed changes by the revisions that the changes before them will have. Pure.

The prediction assumes that all pending changes succeed. If one fails, or the leader changes, the predicted revision
differs from the key's, and the change is refused like any other with an outdated revision.
"""

from collections.abc import Sequence
from operator import attrgetter

import msgspec

from orchestrator.store.commands import Command, RevokeLeaseCommand, TxnCommand, WriteCommand
from orchestrator.store.protocol import AFTER

_get_expected_revision = attrgetter("expect")


def has_dependent_change(command: Command) -> bool:
    """Whether a change of the command depends on another one."""
    if not isinstance(command, WriteCommand) or len(command.changes) < 2:
        return False
    return AFTER in map(_get_expected_revision, command.changes)


def predict_revisions(commands: Sequence[Command], revision: int, pending: Sequence[Command]) -> list[Command]:
    """The commands with numbers in place of ``AFTER``. ``revision``: the store's revision before ``pending``."""
    revision += sum(map(_count_revisions, pending))
    resolved: list[Command] = []
    for command in commands:
        resolved.append(
            _resolve_after_markers(command, revision)
            if isinstance(command, WriteCommand) and has_dependent_change(command)
            else command
        )
        revision += _count_revisions(command)
    return resolved


def _count_revisions(command: Command) -> int:
    """How many revisions the command uses if it succeeds."""
    if isinstance(command, WriteCommand):
        return len(command.changes)
    return int(isinstance(command, RevokeLeaseCommand) or (isinstance(command, TxnCommand) and bool(command.success)))


def _resolve_after_markers(write: WriteCommand, revision: int) -> WriteCommand:
    revision_by_key: dict[str, int] = {}
    changes = []
    for change in write.changes:
        revision += 1
        if change.expect == AFTER and change.key in revision_by_key:
            changes.append(msgspec.structs.replace(change, expect=revision_by_key[change.key]))
        else:
            changes.append(change)
        revision_by_key[change.key] = revision
    return msgspec.structs.replace(write, changes=changes)
