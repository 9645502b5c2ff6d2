"""``Write``, the state of a write from its request to its commit; ``WriteAction`` and ``WritePlan`` describe a kind of
write."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from enum import StrEnum
from typing import Any, Protocol

import msgspec

from actors import Trace
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.reason import EXPLAINING_MANAGER, Reason, add_reasons_to_status
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apiserver.admission.matching.reinvocation import ReinvocationState
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.call import Call, error_response
from orchestrator.apiserver.versions import VersionConversion
from orchestrator.apiserver.writes.cache_keys import CacheKey, TemplateSpec
from orchestrator.apiserver.writes.msgpack_template import PathStep
from orchestrator.client.protocol import Response
from orchestrator.store.protocol import AFTER, Change, Value

_AFTER_BYTES = str(AFTER).encode()


class Operation(StrEnum):
    """The operation of a request, as AdmissionReviews name it."""

    CREATE = "CREATE"
    UPDATE = "UPDATE"
    DELETE = "DELETE"
    CONNECT = "CONNECT"


Decisions = dict[tuple[str, tuple[str, ...], RequestAttributes], str | None]
"""Results of ``Authorizer.allows``, by user, groups and permission."""

VerbFunction = Callable[[Call, Object | None, ResourceCatalog], Object]
"""From the request and the current object (None: there is none) to the object that the caller asks for. Pure: neither
argument is changed. Raises ``StatusError``."""


class WriteAction(msgspec.Struct, frozen=True, gc=False):
    """One row of ``actions``: how a verb, or a subresource, changes the stored object."""

    operation: Operation
    verb: VerbFunction | None = None
    """Builds the requested object; None if the request has no object, as for a delete."""
    apply_to_stored: Callable[[Write, ResourceCatalog], None] | None = None
    """Applies the admitted object to the stored object, if the two are of different kinds (a Binding, a Scale)."""
    creates: bool = False
    """Whether the request is a POST of a new object, which is refused if the object exists."""
    prepares: bool = True
    """Whether the object is prepared and validated by the rules of its kind."""
    encodes: bool = True
    """Whether the object has to be encoded; False if ``apply_to_stored`` has made the change, or if nothing is
    stored."""
    build_response: Callable[[Write, EncodedObject], Response | None] | None = None
    """Makes the response from the committed object. None, or a result of None: the response is the object itself."""
    decodes_partially: bool = False
    """``apply_to_stored`` needs only what ``stored_objects.decode_partially`` decodes of the current object."""


class WritePlan(msgspec.Struct, frozen=True, eq=False):
    """The stages that apply to one verb of one resource."""

    resource: Resource
    stored_resource: Resource
    """The resource in the version in which its objects are stored."""
    conversion: VersionConversion | None
    """Converts between the requested and the stored version; None if they are the same, or if a webhook converts."""
    validated_resource: Resource
    """The resource whose rules validate the object: a custom kind's in the requested version, else the stored one."""
    has_plugins: bool
    """Whether any admission plugin handles these writes."""
    steps: tuple[tuple[WaitCondition | None, StageFunction], ...]
    """The stages before quota and commit, in order: each stage's wait condition (None: never waits) and function."""
    template_spec: TemplateSpec | None
    """The fields in which equal writes differ (``template_cache.TEMPLATE_SPECS``); None if results are not reused."""
    request_paths: tuple[PathStep, ...]
    """The paths in ``template_spec.request_paths``, compiled for ``extract_placeholders``."""
    current_paths: tuple[PathStep, ...]
    """The paths in ``template_spec.current_paths``, compiled for ``extract_placeholders``."""
    auditors: tuple[Auditor, ...]
    mirrored: bool
    """Whether the server keeps decoded copies of the kind (``ObjectMirror``)."""
    can_chain: bool
    """Whether a write may be made from the result of another one that is committed with it."""
    caches_no_ops: bool
    """Whether an update that changes nothing may be remembered (``no_op_cache``)."""
    serial: int
    """The number of this plan. A changed definition, webhook or policy leads to plans with new numbers."""


class ResponseCollector(Protocol):
    """The part of ``ReplyBuilder`` that a write uses, which does not depend on the type of the reply."""

    responses: list[Response]
    trace: Trace | None

    def release_slot(self) -> None: ...

    def put(self, position: int, response: Response) -> None: ...


