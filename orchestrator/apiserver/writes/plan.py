"""The stages of every write in their order, and which of them apply to a kind of write.

| mark | a stage that |
|---|---|
| ``PLAIN`` | is a function of one write, run while the write holds its place in the queue |
| ``OUTSIDE`` | waits for another process, such as a webhook; the write leaves the queue until the answer is there |
| ``TOGETHER`` | is run once for all writes of a turn |

Requests that store nothing (reviews, tokens, evictions, CONNECT) take the stages up to ``validating_outside`` by
``Stages.admitted``. What each kind of write does in the stages ``verb`` and ``fold`` is in ``table``.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, NamedTuple

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.conversion.views import missing
from orchestrator.apiserver.special.claim_status import is_claim_status
from orchestrator.apiserver.versions import Form, form_of
from orchestrator.apiserver.writes.cache import Alike
from orchestrator.apiserver.writes.change import is_released
from orchestrator.apiserver.writes.pieces import Step
from orchestrator.apiserver.writes.validation import takes_long
from orchestrator.apiserver.writes.write import Action, Auditor, Write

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
    return write.reinvokes and any(runs_again(plugin, write) for plugin in write.plan.plugins)


def runs_again(plugin: Plugin, write: Write) -> bool:
    return plugin.again is not None and plugin.again(write)


def has_webhook(case: Case) -> bool:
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


def validated_resources(write: Write) -> list[Resource]:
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
    Stage("requested_version_outside", OUTSIDE, has_webhook, _lacks_old),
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
    Stage("validated_versions", OUTSIDE, has_webhook, lambda write: bool(missing(write, validated_resources(write)))),
    Stage("validating_plugins", PLAIN, lambda case: case.has(mutates=False, outside=False)),
    Stage("validating_outside", OUTSIDE, lambda case: case.has(mutates=False, outside=True), _asks(mutates=False)),
    Stage("stored_custom", PLAIN, lambda case: case.action.encodes and case.is_rewritten),
    Stage("stored_version_outside", OUTSIDE, lambda case: case.action.encodes and has_webhook(case), _lacks_stored),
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
