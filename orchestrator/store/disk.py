"""How a store spares its disk: which changes need no write of their own, and which a full disk still accepts."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass

from orchestrator.store.commands import WriteCommand
from orchestrator.store.log.deferring_log import MAX_DEFERRED_CHANGES
from orchestrator.store.proposals import Proposal
from orchestrator.store.protocol import Batch, Change, Txn, Value

SKIPPED_REVISIONS_KEY = "skipped/revisions"
"""The key whose changes use up revisions after a crash. It is deleted by the last of these changes."""
MAX_GROWTH_BYTES = 1024
"""How much a value may grow while the disk is full. Deleting an object first adds a timestamp and conditions to it."""


@dataclass(frozen=True, slots=True)
class DiskPolicy:
    is_heartbeat: Callable[[Change], bool]
    """Whether a crash may lose the change, because its writer repeats it within seconds."""
    has_room: Callable[[], bool]
    """Whether the disk has room for new data. It is called for each proposal."""


def build_revision_skip(timestamp: int) -> WriteCommand:
    """A command that uses up all revisions that lost entries may have had.

    It consists of ordinary changes, so that earlier releases can still read the log.
    """
    puts = [Change(SKIPPED_REVISIONS_KEY, (b"",))] * MAX_DEFERRED_CHANGES
    return WriteCommand(timestamp, [*puts, Change(SKIPPED_REVISIONS_KEY, None)])


def adds_data(proposal: Proposal, values: Mapping[str, Value]) -> bool:
    """Whether the proposal creates a key or makes one of ``values`` much larger."""
    if isinstance(proposal, Txn):
        changes = [*proposal.success, *proposal.failure]
    else:
        changes = proposal.changes if isinstance(proposal, Batch) else []
    return any(_grows_value(change, values.get(change.key)) for change in changes)


def _grows_value(change: Change, current: Value | None) -> bool:
    if change.parts is None:
        return False
    if current is None:
        return True
    old_sizes = dict(enumerate(map(len, current.parts)))
    growth = sum(len(part) - old_sizes.get(index, 0) for index, part in enumerate(change.parts) if part is not None)
    return growth > MAX_GROWTH_BYTES