class Write(msgspec.Struct, gc=False, eq=False):
    """One write. Its stages (``stages``) fill the fields, about in the order in which they stand here.

    Not tracked by the garbage collector: nothing that it refers to may refer to it.
    """

    call: Call
    action: WriteAction
    plan: WritePlan
    """The stages that apply to this write."""
    key: str
    """Its key in the store; it ends with a slash while the name is yet to be generated."""
    queue_key: str = ""
    """The key that the write holds in the queue: the value of ``key`` when the write entered it."""
    collector: ResponseCollector | None = None
    """The ``ReplyBuilder`` that its response goes to, at ``position``. None until the write enters the queue."""
    position: int = 0
    actor: str = ""
    """The path of the actor that asks, where the trace of the message does not name it."""
    single: bool = False
    """Whether the write was requested alone, not in a batch."""
    is_heavy: bool = False
    """Whether the stages are too long for the event loop, so that they run in a thread. It stays set at a restart."""
    attempts: int = 0
    stage: int = 0
    """The next stage: a position in ``plan``."""
    current: Value | None = None
    """The stored object that the write is made from. Its ``mod_revision`` must hold at the commit."""
    fresh: bool = False
    """Whether ``current`` was read from the store for this attempt, not taken from the last known values."""
    predecessor: Write | None = None
    """The earlier write whose result is ``current``. Both are committed together."""
    old: Object | None = None
    """``current`` decoded, in the version that the request names. Never changed."""
    new: Object | None = None
    """The object that admission sees; after the conversion to the stored version, the object as it is stored."""
    reinvokes: bool = False
    """Whether a mutating webhook or policy changed ``new``, so that the mutating plugins run a second time."""
    invoked_webhooks: ReinvocationState | None = None
    """The mutating webhooks that were called."""
    invoked_policies: ReinvocationState | None = None
    """The mutating policies that were run."""
    annotations: dict[str, str] | None = None
    """What admission adds to the audit record of the request."""
    reasons: list[tuple[Reason, str]] | None = None
    """The arguments of the calls of ``record_reason``."""
    hidden_owners: tuple[str, ...] = ()
    """The kinds, such as ``limitrange/``, whose objects the caller may not read. No reason names such an object."""
    decisions: Decisions | None = None
    """The decisions that were fetched for ``authorization.write_checks``. They stay at a restart."""
    fetch_decision: Callable[[], Awaitable[None]] | None = None
    """Fetches the decision for which the next stage waits."""
    name_generated: bool = False
    """Whether the server generated the name."""
    discarded_names: int = 0
    """The number of generated names that were discarded when the write restarted."""
    release_allocations: Callable[[], None] | None = None
    """Gives back the addresses and ports that were reserved for the object."""
    allocation_epoch: int = 0
    """The value of the counter ``AllocationGuard.epoch`` when the Service's addresses and ports were reserved. If the
    counter has changed by the commit, the write starts again."""
    result: EncodedObject | None = None
    """The object as it is stored."""
    converted_result: EncodedObject | None = None
    """The object in the requested version, if a webhook converts it. None: the response is made from ``result``."""
    converted_objects: dict[tuple[int, str], tuple[Object, Object]] | None = None
    """Objects converted to another API version for admission webhooks, each paired with its unconverted source. The key
    is the ``id()`` of the source and the target apiVersion."""
    change: Change | None = None
    """What is committed; None: nothing changes."""
    marked_for_deletion: EncodedObject | None = None
    """For a pod that is removed immediately: the pod with a deletionTimestamp, which is committed first so that
    watchers see it. The write then starts again to remove the pod."""
    cache_key: CacheKey | None = None
    """The write's key and per-object strings for the ``WriteTemplateCache``; None if the cache does not apply."""
    settings_generation: int | None = None
    """``ObjectMirror.settings_generation`` before the stages ran; None if the ``NoOpCache`` has nothing to record."""
    extended_usage: dict[str, Quantity] | None = None
    """What a new ResourceClaim is charged in the quotas for extended resources."""

    @property
    def resource(self) -> Resource:
        return self.call.resource

    @property
    def name(self) -> str:
        """The object's name for messages; its ``generateName`` while it has no other."""
        name = self.call.name or self.key.rpartition("/")[2]
        if name or not self.new:
            return name
        return self.new["metadata"].get("generateName") or ""

    def forbidden(self, reason: str, *decided_by: Reason) -> errors.StatusError:
        """Build the error that an admission plugin raises to refuse this write."""
        for decision in decided_by:
            self.record_reason(decision)
        return self.call.forbidden(reason, self.name)

    @property
    def wants_reasons(self) -> bool:
        """Whether this is a dry run of ``podium why``, whose refusal names the deciding objects and fields."""
        return self.call.options.dry_run and self.call.options.field_manager == EXPLAINING_MANAGER

    def record_reason(self, reason: Reason, keyword: str = "") -> None:
        """Add ``reason`` to the refusal of a dry run of ``podium why``, if the refusal's message has ``keyword``."""
        if self.wants_reasons and not reason.owner.startswith(self.hidden_owners):
            self.reasons = [*(self.reasons or ()), (reason, keyword)]

    def annotate(self, key: str, value: str) -> None:
        """Add to the audit record of the request. The first value of a key stays."""
        if self.annotations is None:
            self.annotations = {}
        self.annotations.setdefault(key, value)

    @property
    def is_pending(self) -> bool:
        assert self.collector is not None
        return self.collector.responses[self.position] is None

    @property
    def is_complete_no_op(self) -> bool:
        """Whether the write has passed all stages and changes nothing."""
        return self.stage == len(self.plan.steps) and self.change is None and self.result is not None

    @property
    def is_result_reliable(self) -> bool:
        """Whether the result can be trusted although ``current`` may be stale. The store checks the revision of each
        change. A dry run, or a write that changes nothing, never reaches the store, so it needs a fresh read."""
        return self.fresh or self.current is None or (self.change is not None and not self.call.options.dry_run)

    def set_fresh_value(self, value: Value | None) -> None:
        """Make the freshly read ``value`` current. Restarts the write if its stages have run on another revision."""
        previous_revision = 0 if self.current is None else self.current.mod_revision
        if self.stage and previous_revision != (0 if value is None else value.mod_revision):
            self.restart()
        self.current, self.fresh = value, True

    def chain_after(self, predecessor: Write) -> None:
        """Base this write on the uncommitted result of ``predecessor``, if that write updates the object."""
        current, change, result = predecessor.current, predecessor.change, predecessor.result
        if current is None or change is None or change.parts is None or result is None:
            return
        if _AFTER_BYTES in self.call.request.body:
            return  # the client may have sent the sentinel ``AFTER`` as its revision, which must be refused
        fields = current.fields if change.fields is None else change.fields
        self.current = Value(
            current.key, result.parts(), AFTER, current.create_revision, current.version + 1, fields, change.lease
        )
        self.fresh, self.predecessor = False, predecessor

    def restart(self) -> None:
        """Begin again with the first stage."""
        self.release_reservations()
        if self.name_generated:
            self.discarded_names += 1
            self.key = self.key[: self.key.rindex("/") + 1]
        self.stage, self.name_generated, self.fresh, self.reinvokes = 0, False, False, False
        self.invoked_webhooks = self.invoked_policies = self.annotations = self.reasons = None
        self.current = self.predecessor = self.old = self.new = self.result = self.change = None
        self.cache_key = self.converted_result = self.converted_objects = self.fetch_decision = None
        self.call.warnings.clear()

    def release_reservations(self) -> None:
        """Release the addresses and ports that were reserved for the object. The second call does nothing."""
        release, self.release_allocations = self.release_allocations, None
        if release is not None:
            release()

    def respond(self, response: Response) -> None:
        if self.release_allocations is not None:
            self.release_reservations()
        for auditor in self.plan.auditors:
            auditor(self, response)
        assert self.collector is not None
        self.collector.put(self.position, response)

    def reject(self, error: errors.StatusError) -> None:
        # A frame that refers to its own error would keep the whole batch alive until a garbage collection.
        error.__traceback__ = None
        if self.reasons:
            reasons = [reason for reason, keyword in self.reasons if keyword in error.message]
            error = errors.from_status(add_reasons_to_status(error.status, reasons))
        self.respond(error_response(error, self.call.warnings))


