"""Leads a write through its stages, each a method of ``Stages``. Their order is in ``plan``."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Sequence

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
from orchestrator.apiserver.writes.plan import STAGES, Case, Plan, has_webhook, runs_again, validated_resources
from orchestrator.apiserver.writes.sameness import same_but_times
from orchestrator.apiserver.writes.validation import validate, validate_in_slices
from orchestrator.apiserver.writes.write import Action, Auditor, Operation, Write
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
        follows = action.operation is Operation.UPDATE and not has_webhook(case)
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
        await prepare(self._converter, write, validated_resources(write))

    def validating_plugins(self, write: Write) -> None:
        for plugin in write.plan.plugins:
            if not plugin.mutates and not plugin.outside:
                plugin.run(write)

    async def validating_outside(self, write: Write) -> None:
        await _ask(write, mutates=False)

    def change(self, write: Write) -> None:
        set_change(write)


def _is_converted(write: Write) -> bool:
    return isinstance(write.resource, CustomResource) and write.resource.webhook is not None


async def _ask(write: Write, *, mutates: bool) -> None:
    """Run the plugins that call external services. A dry run skips plugins with side effects."""
    for plugin in write.plan.plugins:
        if plugin.outside and plugin.mutates is mutates and not (plugin.side_effects and write.call.options.dry_run):
            await plugin.run(write)
