"""The conditions under which a stage applies to a kind of write, and under which a write has to wait at a stage.

``WritePipeline._list_stages`` has the stages in their order, each with its conditions.
"""

from collections.abc import Sequence
from functools import partial
from typing import NamedTuple

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.work_budget import LOOP_MICROSECONDS
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.conversion.views import find_unprepared_versions
from orchestrator.apiserver.offloading import call_on_loop
from orchestrator.apiserver.registry.kinds import AUTHORIZING_GROUPS
from orchestrator.apiserver.versions import get_conversion
from orchestrator.apiserver.writes.change import is_ready_for_removal
from orchestrator.apiserver.writes.write import Operation, StageFunction, WaitCondition, Write, WriteAction
from orchestrator.store.protocol import Value

BODY_MICROSECONDS_PER_BYTE = 1.0
EMPTY_PAIR_MICROSECONDS = 60
"""Two empty objects in a row take two bytes, but each gets defaults and errors."""
STORED_MICROSECONDS_PER_BYTE = 0.3


class WriteStage(NamedTuple):
    """One step of a write.

    A stage without a ``wait_condition`` runs while the write holds its place in the queue. A stage with a
    ``wait_condition`` is a coroutine function, and the write leaves the queue until that function returns.
    """

    run: StageFunction
    applies: bool = True
    wait_condition: WaitCondition | None = None
    thread_safe: bool = False
    """Whether ``run`` may run in a worker thread: it reaches the server's state only through ``call_on_loop``."""

    def build_step(self) -> tuple[WaitCondition | None, StageFunction]:
        """The entry for ``WritePlan.steps``, whose synchronous function may be called from a worker thread."""
        if self.wait_condition is not None:
            return partial(call_on_loop, self.wait_condition), self.run
        return None, self.run if self.thread_safe else partial(call_on_loop, self.run)


class WriteProfile(NamedTuple):
    """The properties of a write that determine which stages apply to it."""

    action: WriteAction
    resource: Resource
    subresource: str
    plugins: tuple[Plugin, ...]

    def select_plugins(self, *, mutates: bool, is_external: bool) -> tuple[Plugin, ...]:
        return tuple(
            plugin for plugin in self.plugins if plugin.mutates is mutates and plugin.is_external is is_external
        )

    @property
    def repeats_mutation(self) -> bool:
        """Whether a plugin may change the object so that the mutating plugins run a second time."""
        return any(plugin.mutates and (plugin.is_external or plugin.reinvokes) for plugin in self.plugins)

    @property
    def has_other_stored_version(self) -> bool:
        """Whether a built-in kind is stored in another version."""
        return not isinstance(self.resource, CustomResource) and get_conversion(self.resource) is not None

    @property
    def needs_storage_conversion(self) -> bool:
        """Whether a custom kind has several versions, or a schema that changed."""
        return isinstance(self.resource, CustomResource) and self.resource.needs_conversion

    @property
    def writes_service(self) -> bool:
        return self.resource.kind == "Service" and not self.resource.group and not self.subresource

    @property
    def reinvokes_webhooks(self) -> bool:
        return any(plugin.needs_reinvocation is not None for plugin in self.plugins)


def is_too_large_for_loop(write: Write, current: Value | None) -> bool:
    """Whether the sizes of the body and of the ``current`` object alone make the write a heavy one."""
    body = write.call.request.body
    cost = len(body) * BODY_MICROSECONDS_PER_BYTE + body.count(b"\x80\x80") * EMPTY_PAIR_MICROSECONDS
    for part in () if current is None else current.parts:
        cost += len(part) * STORED_MICROSECONDS_PER_BYTE
    return cost > LOOP_MICROSECONDS


def needs_external_plugin(plugins: Sequence[Plugin], write: Write) -> bool:
    return any(plugin.concerns(write) for plugin in plugins)


def needs_reinvocation(plugins: Sequence[Plugin], write: Write) -> bool:
    return write.reinvokes and any(should_run_again(plugin, write) for plugin in plugins)


def should_run_again(plugin: Plugin, write: Write) -> bool:
    return plugin.needs_reinvocation is not None and plugin.needs_reinvocation(write)


def has_conversion_webhook(profile: WriteProfile) -> bool:
    """Whether a webhook converts the objects of the kind."""
    return isinstance(profile.resource, CustomResource) and profile.resource.webhook is not None


def has_repeatable_updates(profile: WriteProfile) -> bool:
    """Whether the writes are updates whose stages call no external service and ask no authorizer."""
    return (
        profile.action.operation is Operation.UPDATE
        and profile.action.apply_to_stored is None
        and profile.resource.group not in AUTHORIZING_GROUPS
        and not has_conversion_webhook(profile)
        and all(plugin.repeatable for plugin in profile.plugins)
    )


def needs_old_object_converted(write: Write) -> bool:
    return write.old is None and write.current is not None and not write.action.creates


def needs_new_object_converted(write: Write) -> bool:
    assert write.new is not None
    return write.new["apiVersion"] != write.plan.stored_resource.api_version and not is_ready_for_removal(write.new)


def needs_policy_versions_converted(plugins: Sequence[Plugin], write: Write) -> bool:
    return bool(find_unprepared_versions(write, list_validated_resources(plugins, write)))


def list_validated_resources(plugins: Sequence[Plugin], write: Write) -> list[Resource]:
    """The resources (requested or equivalent) that the rules of validating policies match."""
    return [resource for plugin in plugins if plugin.versions is not None for resource in plugin.versions(write)]
