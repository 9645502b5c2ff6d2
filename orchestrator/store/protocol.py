"""The messages of the store actor: a multi-version key-value store with the data model of etcd v3.

A key is a path such as ``core/pods/default/web-1``. The store treats it as ordered text and knows no Kubernetes kinds.
A value is a tuple of encoded parts; a put may pass ``None`` for a part to keep the previous one. Revisions count
committed changes: a ``Txn`` uses one, a ``Batch`` one for each change that succeeds. A reply is sent only after the
change is durable (written with fsync by a quorum).
"""

from collections.abc import Iterator, Sequence
from enum import IntEnum
from functools import cached_property
from itertools import islice
from typing import ClassVar

import msgspec

from actors import Ask, Ref, Shared, Tell

MAX_TXN_OPS = 128
"""The most operations in one atomic transaction (etcd's default limit)."""
MAX_BATCH_OPS = 4096
"""The most changes in one ``Batch``. Callers with more must split them."""

AFTER = (1 << 63) - 1
"""A revision that no key ever has.

As ``Change.expect`` it means: the revision that the previous change of the same key
in the same ``Batch`` makes.

Several changes of one key can thus be committed together, each made from the result of the one before. The store
predicts their revisions; if another change gets in between, it refuses the rest as conflicts. Stores that cannot
predict revisions, such as etcd, always refuse ``AFTER``.
"""

Parts = tuple[bytes, ...]


