"""What a run is told to do, and what it reports. Steps count from 1; step 0 is the start of the operator."""

from __future__ import annotations

from enum import StrEnum

import msgspec

Fields = dict[str, str]
"""The masked values of an object by their paths."""


class Perturbation(StrEnum):
    NONE = "none"
    CRASH = "crash"
    LOST = "lost"
    REJECTED = "rejected"
    SLOW_WATCH = "slow"
    MISSED_STEP = "missed"
    OLD_LIST = "old"
    UPGRADE = "upgrade"


class Write(msgspec.Struct, frozen=True):
    """A write of the operator. ``path`` is a pattern for its URL path, and ``effect`` that of a fault that hit it."""

    step: int
    verb: str
    path: str
    title: str
    fields: tuple[str, ...] = ()
    effect: str = ""

    def describe(self) -> str:
        shown = ", ".join(self.fields[:3]) + ", ..." * (len(self.fields) > 3)
        return f"{self.verb} {self.title}" + f" ({shown})" * bool(shown)


class Plan(msgspec.Struct, frozen=True):
    """One fault in ``step``: at the ``nth`` write like ``write``, or for ``resource``, as in ``jobs.batch``.

    An old list shows the end of ``old_step``, or with ``terminating`` the moment in it when a deletion began.
    An operator that is stopped in ``step`` starts again after ``last_step``.
    """

    id: str
    perturbation: Perturbation
    description: str
    step: int = 0
    write: Write | None = None
    nth: int = 1
    resource: str = ""
    old_step: int = 0
    terminating: bool = False
    last_step: int = 0


NO_FAULT = Plan("no-fault", Perturbation.NONE, "there is no fault")


class Difference(msgspec.Struct, frozen=True, order=True):
    """One violation. ``subject`` and ``field`` identify it across runs. The lowest ``rank`` explains most."""

    rank: int
    subject: str
    field: str
    text: str


class StepRecord(msgspec.Struct):
    """The objects after a step by their titles, which may repeat, and what happened during it."""

    objects: list[tuple[str, Fields]] = []
    lifecycle: list[tuple[str, str]] = []
    """Pairs of a title and "created", "deleted" or "deleted by the operator"."""
    changed: set[str] = set()
    """The resources that had a change."""
    terminating: set[str] = set()
    """The resources of which an object waited for its deletion."""


class RunResult(msgspec.Struct):
    steps: list[StepRecord] = []
    writes: list[Write] = []
    first_watches: set[str] = set()
    """The resources that the operator watches once it has started."""
    watches: set[str] = set()
    cached_lists: set[str] = set()
    """The resources that the operator has listed with ``resourceVersion=0``."""
    differences: list[Difference] = []
    """What was wrong in the last of ``steps``."""
    problem: str = ""
    """Why the run has no verdict."""
    is_skipped: bool = False
    is_triggered: bool = False
    longest_silence: float = 0.0
    output: str = ""
    cpu_seconds: float = 0.0
