"""The stages of a write, their order (``WritePipeline._list_stages``), and the loop that runs them.

After these stages, ``charge_and_commit`` charges quotas and commits, once for all writes of a turn, and
``Write.respond`` calls the auditors. Requests that store nothing (reviews, tokens, evictions, CONNECT) pass only the
admission stages, by ``WritePipeline.admit_without_storing``. What each kind of write does in the stages
``_build_requested_object`` and ``_apply_to_stored_object`` is in ``actions``.
"""

import itertools
import random
from collections.abc import Sequence
from functools import partial

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.encoded import Object, encode
from orchestrator.apimachinery.meta import generate_name, rfc3339
from orchestrator.apimachinery.work_budget import BudgetSpent, WorkBudget
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.admission.quota import QuotaAdmission
from orchestrator.apiserver.authorization.authorizer import is_node_restricted
from orchestrator.apiserver.authorization.write_checks import DecisionPending
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.conversion.converter import WebhookConverter
from orchestrator.apiserver.conversion.views import prepare_views
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.objects import rules_of
from orchestrator.apiserver.offloading import Offloader, call_on_loop
from orchestrator.apiserver.registry.claim_status import is_claim_status
from orchestrator.apiserver.registry.ephemeral import keep_only_ephemeral_changes
from orchestrator.apiserver.registry.kinds import RBAC, KindChecks
from orchestrator.apiserver.registry.resize import keep_only_resize_changes
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.apiserver.uids import new_uid
from orchestrator.apiserver.versions import get_conversion, stored_resource
from orchestrator.apiserver.writes.change import set_store_change
from orchestrator.apiserver.writes.commit import WriteCommitter
from orchestrator.apiserver.writes.equality import is_equal_ignoring_times
from orchestrator.apiserver.writes.msgpack_template import compile_paths
from orchestrator.apiserver.writes.plan import (
    WriteProfile,
    WriteStage,
    has_conversion_webhook,
    has_repeatable_updates,
    is_too_large_for_loop,
    list_validated_resources,
    needs_external_plugin,
    needs_new_object_converted,
    needs_old_object_converted,
    needs_policy_versions_converted,
    needs_reinvocation,
    should_run_again,
)
from orchestrator.apiserver.writes.stored_objects import decode_partially, decode_stored
from orchestrator.apiserver.writes.template_cache import TEMPLATE_SPECS
from orchestrator.apiserver.writes.validation import validate_write
from orchestrator.apiserver.writes.write import Auditor, Operation, Write, WriteAction, WritePlan
from orchestrator.callbacks import require_finished
from orchestrator.client.protocol import Verb


