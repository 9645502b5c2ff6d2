"""The stages of a write, their order (``Stages._list_stages``), and the loop that runs them.

After these stages, ``conclude`` charges quotas and commits, once for all writes of a turn, and ``Write.answer`` calls
the auditors. Requests that store nothing (reviews, tokens, evictions, CONNECT) pass only the admission stages, by
``Stages.admitted``. What each kind of write does in the stages ``verb`` and ``fold`` is in ``table``.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Sequence
from functools import partial

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.copying import deep
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.meta import generate_name, rfc3339
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.admission.quota import Quotas
from orchestrator.apiserver.authorizer import is_restricted
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.conversion.converter import Converter
from orchestrator.apiserver.conversion.views import prepare
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.special.claim_status import is_claim_status
from orchestrator.apiserver.special.ephemeral import only_ephemeral
from orchestrator.apiserver.special.kinds import Guards
from orchestrator.apiserver.special.resize import only_resize
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.versions import form_of, stored_resource
from orchestrator.apiserver.writes.cache import ALIKE
from orchestrator.apiserver.writes.change import set_change
from orchestrator.apiserver.writes.commit import Commits
from orchestrator.apiserver.writes.known import Known
from orchestrator.apiserver.writes.pieces import steps_of
from orchestrator.apiserver.writes.plan import (
    Case,
    Stage,
    has_webhook,
    is_any_plugin_concerned,
    needs_new_object_converted,
    needs_old_object_converted,
    needs_policy_versions_converted,
    needs_reinvocation,
    runs_again,
    validated_resources,
)
from orchestrator.apiserver.writes.sameness import same_but_times
from orchestrator.apiserver.writes.validation import takes_long, validate, validate_in_slices
from orchestrator.apiserver.writes.write import Action, Auditor, Operation, Plan, Write
from orchestrator.client.protocol import Verb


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
        steps = tuple((stage.wait_condition, stage.run) for stage in self._list_stages(case) if stage.applies)
        reusable = not isinstance(resource, CustomResource) and all(
            plugin.repeatable or plugin.concerns_alike(action.operation, resource, subresource) for plugin in plugins
        )
        alike = ALIKE.get((resource.api_version, resource.plural, subresource, verb)) if reusable else None
        own = steps_of([path.split(".") for path in alike.texts]) if alike else ()
        kept = steps_of([path.split(".") for path in alike.kept]) if alike else ()
        stored, form = stored_resource(self._kinds, resource), form_of(resource)
        mirrored = self._commits.mirrors(stored)
        validated = resource if isinstance(resource, CustomResource) else stored
        follows = action.operation is Operation.UPDATE and not has_webhook(case)
        return Plan(
            resource, stored, form, validated, bool(plugins), steps, alike, own, kept, self._auditors, mirrored, follows
        )

    def _list_stages(self, case: Case) -> tuple[Stage, ...]:
        """All stages in their order, each with whether it applies to the writes of ``case``."""
        action, plugins = case.action, case.plugins
        mutators = case.select_plugins(mutates=True, outside=False)
        external_mutators = case.select_plugins(mutates=True, outside=True)
        validators = case.select_plugins(mutates=False, outside=False)
        external_validators = case.select_plugins(mutates=False, outside=True)
        is_custom, is_converted = isinstance(case.resource, CustomResource), has_webhook(case)
        is_claim = is_claim_status(case.resource, case.subresource)
        return (
            Stage(self.requested_version),
            Stage(self.requested_version_outside, is_converted, needs_old_object_converted),
            Stage(self.verb, action.verb is not None),
            Stage(partial(_run_plugins, mutators), bool(mutators)),
            Stage(
                partial(self.mutating_outside, external_mutators),
                bool(external_mutators),
                partial(is_any_plugin_concerned, external_mutators),
            ),
            Stage(partial(self.mutating_plugins_again, mutators), case.repeats),
            Stage(partial(self.mutating_outside_again, plugins), case.reinvokes, partial(needs_reinvocation, plugins)),
            Stage(self.fold, action.fold is not None),
            Stage(self.prepare, action.prepares),
            Stage(self.stored_version, action.encodes and case.has_form),
            Stage(self.claim_permissions_outside, is_claim, self.claim_permissions_wait),
            Stage(self.claim_permissions, is_claim),
            Stage(validate, action.prepares and not is_custom),
            Stage(self.schema_in_slices, action.prepares and is_custom, takes_long),
            Stage(
                partial(self.validated_versions, plugins),
                is_converted,
                partial(needs_policy_versions_converted, plugins),
            ),
            Stage(partial(_run_plugins, validators), bool(validators)),
            Stage(
                partial(_run_external_plugins, external_validators),
                bool(external_validators),
                partial(is_any_plugin_concerned, external_validators),
            ),
            Stage(self.stored_custom, action.encodes and case.is_rewritten),
            Stage(self.stored_version_outside, action.encodes and is_converted, needs_new_object_converted),
            Stage(set_change, action.encodes),
        )

    # How a write is led through its stages

    def advance(self, write: Write) -> bool:
        """Run the write's next stages. Returns False at a stage that has to wait for an external service.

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
        _, run = write.plan.steps[write.stage]
        pending = run(write)
        assert pending is not None, "a stage with a wait condition is a coroutine function"
        await pending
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
        if action.glances and not plan.has_plugins:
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

    async def mutating_outside(self, plugins: Sequence[Plugin], write: Write) -> None:
        before = deep(write.new)
        await _run_external_plugins(plugins, write)
        write.reinvokes = write.reinvokes or write.new != before

    def mutating_plugins_again(self, plugins: Sequence[Plugin], write: Write) -> None:
        """Apply defaults to what a webhook or a policy changed, and run the built-in mutating plugins again."""
        if write.reinvokes:
            if write.new is not None and not write.call.subresource:
                rules_of(write.resource).default(write.new)
            _run_plugins(plugins, write)

    async def mutating_outside_again(self, plugins: Sequence[Plugin], write: Write) -> None:
        for plugin in plugins:
            if runs_again(plugin, write):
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
        assert plan.form is not None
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

    async def validated_versions(self, plugins: Sequence[Plugin], write: Write) -> None:
        await prepare(self._converter, write, validated_resources(plugins, write))


def _is_converted(write: Write) -> bool:
    return isinstance(write.resource, CustomResource) and write.resource.webhook is not None


def _run_plugins(plugins: Sequence[Plugin], write: Write) -> None:
    for plugin in plugins:
        plugin.run(write)


async def _run_external_plugins(plugins: Sequence[Plugin], write: Write) -> None:
    """Run plugins that call external services. A dry run skips plugins with side effects."""
    for plugin in plugins:
        if not (plugin.side_effects and write.call.options.dry_run):
            await plugin.run(write)
