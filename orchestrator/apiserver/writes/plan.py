"""The conditions under which a stage applies to a kind of write, and under which a write has to wait at a stage.

``WritePipeline._list_stages`` has the stages in their order, each with its conditions.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.conversion.views import find_unprepared_versions
from orchestrator.apiserver.versions import get_conversion
from orchestrator.apiserver.writes.change import is_ready_for_removal
from orchestrator.apiserver.writes.write import StageFunction, WaitCondition, Write, WriteAction


class WriteStage(NamedTuple):
    """One step of a write.

    A stage without a ``wait_condition`` runs while the write holds its place in the queue. A stage with a
    ``wait_condition`` is a coroutine function, and the write leaves the queue until that function returns.
    """

    run: StageFunction
    applies: bool = True
    wait_condition: WaitCondition | None = None


class WriteProfile(NamedTuple):
    """The properties of a write that determine which stages apply to it."""

    action: WriteAction
    resource: Resource
    subresource: str
    plugins: tuple[Plugin, ...]

    def select_plugins(self, *, mutates: bool, outside: bool) -> tuple[Plugin, ...]:
        return tuple(plugin for plugin in self.plugins if plugin.mutates is mutates and plugin.outside is outside)

    @property
    def repeats_mutation(self) -> bool:
        """Whether a plugin may change the object so that the mutating plugins run a second time."""
        return any(plugin.mutates and (plugin.outside or plugin.reinvokes) for plugin in self.plugins)

    @property
    def has_other_stored_version(self) -> bool:
        """Whether a built-in kind is stored in another version."""
        return not isinstance(self.resource, CustomResource) and get_conversion(self.resource) is not None

    @property
    def needs_storage_conversion(self) -> bool:
        """Whether a custom kind has several versions, or a schema that changed."""
        return isinstance(self.resource, CustomResource) and self.resource.needs_conversion

    @property
    def reinvokes_webhooks(self) -> bool:
        return any(plugin.again is not None for plugin in self.plugins)


def needs_external_plugin(plugins: Sequence[Plugin], write: Write) -> bool:
    return any(plugin.concerns(write) for plugin in plugins)


def needs_reinvocation(plugins: Sequence[Plugin], write: Write) -> bool:
    return write.reinvokes and any(should_run_again(plugin, write) for plugin in plugins)


def should_run_again(plugin: Plugin, write: Write) -> bool:
    return plugin.again is not None and plugin.again(write)


def has_conversion_webhook(profile: WriteProfile) -> bool:
    """Whether a webhook converts the objects of the kind."""
    return isinstance(profile.resource, CustomResource) and profile.resource.webhook is not None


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
