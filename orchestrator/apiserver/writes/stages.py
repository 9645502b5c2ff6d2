"""The stages of every write, in their order.

| mark | a stage that |
|---|---|
| ``PLAIN`` | is a function of one write, run while the write holds its place in the queue |
| ``OUTSIDE`` | waits for another process, such as a webhook; the write leaves the queue until the answer is there |
| ``TOGETHER`` | is run once for all writes of a turn |

Requests that store nothing (reviews, tokens, evictions, CONNECT) take the stages up to ``validating_outside`` by
``Stages.admitted``. What each kind of write does in the stages ``verb`` and ``fold`` is in ``table``.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import msgspec

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Encoded, Object, encode, encode_part
from orchestrator.apimachinery.meta import generate_name, rfc3339
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.admission.quota import Quotas
from orchestrator.apiserver.authorizer import is_restricted
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.conversion.converter import Converter
from orchestrator.apiserver.conversion.views import missing, prepare
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.objects import index_fields, rules_of
from orchestrator.apiserver.special.claim_status import is_claim_status
from orchestrator.apiserver.special.ephemeral import only_ephemeral
from orchestrator.apiserver.special.kinds import Guards
from orchestrator.apiserver.special.resize import only_resize
from orchestrator.apiserver.storage import encoded_of
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.versions import Form, form_of, stored_resource
from orchestrator.apiserver.writes.cache import ALIKE, Alike
from orchestrator.apiserver.writes.commit import Commits
from orchestrator.apiserver.writes.known import Known
from orchestrator.apiserver.writes.pieces import Step, steps_of
from orchestrator.apiserver.writes.sameness import same_but_times
from orchestrator.apiserver.writes.validation import takes_long, validate, validate_in_slices
from orchestrator.apiserver.writes.write import Action, Auditor, Operation, Write, changed_parts
from orchestrator.client.protocol import Verb
from orchestrator.store.protocol import Change, Value

PLAIN, OUTSIDE, TOGETHER = "plain", "outside", "together"


class Case(NamedTuple):
    """The properties of a write that determine which stages apply to it."""

    action: Action
    resource: Resource
    subresource: str
    plugins: tuple[Plugin, ...]

    def has(self, *, mutates: bool, outside: bool) -> bool:
        return any(plugin.mutates is mutates and plugin.outside is outside for plugin in self.plugins)

    @property
    def repeats(self) -> bool:
        """Whether a plugin may change the object so that the mutating plugins run a second time."""
        return any(plugin.mutates and (plugin.outside or plugin.reinvokes) for plugin in self.plugins)

    @property
    def has_form(self) -> bool:
        """Whether a built-in kind is stored in another version."""
        return not isinstance(self.resource, CustomResource) and form_of(self.resource) is not None

    @property
    def is_rewritten(self) -> bool:
        """Whether a custom kind has several versions, or a schema that changed."""
        return isinstance(self.resource, CustomResource) and self.resource.rewritten

    @property
    def reinvokes(self) -> bool:
        return any(plugin.again is not None for plugin in self.plugins)


def _asks(*, mutates: bool) -> Callable[[Write], bool]:
    def asks(write: Write) -> bool:
        plugins = write.plan.plugins
        return any(each.outside and each.mutates is mutates and each.concerns(write) for each in plugins)

    return asks


def _asks_again(write: Write) -> bool:
    return write.reinvokes and any(_runs_again(plugin, write) for plugin in write.plan.plugins)


def _runs_again(plugin: Plugin, write: Write) -> bool:
    return plugin.again is not None and plugin.again(write)


def _has_webhook(case: Case) -> bool:
    """Whether a webhook converts the objects of the kind."""
    return isinstance(case.resource, CustomResource) and case.resource.webhook is not None


def _is_custom(case: Case) -> bool:
    return isinstance(case.resource, CustomResource)


def _is_claim_status(case: Case) -> bool:
    return is_claim_status(case.resource, case.subresource)


def _lacks_old(write: Write) -> bool:
    return write.old is None and write.current is not None and not write.action.creates


def _lacks_stored(write: Write) -> bool:
    assert write.new is not None
    return write.new["apiVersion"] != write.plan.stored.api_version and not is_released(write.new)


def _validated(write: Write) -> list[Resource]:
    """The resources (requested or equivalent) that the rules of validating policies match."""
    return [each for plugin in write.plan.plugins if plugin.versions is not None for each in plugin.versions(write)]


class Stage(NamedTuple):
    name: str
    """The name of a method of ``Stages``."""
    mark: str
    applies: Callable[[Case], bool] = lambda case: True
    asks: Callable[[Write], bool] | str | None = None
    """Whether a write has to wait at all, for stages that run ``OUTSIDE``. A string names a method of ``Stages``."""


STAGES = (
    Stage("requested_version", PLAIN),
    Stage("requested_version_outside", OUTSIDE, _has_webhook, _lacks_old),
    Stage("verb", PLAIN, lambda case: case.action.verb is not None),
    Stage("mutating_plugins", PLAIN, lambda case: case.has(mutates=True, outside=False)),
    Stage("mutating_outside", OUTSIDE, lambda case: case.has(mutates=True, outside=True), _asks(mutates=True)),
    Stage("mutating_plugins_again", PLAIN, lambda case: case.repeats),
    Stage("mutating_outside_again", OUTSIDE, lambda case: case.reinvokes, _asks_again),
    Stage("fold", PLAIN, lambda case: case.action.fold is not None),
    Stage("prepare", PLAIN, lambda case: case.action.prepares),
    Stage("stored_version", PLAIN, lambda case: case.action.encodes and case.has_form),
    Stage("claim_permissions_outside", OUTSIDE, _is_claim_status, "claim_permissions_wait"),
    Stage("claim_permissions", PLAIN, _is_claim_status),
    Stage("schema", PLAIN, lambda case: case.action.prepares and not _is_custom(case)),
    Stage("schema_in_slices", OUTSIDE, lambda case: case.action.prepares and _is_custom(case), takes_long),
    Stage("validated_versions", OUTSIDE, _has_webhook, lambda write: bool(missing(write, _validated(write)))),
    Stage("validating_plugins", PLAIN, lambda case: case.has(mutates=False, outside=False)),
    Stage("validating_outside", OUTSIDE, lambda case: case.has(mutates=False, outside=True), _asks(mutates=False)),
    Stage("stored_custom", PLAIN, lambda case: case.action.encodes and case.is_rewritten),
    Stage("stored_version_outside", OUTSIDE, lambda case: case.action.encodes and _has_webhook(case), _lacks_stored),
    Stage("change", PLAIN, lambda case: case.action.encodes),
    Stage("quota", TOGETHER),
    Stage("commit", TOGETHER),
    Stage("audit", PLAIN),  # runs in ``Write.answer``, also for a refused write
)


class Plan(msgspec.Struct, frozen=True, eq=False):
    """The stages that apply to one verb of one resource."""

    resource: Resource
    stored: Resource
    """The resource in the version in which its objects are stored."""
    form: Form | None
    """Converts between the requested and the stored version; None if they are the same, or if a webhook converts."""
    checked: Resource
    """The resource whose rules validate the object: a custom kind's in the requested version, else the stored one."""
    plugins: tuple[Plugin, ...]
    steps: tuple[tuple[Callable[[Write], bool] | None, Callable[[Write], Any]], ...]
    """For each stage up to ``change``: a test of whether a write must wait for an external service (None: never), and
    the stage's function."""
    alike: Alike | None
    """The fields in which equal writes differ (``cache.Alike``); None if results are not reused."""
    own: tuple[Step, ...]
    """The paths in ``alike.texts``, compiled for ``take_out``."""
    kept: tuple[Step, ...]
    """The paths in ``alike.kept``, compiled for ``take_out``."""
    auditors: tuple[Auditor, ...]
    mirrored: bool
    """Whether the server keeps decoded copies of the kind (``Mirror``)."""
    follows: bool
    """Whether a write may be made from the result of another one that is committed with it."""


