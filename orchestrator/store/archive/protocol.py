"""The messages of the recorder.

It also answers the store's ``Get``, ``Range``, ``GetKeyChanges`` and ``GetChangesUntil``, for every recorded revision.
"""

import msgspec

from actors import Ask
from orchestrator.store.protocol import HistoryRead

NOT_KEPT = "not kept"
"""The code of ``Refused`` for a revision or time that is not recorded. The message says what is recorded."""
UNUSABLE = "unusable"
"""The code of ``Refused`` if the files cannot be read. The message says why."""


class HistoryPoint(msgspec.Struct, frozen=True, array_like=True):
    """The state at ``revision``, at the time ``at`` in Unix milliseconds."""

    revision: int
    at: int


class FindHistoryPoint(Ask[HistoryPoint], wire_name="orchestrator.store.archive.protocol.FindMoment"):
    """Finds the last revision up to the time ``at`` (Unix milliseconds), or the time of ``revision`` if it is not 0."""

    revision: int = 0
    at: int = 0


class HistoryGap(msgspec.Struct, frozen=True, array_like=True):
    """The changes after the revision ``after``, up to ``until``, are not recorded. The states at both revisions are.

    ``began`` and ``ended`` are the times of these states, in Unix milliseconds.
    """

    after: int
    until: int
    began: int
    ended: int


class ListGaps(Ask[list[HistoryGap]], wire_name="orchestrator.store.archive.protocol.ListGaps"):
    """Lists the gaps of the history, oldest first. With ``key``, it omits those that the key outlasted unchanged."""

    key: str = ""


RecorderRequest = HistoryRead | FindHistoryPoint | ListGaps
"""The requests that the recorder of the history accepts."""
