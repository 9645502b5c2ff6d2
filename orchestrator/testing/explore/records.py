"""What a run reports. Steps count from 1; step 0 is the start of the operator."""

from collections.abc import Iterable
from enum import IntEnum, StrEnum, auto

import msgspec

MAX_SHOWN_FIELDS = 3
Fields = dict[str, str]
"""The values of an object by their paths."""


class ObjectState(msgspec.Struct, frozen=True):
    """An object with masked ``fields``. The ``title`` is its kind and masked name, as in ``pod/web-* in shop``."""

    title: str
    fields: Fields
    unmasked: Fields = {}
    """The real values of the fields that masking has changed or dropped."""
    setup_change: str = ""
    """An object of the setup is recorded only once it is "changed" or "deleted"."""

    @property
    def has_owner(self) -> bool:
        return any(path.startswith("metadata.ownerReferences.") for path in self.fields)

    def get_real_value(self, path: str) -> str | None:
        return self.unmasked.get(path, self.fields.get(path))


class Write(msgspec.Struct, frozen=True):
    """A write of the operator. ``path`` is a pattern for its URL path, and ``effect`` that of a fault that hit it."""

    step: int
    verb: str
    path: str
    title: str
    fields: tuple[str, ...] = ()
    effect: str = ""

    @property
    def action(self) -> str:
        """A patch without changed fields is a server-side apply of a new object."""
        if self.verb.startswith("delete"):
            return "deletes"
        return "changes" if self.fields else "creates"

    def describe(self) -> str:
        shown = [*self.fields[:MAX_SHOWN_FIELDS], "..."] if len(self.fields) > MAX_SHOWN_FIELDS else self.fields
        return f"{self.verb} {self.title} ({', '.join(shown)})" if shown else f"{self.verb} {self.title}"


class Read(msgspec.Struct, frozen=True, order=True):
    """A get or a list of the operator. ``is_found``: the response has an object."""

    step: int
    verb: str
    title: str
    is_found: bool

    def describe(self) -> str:
        return f"{self.verb} {self.title}" if self.is_found else f"{self.verb} {self.title} (while absent)"


class Refusal(msgspec.Struct, frozen=True, order=True):
    """A write of the operator that the server has refused, although no fault has hit it."""

    verb: str
    resource: str
    message: str

    def describe(self) -> str:
        return f"the server refuses to {self.verb} {self.resource}: {self.message}"


class OptionalField(msgspec.Struct, frozen=True):
    """A field of the object at ``index`` in a step. ``is_declared``: the schema names the field."""

    step: int
    index: int
    path: tuple[str | int, ...]
    is_declared: bool


class Lifecycle(StrEnum):
    CREATED = "created"
    DELETED = "deleted"
    DELETED_BY_OPERATOR = "deleted by the operator"


class StepRecord(msgspec.Struct):
    """The objects after a step, whose titles may repeat, and what happened during the step."""

    objects: list[ObjectState] = []
    lifecycle: list[tuple[str, Lifecycle]] = []
    changed: set[str] = set()
    """The resources that had a change."""
    terminating: set[str] = set()
    """The resources of which an object waited for its deletion."""
    expiring: set[str] = set()
    """The titles of the Jobs with a TTL that had a change, and of their pods."""
    longest_pause: float = 0.0
    """The longest silence after which an object changed or the command ended, in seconds."""


class Rank(IntEnum):
    """The kinds of differences, beginning with the kind that explains most."""

    OPERATOR = auto()
    DESTROYED = auto()
    OBJECT = auto()
    FIELD = auto()
    COUNT = auto()
    BOOKKEEPING = auto()
    TIME = auto()


class Difference(msgspec.Struct, frozen=True):
    """What an oracle has found. A note may be intended, and does not fail the plan."""

    rank: Rank
    subject: str
    field: str
    text: str
    is_note: bool = False

    @property
    def key(self) -> tuple[str, str]:
        """Identifies the difference across runs."""
        return self.subject, self.field

    def as_note(self) -> Difference:
        return msgspec.structs.replace(self, is_note=True)


class Verdict(StrEnum):
    NOT_RUN = "not run"
    PASSED = "passed"
    FAILED = "failed"
    NOTED = "noted"
    NOT_TRIGGERED = "not triggered"
    INCONCLUSIVE = "inconclusive"
    SKIPPED = "skipped"


class Outcome(msgspec.Struct, frozen=True):
    """How a run has ended. ``FAILED`` and ``NOTED`` come with the ``differences`` of ``step``, the main one first."""

    verdict: Verdict
    reason: str = ""
    step: int = 0
    differences: list[Difference] = []


class RunResult(msgspec.Struct):
    steps: list[StepRecord] = []
    outcome: Outcome = Outcome(Verdict.INCONCLUSIVE, "the cluster failed")
    writes: list[Write] = []
    reads: list[Read] = []
    """Each read appears at most ``observation.MAX_EQUAL_READS`` times."""
    refusals: set[Refusal] = set()
    dispensable_permissions: set[str] = set()
    """The reads and Events that the operator's own install files do not allow. Many operators cope with that."""
    first_watches: set[str] = set()
    """The resources that the operator watches once it has started."""
    watches: set[str] = set()
    cached_lists: set[str] = set()
    """The resources that the operator has listed with ``resourceVersion=0``."""
    is_polling: bool = False
    """Whether the operator still made requests at the end of a step."""
    optional_fields: list[OptionalField] = []
    output: str = ""
    cpu_seconds: float = 0.0


def judge_differences(step: int, differences: Iterable[Difference]) -> Outcome:
    ordered = sorted(differences, key=_rank_difference)
    if not ordered:
        return Outcome(Verdict.PASSED)
    return Outcome(Verdict.NOTED if ordered[0].is_note else Verdict.FAILED, step=step, differences=ordered)


def _rank_difference(difference: Difference) -> tuple[bool, bool, Rank, tuple[str, str]]:
    """Pods come last, because they mostly differ as a consequence of their workload."""
    is_consequence = difference.subject.startswith("pod/") and difference.rank > Rank.DESTROYED
    return difference.is_note, is_consequence, difference.rank, difference.key