class Stages:
    """One per server."""

    def __init__(
        self,
        kinds: Catalog,
        known: Known,
        plugins: Sequence[Plugin],
        guards: Guards,
        quotas: Quotas | None,
        commits: Commits,
        source: random.Random,
        converter: Converter,
        auditors: Sequence[Auditor] = (),
    ) -> None:
        self._kinds = kinds
        self._known = known
        self._plugins = plugins
        self._guards = guards
        self._quotas = quotas
        self._commits = commits
        self._random = source
        self._converter = converter
        self._auditors = tuple(auditors)
        self._validating = asyncio.Lock()
        """Held while an object with slow validation rules is validated, so that only one such validation runs at a
        time."""
        self._plans: dict[tuple[str, str, str, str, Verb, bool], Plan] = {}

    def plan(
        self, action: Action, resource: Resource, subresource: str, verb: Verb, *, restricted: bool = False
    ) -> Plan:
        """The cached ``Plan`` for a kind of write. ``restricted`` is true for a kubelet that connects over HTTPS."""
        key = resource.group, resource.version, resource.plural, subresource, verb, restricted
        plan = self._plans.get(key)
        if plan is None or plan.resource is not resource:  # a definition may have changed
            plan = self._plans[key] = self._planned(action, resource, subresource, verb, restricted=restricted)
        return plan

    def forget_plans(self) -> None:
        """Clear the cached plans, because the set of requests that a plugin ``handles`` has changed."""
        self._plans.clear()

    def _planned(self, action: Action, resource: Resource, subresource: str, verb: Verb, *, restricted: bool) -> Plan:
        plugins = tuple(
            each
            for each in self._plugins
            if (restricted or not each.of_nodes) and each.handles(action.operation, resource, subresource)
        )
        case = Case(action, resource, subresource, plugins)
        steps = tuple(
            (getattr(self, stage.asks) if isinstance(stage.asks, str) else stage.asks, getattr(self, stage.name))
            for stage in STAGES[: 1 + [stage.name for stage in STAGES].index("change")]
            if stage.applies(case)
        )
        reusable = not isinstance(resource, CustomResource) and all(
            plugin.repeatable or plugin.concerns_alike(action.operation, resource, subresource) for plugin in plugins
        )
        alike = ALIKE.get((resource.api_version, resource.plural, subresource, verb)) if reusable else None
        own = steps_of([path.split(".") for path in alike.texts]) if alike else ()
        kept = steps_of([path.split(".") for path in alike.kept]) if alike else ()
        stored, form = stored_resource(self._kinds, resource), form_of(resource)
        mirrored = self._commits.mirrors(stored)
        validated = resource if isinstance(resource, CustomResource) else stored
        follows = action.operation is Operation.UPDATE and not _has_webhook(case)
        ways = own, kept
        return Plan(resource, stored, form, validated, plugins, steps, alike, *ways, self._auditors, mirrored, follows)

    # How a write is led through its stages

    def advance(self, write: Write) -> bool:
        """Run the write's next ``PLAIN`` stages. Returns False at a stage that has to wait for an external service.

        Raises ``StatusError``.
        """
        steps = write.plan.steps
        while write.stage < len(steps):
            asks, run = steps[write.stage]
            if asks is None:
                run(write)
            elif asks(write):
                return False
            write.stage += 1
        return True

    async def ask_outside(self, write: Write) -> None:
        """Run the stage that waits outside, at which ``advance`` stopped. Raises ``StatusError``."""
        await write.plan.steps[write.stage][1](write)
        write.stage += 1

    async def admitted(self, call: Call, action: Action) -> Object:
        """The object of a request that stores nothing, after all its stages. Raises ``StatusError``."""
        restricted = is_restricted(call.identity)
        plan = self.plan(action, call.resource, call.subresource, call.verb, restricted=restricted)
        write = Write(call, action, plan, call.key)
        try:
            while not self.advance(write):
                await self.ask_outside(write)
        finally:
            if call.record is not None and write.annotations:
                call.record.annotations |= write.annotations
        return write.new or {}

    async def conclude(self, writes: list[Write]) -> list[Write]:
        """Charge quotas for a turn's writes, then commit and answer them. Returns those that must start again."""
        if self._quotas is not None:
            writes = await self._quotas.charge(writes)
        return await self._commits.commit(writes) if writes else []

    # The stages

    def requested_version(self, write: Write) -> None:
        current, plan, action = write.current, write.plan, write.action
        if current is None or action.creates:
            return
        if isinstance(plan.resource, CustomResource) and plan.resource.webhook is not None:
            write.old = self._converter.kept(plan.resource, current)
            return
        if action.glances and not plan.plugins:
            write.old = self._known.glance(current)
            return
        write.old = self._known.decode(current)
        if plan.form is not None:
            write.old = plan.form.read(deep(write.old))

    async def requested_version_outside(self, write: Write) -> None:
        assert isinstance(write.resource, CustomResource)
        assert write.current is not None
        write.old = await self._converter.value(write.resource, write.current)

    def verb(self, write: Write) -> None:
        assert write.action.verb is not None
        write.new = write.action.verb(write.call, write.old, self._kinds)

    def mutating_plugins(self, write: Write) -> None:
        for plugin in write.plan.plugins:
            if plugin.mutates and not plugin.outside:
                plugin.run(write)

    async def mutating_outside(self, write: Write) -> None:
        before = deep(write.new)
        await _ask(write, mutates=True)
        write.reinvokes = write.reinvokes or write.new != before

    def mutating_plugins_again(self, write: Write) -> None:
        """Apply defaults to what a webhook or a policy changed, and run the built-in mutating plugins again."""
        if write.reinvokes:
            if write.new is not None and not write.call.subresource:
                rules_of(write.resource).default(write.new)
            self.mutating_plugins(write)

    async def mutating_outside_again(self, write: Write) -> None:
        for plugin in write.plan.plugins:
            if _runs_again(plugin, write):
                await plugin.run(write)

    def fold(self, write: Write) -> None:
        assert write.action.fold is not None
        seen, current = write.old, write.current
        if write.action.encodes or seen is None or current is None or not _is_converted(write):
            write.action.fold(write, self._kinds)
            return
        write.old = self._known.decode(current)  # a delete changes metadata alone, in the version that is stored
        write.action.fold(write, self._kinds)
        write.old = seen
        if write.result is not None:
            metadata = write.result.decode_metadata()
            metadata |= {name: seen["metadata"].get(name) for name in ("labels", "annotations")}
            kept = {name: value for name, value in metadata.items() if value is not None}
            write.shown = encode({**seen, "metadata": kept})

    def prepare(self, write: Write) -> None:
        """Set the fields that only the server may set, and reserve addresses and ports."""
        obj, old = write.new, write.old
        assert obj is not None
        its = rules_of(write.resource)
        if old is None:
            self._identify(write, obj)
            its.prepare_create(obj)
        elif write.call.subresource in ("status", "approval"):
            its.prepare_status(obj, old)
        else:
            if write.call.subresource == "ephemeralcontainers":
                only_ephemeral(obj, old)
            elif write.call.subresource == "resize":
                only_resize(obj, old)
            its.prepare_update(obj, old)
        self._guards.check(write)
        write.view = self._commits.view
        write.release = self._guards.reserve(write)

    def _identify(self, write: Write, obj: Object) -> None:
        """Give a new object its name, where the caller left that to the server, and its uid."""
        metadata, resource = obj["metadata"], write.resource
        if not metadata.get("name") and metadata.get("generateName"):
            metadata["name"] = generate_name(metadata["generateName"], self._random)
            write.generated = True
        elif not metadata.get("name") and resource.kind == "LimitRange" and not resource.group:
            metadata["name"] = new_uid(self._random)
            write.generated = True
        metadata["uid"] = new_uid(self._random)
        metadata["creationTimestamp"] = rfc3339(write.call.now)
        write.key = object_key(resource.group, resource.plural, write.call.namespace, metadata.get("name") or "")

    def stored_version(self, write: Write) -> None:
        """From this stage on, ``old`` and ``new`` are in the storage version."""
        plan = write.plan
        assert write.new is not None
        write.new = plan.form.write(write.new)
        its = rules_of(plan.stored)
        if write.old is None and its.has_status:
            status = its.initial_status(write.new)
            write.new.pop("status", None)
            if status is not None:
                write.new["status"] = status
        its.default(write.new)
        if write.current is not None and write.old is not None:
            write.old = self._known.decode(write.current)

    def claim_permissions_wait(self, write: Write) -> bool:
        return self._guards.claim_status.waits(write)

    async def claim_permissions_outside(self, write: Write) -> None:
        await self._guards.claim_status.fetch(write)

    def claim_permissions(self, write: Write) -> None:
        """Refuse the changes of a ResourceClaim's status that the caller may not make, with its other errors."""
        if refused := self._guards.claim_status.errors(write):
            validate(write, refused)

    def schema(self, write: Write) -> None:
        validate(write)

    async def schema_in_slices(self, write: Write) -> None:
        async with self._validating:
            await validate_in_slices(write)

    def stored_custom(self, write: Write) -> None:
        """From this stage on, ``old`` and ``new`` are in their stored form, unless a webhook has yet to convert
        ``new``."""
        new, plan = write.new, write.plan
        assert new is not None
        current = None if write.old is None or write.current is None else self._known.decode(write.current)
        if plan.form is not None:
            write.new = plan.form.write(new)
        else:
            write.shown = encode(new)
            stays = current is not None and current["apiVersion"] == plan.stored.api_version
            if stays and write.old is not None and same_but_times(new, write.old):
                write.new = current
        write.old = current

    async def stored_version_outside(self, write: Write) -> None:
        stored = write.plan.stored
        assert isinstance(stored, CustomResource)
        assert write.new is not None
        write.new = (await self._converter.convert(stored, [write.new]))[0]

    async def validated_versions(self, write: Write) -> None:
        await prepare(self._converter, write, _validated(write))

    def validating_plugins(self, write: Write) -> None:
        for plugin in write.plan.plugins:
            if not plugin.mutates and not plugin.outside:
                plugin.run(write)

    async def validating_outside(self, write: Write) -> None:
        await _ask(write, mutates=False)

    def change(self, write: Write) -> None:
        """What the store has to do: put the object, delete it when its last finalizer is gone, or nothing."""
        new, old, current, stored = write.new, write.old, write.current, write.plan.stored
        assert new is not None
        if old is None or current is None:
            version = new["metadata"].get("resourceVersion")
            if version and _is_revision(version) and not write.call.options.dry_run:  # after admission, as upstream
                raise errors.bad_request("resourceVersion should not be set on objects to be created")
            if current is not None:
                raise errors.already_exists(write.resource.group, write.resource.plural, new["metadata"]["name"])
            write.result = encode(new)
            write.change = Change(write.key, write.result.parts(), 0, index_fields(stored, new))
        elif is_released(new):
            write.result = encoded_of(current) if write.call.subresource else encode(new)
            write.change = Change(current.key, None, current.mod_revision)
        elif same_but_times(new, old):
            write.result = encoded_of(current)
        else:
            write.result = made = _encoded_over(new, old, current)
            fields = _fields(write, stored, new)
            write.change = Change(current.key, changed_parts(made, current), current.mod_revision, fields)