class Value(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The value of a key at one revision. ``version`` counts the puts since its creation (1: the creating put)."""

    key: str
    parts: Parts
    mod_revision: int
    create_revision: int
    version: int
    fields: dict[str, str] = {}
    """What watches and ranges can filter by, set by the writer (``{"spec.nodeName": "node-1"}``)."""
    lease: int = 0


def name_derived_field(part: int, path: str, key: str = "") -> str:
    """The name of a field that the store reads from a MessagePack part, so that writers need not set the field.

    ``path`` has dots, and leads to a string or to a map with the string ``key``. The store keeps an index for each
    path that a range has used, so the paths must be few. Their steps, and the names of stored fields, have no colon.
    """
    return f"{part}.{path}:{key}"


class Change(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One independent write of a ``Batch`` or one operation of a ``Txn``.

    ``parts=None`` deletes the key. A None inside ``parts`` keeps that part of the current value, which must exist.
    ``expect`` is the mod revision that the key must have (0: the key must not exist; None: no condition; ``AFTER``).
    ``fields=None`` keeps the current fields.
    """

    key: str
    parts: tuple[bytes | None, ...] | None
    expect: int | None = None
    fields: dict[str, str] | None = None
    lease: int = 0
    cause: bytes = b""
    """Why the write happened: MessagePack of ``[actor, key, parent revision]``, stored with the revision."""


class ChangeOutcome(IntEnum):
    DONE = 0
    CONFLICT = 1
    """``expect`` did not hold; ``revision`` is the key's mod revision (0: no such key)."""
    MISSING = 2
    """A delete of a missing key, or a put that keeps parts which do not exist."""
    NO_SPACE = 3
    """The size quota is used up: only deletes and compaction are accepted until there is room."""
    NO_LEASE = 4
    """The put names a lease that does not exist: it expired or was revoked."""


class ChangeResult(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """The outcome of one change. ``revision`` is its own, or if it was refused, the key's current mod revision."""

    outcome: ChangeOutcome
    revision: int
    previous: Value | None = None
    """After a successful delete: the last value."""


class BatchReply(msgspec.Struct, frozen=True, array_like=True):
    revision: int
    results: list[ChangeResult]


class Batch(Ask[BatchReply], wire_name="orchestrator.store.protocol.Batch"):
    """Many independent changes in one proposal, applied in order. A refused one does not affect the others."""

    changes: list[Change]
    request_id: str = ""
    """A proposal that is retried with the same id is applied once. Empty: not retried."""


class CompareTarget(IntEnum):
    MOD_REVISION = 0
    CREATE_REVISION = 1
    VERSION = 2
    VALUE = 3
    LEASE = 4
    REVISION = 5
    """The store's current revision; ``key`` is ignored. Not every backend supports it."""


class CompareRelation(IntEnum):
    EQUAL = 0
    GREATER = 1
    LESS = 2
    NOT_EQUAL = 3


class Compare(msgspec.Struct, frozen=True, array_like=True):
    """A condition: ``target`` of ``key`` has the ``relation`` to ``operand``.

    A missing key counts as 0, or as b"" for VALUE. VALUE means the joined parts.
    """

    key: str
    target: CompareTarget
    relation: CompareRelation
    operand: int | bytes


class TxnReply(msgspec.Struct, frozen=True, array_like=True):
    succeeded: bool
    revision: int
    results: list[ChangeResult]


class Txn(Ask[TxnReply], wire_name="orchestrator.store.protocol.Txn"):
    """Applies ``success`` if every compare holds, else ``failure``: atomically and at one revision."""

    compares: list[Compare]
    success: list[Change]
    failure: list[Change] = []  # noqa: RUF012
    request_id: str = ""


class RangeReply(msgspec.Struct, frozen=True, array_like=True):
    revision: int
    """The revision that was read: the requested or the current one."""
    values: list[Value]
    more: bool = False
    count: int = 0
    """All keys in the range at that revision, regardless of ``limit``; filtered ones do not count."""
    stamp: tuple[int, int] | None = None
    """The result of ``fingerprint_values`` for the range, if the request set ``Range.stamp_only``."""
    epoch: int = 0
    """Changes at random whenever the store may have got another history, in which revisions repeat."""

    def compute_stamp(self) -> tuple[int, int]:
        """The fingerprint of the range, shifted by the epoch so that it matches no fingerprint of another history."""
        count, revision = self.stamp or fingerprint_values(self.values)
        return count, revision + self.epoch


def fingerprint_values(values: Sequence[Value]) -> tuple[int, int]:
    """A fingerprint of a range: the number of its values and their highest mod revision.

    Within an epoch, equal stamps mean equal values: a put raises the revision, and deletes alone lower the number.
    """
    return len(values), max([value.mod_revision for value in values], default=0)


class Refusal(IntEnum):
    COMPACTED = 1
    """The requested revision is no longer kept: read again from the current one."""
    FUTURE = 2
    """The requested revision does not exist yet."""
    SLOW = 3
    """Too many events waited for the watcher."""
    STOPPED = 4
    """The store stops or the connection to it ended: watch again from the last revision received."""


class Range(Ask[RangeReply], wire_name="orchestrator.store.protocol.Range"):
    """Reads keys with ``prefix`` after ``after``, at most ``limit`` (0: all), at ``revision`` (0: current).

    Linearizable at revision 0. Raises ``Refused`` with code "compacted" or "future". While the store builds the index
    of a derived field, the reply has ``more`` and no values: repeat the request.
    """

    prefix: str
    after: str = ""
    limit: int = 0
    revision: int = 0
    fields: dict[str, str] = {}  # noqa: RUF012
    count_only: bool = False
    before: str = ""
    """Only keys that sort before this one; empty: to the end of the prefix."""
    stamp_only: bool = False
    """Whether to reply with only a fingerprint of the values (``fingerprint_values``) instead of the values."""
    counted: bool = True
    """If False, ``RangeReply.count`` may be 0. At an old revision, that saves a pass over all later changes."""
    max_bytes: int = 0
    """The page also ends, with ``RangeReply.more``, once its values have this size (``take_page``); 0: never."""
    first_part_only: bool = False
    """Whether the store may leave the other parts of each value empty. They still count towards ``max_bytes``."""


VALUE_OVERHEAD_BYTES = 512
"""What a value counts towards ``Range.max_bytes`` besides its parts, so that a page of tiny values is also bounded."""


def take_page(values: Iterator[Value], query: Range) -> tuple[list[Value], bool]:
    """The first values, up to the query's ``limit`` and ``max_bytes``, and whether further values exist."""
    candidates = islice(values, query.limit or None)
    if not query.max_bytes:
        return list(candidates), next(values, None) is not None
    page, size = [], 0
    for value in candidates:
        page.append(value)
        size += sum(map(len, value.parts), VALUE_OVERHEAD_BYTES)
        if size >= query.max_bytes:
            break
    return page, next(values, None) is not None


class GetReply(msgspec.Struct, frozen=True, array_like=True):
    revision: int
    values: list[Value | None]


class Get(Ask[GetReply], wire_name="orchestrator.store.protocol.Get"):
    """Reads the values of these keys, in order; None for a missing key."""

    keys: list[str]
    revision: int = 0


class WatchReply(msgspec.Struct, frozen=True, array_like=True):
    watch: int
    revision: int
    """The store's revision when the watch began."""
    empty_prefixes: tuple[str, ...] = ()
    """The prefixes of ``Watch.first_of`` that had no key at that revision."""


DEFAULT_WATCH_CREDIT = 64


class Watch(Ask[WatchReply], wire_name="orchestrator.store.protocol.Watch"):
    """Subscribes to every change after ``revision`` to keys with ``prefix`` (or to exactly ``key``).

    Changes arrive in order, without gap or duplicate. ``revision`` 0: from now on; -1: from the very first change on.
    With ``fields`` only matching values are sent: a value that stops matching arrives as a delete, one that starts to
    match as a put with ``created`` true. The subscriber gets ``Changes`` frames, then at most one ``WatchEnded``. Its
    watch ends when it dies. Raises ``Refused`` with code "compacted" or "future".
    """

    subscriber: Ref[WatchFrame]
    prefix: str = ""
    key: str = ""
    revision: int = 0
    fields: dict[str, str] = {}  # noqa: RUF012
    previous: bool = False
    """Add the previous value to each event."""
    progress: bool = False
    """Send an empty ``Changes`` about every 30 s without events, so that the watcher's revision advances."""
    credit: int = DEFAULT_WATCH_CREDIT
    """The number of frames that may be sent until the subscriber allows more with ``WatchCredit``."""
    tag: str = ""
    """A label that the subscriber chooses. Every frame of this watch carries it."""
    repeats: bool = True
    """Send a progress frame (an empty ``Changes``) even if the revision has not changed since the previous frame."""
    first_of: tuple[str, ...] = ()
    """Instead of changes, send one event for each of these prefixes that is empty now, when it gets its first key.

    The event's key is the prefix, and it has no parts. It is sent before the other watchers get that commit.
    """
    prefixes: tuple[str, ...] = ()
    """Follow all of these prefixes, without filters, in one ordered stream. The store stamps the watch's ``slot``."""
    slot: int = 0
    """The index of the watch in the store's ``WatchStamps``. The watch takes the slot from an earlier watch."""


class Event(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One change as a watcher sees it. A delete has the last value, with the mod revision of the delete."""

    deleted: bool
    created: bool
    value: Value
    previous: Value | None = None


_encode_events = msgspec.msgpack.Encoder().encode
_decode_events = msgspec.msgpack.Decoder(list[Event]).decode


class Changes(Shared, dict=True, wire_name="orchestrator.store.protocol.Changes"):
    """A frame of a watch. Its events are encoded once for all receivers, and decoded by those that read them."""

    watch: int
    tag: str
    revision: int
    """All changes up to this revision have been sent."""
    encoded: memoryview
    """MessagePack of the events."""

    _outlives_receiver: ClassVar[bool] = True
    """The store learns late that a watcher has stopped, so the log has no such dead letter."""

    @property
    def has_events(self) -> bool:
        """Unlike ``events``, this property does not decode and keep a copy of the events."""
        return len(self.encoded) > 1  # An empty list takes one byte.

    @cached_property
    def events(self) -> list[Event]:
        return _decode_events(self.encoded)

    @classmethod
    def of(cls, watch: int, tag: str, revision: int, events: list[Event]) -> Changes:
        return cls(watch, tag, revision, encode_events(events))


def encode_events(events: list[Event]) -> memoryview:
    """The events in the form of ``Changes.encoded``."""
    return memoryview(_encode_events(events))


class WatchEnded(Tell, wire_name="orchestrator.store.protocol.WatchEnded"):
    watch: int
    tag: str
    reason: Refusal
    message: str


class WatchCredit(Tell, wire_name="orchestrator.store.protocol.WatchCredit"):
    """Allows ``frames`` more frames. 0 requests a progress frame: an empty ``Changes``, if no events wait."""

    watch: int
    frames: int


class Unwatch(Tell, wire_name="orchestrator.store.protocol.Unwatch"):
    watch: int


class CompactReply(msgspec.Struct, frozen=True, array_like=True):
    revision: int


class Compact(Ask[CompactReply], wire_name="orchestrator.store.protocol.Compact"):
    """Forgets revisions before ``revision``; values at it stay readable. Refused: "compacted", "future"."""

    revision: int


class SkipRevisions(Ask[None], wire_name="orchestrator.store.protocol.SkipRevisions"):
    """Continues after ``revision`` with ``change``, and compacts all earlier revisions. Only the Raft store accepts it.

    Nothing happens unless the key has the revision that ``change`` expects. Open watches are not told, and members of
    releases without this request cannot apply it.
    """

    revision: int
    change: Change


class LeaseReply(msgspec.Struct, frozen=True, array_like=True):
    lease: int
    ttl_seconds: float


class LeaseGrant(Ask[LeaseReply], wire_name="orchestrator.store.protocol.LeaseGrant"):
    """Creates a lease. Its keys are deleted if it is not renewed within ``ttl_seconds``.

    ``lease``: the requested number (0: the store chooses). Refused with code "lease exists" if it is taken.
    """

    ttl_seconds: float
    lease: int = 0


class LeaseKeepAlive(Ask[LeaseReply], wire_name="orchestrator.store.protocol.LeaseKeepAlive"):
    """Renews a lease. Refused with code "lease" if it does not exist (expired or revoked)."""

    lease: int


class LeaseRevoke(Ask[None], wire_name="orchestrator.store.protocol.LeaseRevoke"):
    lease: int


class LeaseStatusReply(msgspec.Struct, frozen=True, array_like=True):
    lease: int
    ttl_seconds: float
    left_seconds: float
    keys: list[str]


class LeaseStatus(Ask[LeaseStatusReply], wire_name="orchestrator.store.protocol.LeaseStatus"):
    """Reads a lease's duration, remaining time and keys. Refused with code "lease" if the lease does not exist."""

    lease: int


class LeaseList(Ask[list[int]], wire_name="orchestrator.store.protocol.LeaseList"):
    """The active leases, in the order they were granted."""


class SetQuota(Ask[None], wire_name="orchestrator.store.protocol.SetQuota"):
    """Sets the maximum size of keys and their history in bytes (0: no limit).

    At the limit puts fail with ``ChangeOutcome.NO_SPACE``. Deletes are accepted, and make room at once.
    """

    quota_bytes: int


class MemberReply(msgspec.Struct, frozen=True, array_like=True):
    """One member of the group. If ``voter`` is False, it is a learner: it receives the log but does not vote."""

    member: int
    address: str
    voter: bool
    leader: bool
    protocol: int = 0
    """The version of the replication protocol that this member speaks (0: unknown, ask the leader)."""


class MemberList(Ask[list[MemberReply]], wire_name="orchestrator.store.protocol.MemberList"):
    """The members, according to the log of the member that is asked."""


class RemovedMemberList(Ask[list[int]], wire_name="orchestrator.store.protocol.RemovedMemberList"):
    """The members whose removal is committed, as far as the member that is asked knows."""


class MemberAdd(Ask[None], wire_name="orchestrator.store.protocol.MemberAdd"):
    """Adds a learner. The reply to any change of the members is sent when it is committed.

    Refused: "not leader" if the leader cannot be asked, "unsafe" if the change is not possible now.
    """

    member: int
    address: str


class MemberPromote(Ask[None], wire_name="orchestrator.store.protocol.MemberPromote"):
    """Makes a learner that has caught up a voter. Refused like ``MemberAdd``."""

    member: int


class MemberRemove(Ask[None], wire_name="orchestrator.store.protocol.MemberRemove"):
    """Removes a member. Refused like ``MemberAdd``. The leader may remove itself and then steps down."""

    member: int


class MoveLeader(Ask[None], wire_name="orchestrator.store.protocol.MoveLeader"):
    """Transfers the leadership to another voter. The reply is sent when it leads.

    Refused with "not leader", or with "unsafe" if ``member`` is not a voter.
    """

    member: int


class SnapshotReply(msgspec.Struct, frozen=True, array_like=True):
    revision: int
    bytes: int


class SaveSnapshot(Ask[SnapshotReply], wire_name="orchestrator.store.protocol.SaveSnapshot"):
    """Writes the current state to a new file at ``path`` while serving. Refused: "snapshot"."""

    path: str


class CauseStep(msgspec.Struct, frozen=True, array_like=True):
    """One write in a chain of causes: ``actor`` wrote ``key`` at ``revision``. ``parent`` 0: the chain began here."""

    revision: int
    key: str
    actor: str
    parent: int
    deleted: bool = False


class GetCauses(Ask[list[CauseStep]], wire_name="orchestrator.store.protocol.Causes"):
    """The write at ``revision``, its cause and so on, back to the first write or the end of the history."""

    revision: int


class GetRecentValues(Ask[list[tuple[int, Parts]]], wire_name="orchestrator.store.protocol.Changed"):
    """The newest ``limit`` values of ``key`` in the history, oldest first."""

    key: str
    limit: int = 10


class CommittedChange(msgspec.Struct, frozen=True, array_like=True, gc=False):
    """One committed change. ``at``: Unix milliseconds; ``cause`` as in ``Change``; ``value`` as in ``Event``."""

    revision: int
    at: int
    deleted: bool
    cause: bytes
    value: Value


class GetKeyChanges(Ask[list[CommittedChange]], wire_name="orchestrator.store.protocol.Versions"):
    """The last ``limit`` changes of ``key`` before the revision ``before`` (0: all), the newest first.

    The last one may lack time and cause: it is older than the kept history, but was still the current value.
    The reply ends with the change at which the values reach ``max_bytes`` (0: no limit).
    """

    key: str
    before: int = 0
    limit: int = 100
    max_bytes: int = 0


class GetChangesUntil(Ask[list[CommittedChange]], wire_name="orchestrator.store.protocol.Until"):
    """Reads the last changes of all keys up to ``revision``, newest first: a few hundred at most, if still kept.

    Only changes after the revision ``after`` are included. A transaction is never split.
    """

    revision: int
    after: int = 0


class ChangesSinceReply(msgspec.Struct, frozen=True, array_like=True):
    revision: int
    """The store's current revision."""
    through: int
    """All changes up to this revision are included."""
    encoded: bytes
    """MessagePack of the list of ``CommittedChange``."""


class ChangesAvailable(Tell, wire_name="orchestrator.store.protocol.ChangesAvailable"):
    """A ``GetChangesSince`` that had no changes would have some now."""


class GetChangesSince(Ask[ChangesSinceReply], wire_name="orchestrator.store.protocol.Since"):
    """The first changes after ``revision``, some hundred at most. Raises ``Refused`` as ``Watch`` does.

    The reply has no changes while fewer than ``least`` revisions follow ``revision``, unless they are large.
    """

    revision: int
    least: int = 0
    notify: Ref[ChangesAvailable] | None = None
    """Is told once when there are enough changes. The store remembers only the last such request, until it stops."""


class StatusReply(msgspec.Struct, frozen=True, array_like=True):
    revision: int
    compacted: int
    keys: int
    log_entries: int
    log_bytes: int
    raft_term: int
    raft_index: int
    leader: str
    member: str
    watches: int
    commits: int
    """Durable appends since the start; ``changes`` divided by this is the average size of a group commit."""
    changes: int
    used_bytes: int = 0
    """The size of keys and history, as the quota counts it."""
    quota_bytes: int = 0
    full: bool = False
    """Whether the size quota is used up (etcd's NOSPACE alarm)."""
    stalled: bool = False
    """Whether the log waits for disk space. The store then accepts no writes, and takes no part in its group."""


class StoreStatus(Ask[StatusReply], wire_name="orchestrator.store.protocol.StoreStatus"):
    pass


WatchFrame = Changes | WatchEnded
"""The messages that the subscriber of a watch receives."""
WatchControl = WatchCredit | Unwatch
"""The messages with which a subscriber continues or ends its watch."""
HistoryRead = Get | Range | GetKeyChanges | GetChangesUntil
"""The reads that the recorder of the history answers as well as the store."""
LeaseOperation = LeaseGrant | LeaseKeepAlive | LeaseRevoke | LeaseStatus | LeaseList
MaintenanceRequest = Compact | SetQuota | SaveSnapshot | StoreStatus
StoreRequest = (
    Batch
    | Txn
    | HistoryRead
    | GetChangesSince
    | GetCauses
    | GetRecentValues
    | Watch
    | WatchControl
    | LeaseOperation
    | MaintenanceRequest
)
"""The requests that every store accepts."""
MembershipRequest = MemberList | RemovedMemberList | MemberAdd | MemberPromote | MemberRemove | MoveLeader
"""The requests that only the Raft store accepts. An external etcd manages its members itself."""