Admit = Callable[[Call, WriteAction], Awaitable[Object]]
"""Runs admission for a request that stores nothing: ``WritePipeline.admit_without_storing``."""
Submit = Callable[[Call, WriteAction], Awaitable[Response]]
"""Performs an additional write while a request is served: ``RequestDispatcher.submit``."""


StageFunction = Callable[[Write], Awaitable[None] | None]
"""Runs one stage for a write. A stage with a ``WaitCondition`` is a coroutine function."""
WaitCondition = Callable[[Write], bool]
"""Says whether a write has to wait at a stage, for example for a webhook. If not, the stage is skipped."""
Auditor = Callable[[Write, Response], None]
"""Called with each write when it is answered, refused ones included."""


class ReplyBuilder[T]:
    """Collects the responses to the requests of one message. When the last response arrives, ``done`` gets what
    ``build_result`` returns."""

    __slots__ = ("_build_result", "_release_slot", "_remaining", "done", "records", "responses", "trace")

    def __init__(
        self,
        count: int,
        build_result: Callable[[list[Response]], T],
        trace: Trace | None,
        release_slot: Callable[[], None] | None = None,
    ) -> None:
        """Expect ``count`` responses. ``release_slot`` releases the concurrency slot of the message."""
        self._release_slot = release_slot
        self.records: Sequence[Any] | None = None
        """The audit records of the requests; None without an audit log."""
        self._remaining = count
        self._build_result = build_result
        self.responses: list[Response] = [None] * count  # type: ignore[list-item]  # filled before anybody reads it
        self.trace = trace
        """The trace of the message, which is recorded as the cause of each change."""
        self.done: asyncio.Future[T] = asyncio.get_running_loop().create_future()

    def release_slot(self) -> None:
        """Release the message's concurrency slot if it has only one request, which now waits for an external
        service."""
        if self._release_slot is not None and len(self.responses) == 1:
            self._release_slot()

    def put(self, position: int, response: Response) -> None:
        self.responses[position] = response
        self._remaining -= 1
        if not self._remaining:
            result = self._build_result(self.responses)
            if not self.done.done():  # the caller may have given up
                self.done.set_result(result)


def diff_parts(new: EncodedObject, old: Value) -> tuple[bytes | None, ...]:
    """The encoded parts of ``new`` (metadata, status and the rest), with None for each that equals the stored part."""
    metadata, status, rest = old.parts
    return (
        None if new.metadata == metadata else new.metadata,
        None if new.status == status else new.status,
        None if new.rest == rest else new.rest,
    )
