"""Loads a whole snapshot at once."""

from collections.abc import Iterable

from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.snapshot import SnapshotLoader


def load_snapshot(chunks: Iterable[bytes]) -> StateMachine:
    """Builds a state machine from the chunks of a snapshot. Raises ``UnreadableSnapshot``."""
    loader = SnapshotLoader()
    for chunk in chunks:
        loader.add_chunk(chunk)
    return loader.finish()