class WritePipeline:
    """Plans the stages of each kind of write and runs them. Each server has one pipeline."""

    def __init__(
        self,
        kinds: ResourceCatalog,
        plugins: Sequence[Plugin],
        kind_checks: KindChecks,
        quotas: QuotaAdmission | None,
        committer: WriteCommitter,
        rng: random.Random,
        converter: WebhookConverter,
        offloader: Offloader,
        auditors: Sequence[Auditor] = (),
    ) -> None:
        self._kinds = kinds
        self._plugins = plugins
        self._kind_checks = kind_checks
        self._quotas = quotas
        self._committer = committer
        self._random = rng
        self._converter = converter
        self._auditors = tuple(auditors)
        self._offloader = offloader
        self._plans: dict[tuple[str, str, str, str, Verb, bool], WritePlan] = {}
        self._plan_serials = itertools.count()

    def get_plan(
        self, action: WriteAction, resource: Resource, subresource: str, verb: Verb, *, restricted: bool = False
    ) -> WritePlan:
        """The cached ``WritePlan`` for a kind of write. ``restricted`` is true for a kubelet that connects over
        HTTPS."""
        key = resource.group, resource.version, resource.plural, subresource, verb, restricted
        plan = self._plans.get(key)
        if plan is None or plan.resource is not resource:  # a definition may have changed
            plan = self._plans[key] = self._build_plan(action, resource, subresource, verb, restricted=restricted)
        return plan

    def forget_plans(self) -> None:
        """Clear the cached plans, because the set of requests that a plugin ``handles`` has changed."""
        self._plans.clear()

    def _build_plan(
        self, action: WriteAction, resource: Resource, subresource: str, verb: Verb, *, restricted: bool
    ) -> WritePlan:
        plugins = tuple(
            plugin
            for plugin in self._plugins
            if (restricted or not plugin.of_nodes) and plugin.handles(action.operation, resource, subresource)
        )
        profile = WriteProfile(action, resource, subresource, plugins)
        steps = tuple(stage.build_step() for stage in self._list_stages(profile) if stage.applies)
        reusable = not isinstance(resource, CustomResource) and all(
            plugin.repeatable or plugin.is_selection_cacheable(action.operation, resource, subresource)
            for plugin in plugins
        )
        template_spec = (
            TEMPLATE_SPECS.get((resource.api_version, resource.plural, subresource, verb)) if reusable else None
        )
        request_paths = (
            compile_paths([path.split(".") for path in template_spec.request_paths]) if template_spec else ()
        )
        current_paths = (
            compile_paths([path.split(".") for path in template_spec.current_paths]) if template_spec else ()
        )
        stored, form = stored_resource(self._kinds, resource), get_conversion(resource)
        mirrored = self._committer.is_mirrored(stored)
        validated = resource if isinstance(resource, CustomResource) else stored
        follows = action.operation is Operation.UPDATE and not has_conversion_webhook(profile)
        return WritePlan(
            resource,
            stored,
            form,
            validated,
            bool(plugins),
            steps,
            template_spec,
            request_paths,
            current_paths,
            self._auditors,
            mirrored,
            follows,
            has_repeatable_updates(profile),
            next(self._plan_serials),
        )

    def _list_stages(self, profile: WriteProfile) -> tuple[WriteStage, ...]:
        """All stages in their order, each with whether it applies to the writes of ``profile``."""
        action, plugins = profile.action, profile.plugins
        mutators = profile.select_plugins(mutates=True, is_external=False)
        external_mutators = profile.select_plugins(mutates=True, is_external=True)
        validators = profile.select_plugins(mutates=False, is_external=False)
        external_validators = profile.select_plugins(mutates=False, is_external=True)
        is_converted = has_conversion_webhook(profile)
        pure_stage = partial(WriteStage, thread_safe=True)
        is_claim = is_claim_status(profile.resource, profile.subresource)
        may_create = action.operation is Operation.UPDATE and not profile.subresource
        return (
            pure_stage(self._decode_old_object),
            WriteStage(self._convert_old_by_webhook, is_converted, needs_old_object_converted),
            pure_stage(self._build_requested_object, action.verb is not None),
            pure_stage(partial(_run_admission_plugins, mutators), bool(mutators)),
            WriteStage(
                partial(self._run_external_mutators, external_mutators),
                bool(external_mutators),
                partial(needs_external_plugin, external_mutators),
            ),
            pure_stage(partial(self._rerun_builtin_mutators, mutators), profile.repeats_mutation),
            WriteStage(
                partial(self._rerun_external_mutators, plugins),
                profile.reinvokes_webhooks,
                partial(needs_reinvocation, plugins),
            ),
            WriteStage(self._apply_to_stored_object, action.apply_to_stored is not None),
            WriteStage(self._assign_name_and_uid, action.prepares),
            pure_stage(self._prepare_for_storage, action.prepares),
            WriteStage(self._kind_checks.check_write, action.prepares, thread_safe=profile.resource.group == RBAC),
            WriteStage(self._reserve_allocations, action.prepares and profile.writes_service),
            pure_stage(self._convert_to_stored_version, action.encodes and profile.has_other_stored_version),
            WriteStage(self._fetch_claim_permissions, is_claim, self._needs_claim_permission_fetch),
            WriteStage(self._check_claim_permissions, is_claim),
            pure_stage(partial(validate_write, kinds=self._kinds), action.prepares),
            WriteStage(self._kind_checks.authorize_creation, may_create),
            WriteStage(
                partial(self._convert_for_validators, plugins),
                is_converted,
                partial(needs_policy_versions_converted, plugins),
            ),
            pure_stage(partial(_run_admission_plugins, validators), bool(validators)),
            WriteStage(
                partial(_run_external_plugins, external_validators),
                bool(external_validators),
                partial(needs_external_plugin, external_validators),
            ),
            pure_stage(self._convert_custom_to_stored, action.encodes and profile.needs_storage_conversion),
            WriteStage(self._convert_new_by_webhook, action.encodes and is_converted, needs_new_object_converted),
            pure_stage(set_store_change, action.encodes),
        )

    # How a write is led through its stages

    def run_inline_stages(self, write: Write) -> bool:
        """Run the write's next stages. Returns False at a stage that has to wait for an external service.

        Raises ``StatusError``.
        """
        steps = write.plan.steps
        while write.stage < len(steps):
            must_wait, run = steps[write.stage]
            if must_wait is None:
                try:
                    run(write)
                except DecisionPending as pending:
                    write.fetch_decision = pending.fetch
                    return False
            elif must_wait(write):
                return False
            write.stage += 1
        return True

    async def run_heavy_stages(self, write: Write) -> bool:
        """Like ``run_inline_stages``, in a worker thread."""
        return await self._offloader.run_in_thread(self.run_inline_stages, write)

    async def run_external_stage(self, write: Write) -> None:
        """Wait for the decision or run the stage at which ``run_inline_stages`` stopped. Raises ``StatusError``."""
        fetch_decision, write.fetch_decision = write.fetch_decision, None
        pending = write.plan.steps[write.stage][1](write) if fetch_decision is None else fetch_decision()
        assert pending is not None, "a stage with a wait condition is a coroutine function"
        await pending
        if not write.stage:  # The write has restarted, so all plugins run again.
            return
        for plugin in self._plugins:
            if plugin.rechecks and plugin.handles(write.action.operation, write.resource, write.call.subresource):
                plugin.run(write)
        if fetch_decision is None:
            write.stage += 1

    async def admit_without_storing(self, call: Call, action: WriteAction) -> Object:
        """The object of a request that stores nothing, after all its stages. Raises ``StatusError``."""
        restricted = is_node_restricted(call.identity)
        plan = self.get_plan(action, call.resource, call.subresource, call.verb, restricted=restricted)
        write = Write(call, action, plan, call.key)
        write.is_heavy = is_too_large_for_loop(write, None)
        try:
            while not await self._run_stages_without_storing(write):
                await self.run_external_stage(write)
        finally:
            if call.record is not None and write.annotations:
                call.record.annotations |= write.annotations
        return write.new or {}

    async def _run_stages_without_storing(self, write: Write) -> bool:
        if not write.is_heavy:
            try:
                with WorkBudget():
                    return self.run_inline_stages(write)
            except BudgetSpent:
                write.restart()
                write.is_heavy = True
        return await self.run_heavy_stages(write)

    def release_decoded_objects(self, write: Write) -> None:
        """Free ``old`` and ``new`` of a prepared write, unless a later step reads them. The next write then reuses
        memory that is still in the processor's cache."""
        is_read_later = self._auditors or write.action.build_response is not None or write.is_heavy
        if not is_read_later and (self._quotas is None or not self._quotas.has_quotas):
            write.old = write.new = None

    async def charge_and_commit(self, writes: list[Write]) -> list[Write]:
        """Commit a turn's writes with their charges to quotas, and respond. Returns those that must start again."""
        if self._quotas is not None and self._quotas.has_quotas:
            return await self._quotas.charge_and_commit(writes)
        return await self._committer.commit(writes) if writes else []

    # The stages

    def _decode_old_object(self, write: Write) -> None:
        current, plan, action = write.current, write.plan, write.action
        if current is None or action.creates:
            return
        if isinstance(plan.resource, CustomResource) and plan.resource.webhook is not None:
            write.old = self._converter.get_without_webhook(plan.resource, current)
            return
        if action.decodes_partially and not plan.has_plugins:
            write.old = decode_partially(current)
            return
        if plan.conversion is None:
            write.old = decode_stored(current)
        else:
            write.old = plan.conversion.from_stored(to_encoded_object(current).decode())

    async def _convert_old_by_webhook(self, write: Write) -> None:
        assert isinstance(write.resource, CustomResource)
        assert write.current is not None
        write.old = await self._converter.convert_value(write.resource, write.current)

    def _build_requested_object(self, write: Write) -> None:
        assert write.action.verb is not None
        write.new = write.action.verb(write.call, write.old, self._kinds)

    async def _run_external_mutators(self, plugins: Sequence[Plugin], write: Write) -> None:
        before = await self._offloader.run_in_thread(deep_copy, write.new) if write.is_heavy else deep_copy(write.new)
        await _run_external_plugins(plugins, write)
        write.reinvokes = write.reinvokes or write.new != before

    def _rerun_builtin_mutators(self, plugins: Sequence[Plugin], write: Write) -> None:
        """Apply defaults to what a webhook or a policy changed, and run the built-in mutating plugins again."""
        if write.reinvokes:
            if write.new is not None and not write.call.subresource:
                rules_of(write.resource).default(write.new)
            _run_admission_plugins(plugins, write)

    async def _rerun_external_mutators(self, plugins: Sequence[Plugin], write: Write) -> None:
        for plugin in plugins:
            if should_run_again(plugin, write):
                await plugin.run(write)

    def _apply_to_stored_object(self, write: Write) -> None:
        assert write.action.apply_to_stored is not None
        converted_old, current = write.old, write.current
        if write.action.encodes or converted_old is None or current is None or not _is_converted_by_webhook(write):
            write.action.apply_to_stored(write, self._kinds)
            return
        write.old = decode_stored(current)  # a delete changes metadata alone, in the version that is stored
        write.action.apply_to_stored(write, self._kinds)
        write.old = converted_old
        if write.result is not None:
            metadata = write.result.decode_metadata()
            metadata |= {name: converted_old["metadata"].get(name) for name in ("labels", "annotations")}
            present_metadata = {name: value for name, value in metadata.items() if value is not None}
            write.converted_result = encode({**converted_old, "metadata": present_metadata})

    def _prepare_for_storage(self, write: Write) -> None:
        """Set the fields that only the server may set."""
        obj, old = write.new, write.old
        assert obj is not None
        rules = rules_of(write.resource)
        if old is None:
            if rules.warn_before_create is not None:
                write.call.warnings.extend(rules.warn_before_create(obj))
            rules.prepare_create(obj)
        elif write.call.subresource in ("status", "approval"):
            rules.prepare_status(obj, old)
        elif write.call.subresource == "finalize":  # Any other update of a namespace keeps the stored spec.
            rules.prepare_update(obj, old | {"spec": obj["spec"]})
        else:
            if write.call.subresource == "ephemeralcontainers":
                keep_only_ephemeral_changes(obj, old)
            elif write.call.subresource == "resize":
                keep_only_resize_changes(obj, old, write.resource)
            rules.prepare_update(obj, old)

    def _reserve_allocations(self, write: Write) -> None:
        write.allocation_epoch = self._committer.allocation_epoch
        write.release_allocations = self._kind_checks.reserve_allocations(write)

    def _assign_name_and_uid(self, write: Write) -> None:
        """Give a new object its name, where the caller left that to the server, and its uid."""
        if write.old is not None:
            return
        assert write.new is not None
        metadata, resource = write.new["metadata"], write.resource
        if not metadata.get("name") and metadata.get("generateName"):
            metadata["name"] = generate_name(metadata["generateName"], self._random)
            write.name_generated = True
        elif not metadata.get("name") and resource.kind == "LimitRange" and not resource.group:
            metadata["name"] = new_uid(self._random)
            write.name_generated = True
        metadata["uid"] = new_uid(self._random)
        metadata["creationTimestamp"] = rfc3339(write.call.now)
        write.key = object_key(resource.group, resource.plural, write.call.namespace, metadata.get("name") or "")

    def _convert_to_stored_version(self, write: Write) -> None:
        """Convert ``old`` and ``new`` to the storage version, in which all later stages see them."""
        plan = write.plan
        assert write.new is not None
        assert plan.conversion is not None
        write.new = plan.conversion.to_stored(write.new)
        rules = rules_of(plan.stored_resource)
        if write.old is None and rules.has_status:
            status = rules.initial_status(write.new)
            write.new.pop("status", None)
            if status is not None:
                write.new["status"] = status
        rules.default(write.new)
        if write.current is not None and write.old is not None:
            write.old = decode_stored(write.current)
            if rules.has_status and not write.call.subresource and "status" in write.old:
                write.new["status"] = write.old["status"]  # The conversions lose what the request's version lacks.

    def _needs_claim_permission_fetch(self, write: Write) -> bool:
        return self._kind_checks.claim_status.needs_fetch(write)

    async def _fetch_claim_permissions(self, write: Write) -> None:
        await self._kind_checks.claim_status.fetch_decisions(write)

    def _check_claim_permissions(self, write: Write) -> None:
        """Refuse the changes of a ResourceClaim's status that the caller may not make, with its other errors."""
        if field_errors := self._kind_checks.claim_status.find_missing_permissions(write):
            validate_write(write, self._kinds, field_errors)

    def _convert_custom_to_stored(self, write: Write) -> None:
        """Convert ``old`` and ``new`` of a custom kind to their stored form, unless a webhook has yet to convert
        ``new``."""
        new, plan = write.new, write.plan
        assert new is not None
        current = None if write.old is None or write.current is None else decode_stored(write.current)
        if plan.conversion is not None:
            write.new = plan.conversion.to_stored(new)
        else:
            write.converted_result = encode(new)
            in_storage_version = current is not None and current["apiVersion"] == plan.stored_resource.api_version
            if in_storage_version and write.old is not None and is_equal_ignoring_times(new, write.old):
                write.new = current
        write.old = current

    async def _convert_new_by_webhook(self, write: Write) -> None:
        stored = write.plan.stored_resource
        assert isinstance(stored, CustomResource)
        assert write.new is not None
        write.new = (await self._converter.convert(stored, [write.new]))[0]

    async def _convert_for_validators(self, plugins: Sequence[Plugin], write: Write) -> None:
        await prepare_views(self._converter, write, list_validated_resources(plugins, write))


def _is_converted_by_webhook(write: Write) -> bool:
    return isinstance(write.resource, CustomResource) and write.resource.webhook is not None


def _run_admission_plugins(plugins: Sequence[Plugin], write: Write) -> None:
    warning_count = len(write.call.warnings)
    for plugin in plugins:
        try:
            result = plugin.run(write) if plugin.thread_safe else call_on_loop(plugin.run, write)
            if result is not None:
                require_finished(result, f"the admission plugin {plugin.name}, which is not marked as outside")
        except DecisionPending:  # The plugins will run again, and must neither warn nor mutate twice.
            del write.call.warnings[warning_count:]
            if plugin.mutates:
                write.restart()
            raise


async def _run_external_plugins(plugins: Sequence[Plugin], write: Write) -> None:
    """Run plugins that call external services. A dry run skips plugins with side effects."""
    for plugin in plugins:
        if not (plugin.side_effects and write.call.options.dry_run):
            await plugin.run(write)