def _is_revision(text: str) -> bool:
    """Whether a resourceVersion is a positive number of 64 bits. A create ignores any other."""
    digits = text.lstrip("0")
    return digits.isascii() and digits.isdecimal() and len(digits) <= 20 and int(digits) < 1 << 64


def _is_converted(write: Write) -> bool:
    return isinstance(write.resource, CustomResource) and write.resource.webhook is not None


async def _ask(write: Write, *, mutates: bool) -> None:
    """Run the plugins that call external services. A dry run skips plugins with side effects."""
    for plugin in write.plan.plugins:
        if plugin.outside and plugin.mutates is mutates and not (plugin.side_effects and write.call.options.dry_run):
            await plugin.run(write)


def _fields(write: Write, stored: Resource, new: Object) -> dict[str, str] | None:
    """The fields that the store indexes. None keeps the current values, for a status write that changes none of
    them."""
    if write.call.subresource == "status" and not any(name.startswith("status.") for name in rules_of(stored).index):
        return None
    return index_fields(stored, new)


def _encoded_over(new: Object, old: Object, current: Value) -> Encoded:
    """Encode ``new``. If its fields other than metadata and status are shared with ``old``, their bytes are reused."""
    if any(new.get(key) is not old.get(key) for key in new.keys() | old.keys() if key not in ("metadata", "status")):
        return encode(new)
    metadata = {key: value for key, value in new["metadata"].items() if key != "resourceVersion"}
    return Encoded(encode_part(metadata), encode_part(new.get("status")), current.parts[2])


def is_released(obj: Object) -> bool:
    """Whether the object is marked as deleted, its grace period is over, and no finalizer keeps it."""
    metadata = obj["metadata"]
    if not metadata.get("deletionTimestamp") or metadata.get("finalizers"):
        return False
    if metadata.get("deletionGracePeriodSeconds"):
        return False
    return not (obj.get("kind") == "Namespace" and (obj.get("spec") or {}).get("finalizers"))
