"""Builds the two admission plugins that call mutating and validating webhooks."""

from __future__ import annotations

import random
from collections.abc import Callable, Collection

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.schema import Resource
from orchestrator.apiserver.admission.plugins import Handles, Plugin
from orchestrator.apiserver.admission.webhooks.calling import Caller
from orchestrator.apiserver.admission.webhooks.client import WebhookClient
from orchestrator.apiserver.admission.webhooks.configurations import MUTATING, VALIDATING, Configurations
from orchestrator.apiserver.admission.webhooks.mutating import Mutating
from orchestrator.apiserver.admission.webhooks.selection import Selection
from orchestrator.apiserver.admission.webhooks.validating import Validating
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.conversion.converter import Converter
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Operation


class Webhooks:
    """The admission webhooks of one server. ``changed`` is called when the set of handled requests changes."""

    def __init__(
        self,
        client: WebhookClient,
        converter: Converter,
        mirror: Mirror,
        kinds: Catalog,
        authorizer: Authorizer,
        source: random.Random,
        changed: Callable[[], None],
    ) -> None:
        self._configurations = Configurations(mirror, kinds, changed)
        selection = Selection(self._configurations, mirror, kinds, authorizer, converter)
        caller = Caller(client, source)
        mutating, validating = Mutating(selection, caller, kinds), Validating(selection, caller)
        self._plugins = (
            Plugin(
                "MutatingAdmissionWebhook",
                mutating.run,
                self._covers(MUTATING),
                mutates=True,
                outside=True,
                concerns=mutating.concerns,
                again=mutating.again,
                concerns_alike=self._selects_alike(MUTATING),
            ),
            Plugin(
                "ValidatingAdmissionWebhook",
                validating.run,
                self._covers(VALIDATING),
                outside=True,
                concerns=validating.concerns,
                concerns_alike=self._selects_alike(VALIDATING),
            ),
        )

    def plugins(self, enabled: Collection[str]) -> tuple[Plugin, ...]:
        return tuple(plugin for plugin in self._plugins if plugin.name in enabled)

    def _covers(self, plural: str) -> Handles:
        def handles(operation: Operation, resource: Resource, subresource: str) -> bool:
            operations = [operation]
            if operation is Operation.UPDATE and not subresource:
                operations.append(Operation.CREATE)  # updates and patches that find no object create one
            covering = self._configurations.covering
            return any(covering(plural, each, resource, subresource) for each in operations)

        return handles

    def _selects_alike(self, plural: str) -> Handles:
        """Builds ``Plugin.concerns_alike``. Selectors read only labels, but match conditions may depend on the caller
        or on the object's name."""

        def selects_alike(operation: Operation, resource: Resource, subresource: str) -> bool:
            covering = self._configurations.covering(plural, operation, resource, subresource)
            return (
                operation is Operation.CREATE
                and not subresource
                and not any(each.webhook.conditions for each in covering)
            )

        return selects_alike
