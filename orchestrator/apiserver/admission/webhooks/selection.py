"""Whether a webhook whose rules cover a kind of request is called for one write: its selectors and match conditions."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.api.custom.catalog import Catalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.access import decider
from orchestrator.apiserver.admission.matching.conditions import meets
from orchestrator.apiserver.admission.matching.request import (
    describe,
    is_admitted,
    old_of,
    operation_of,
)
from orchestrator.apiserver.admission.matching.selectors import selects
from orchestrator.apiserver.admission.matching.views import in_version, seen_as
from orchestrator.apiserver.admission.webhooks.configurations import Configurations, Invocation
from orchestrator.apiserver.authorizer import Authorizer
from orchestrator.apiserver.conversion.converter import Converter
from orchestrator.apiserver.conversion.views import is_foreign, prepare, view_of
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.writes.write import Write


class Selection:
    """One per server."""

    def __init__(
        self,
        configurations: Configurations,
        mirror: Mirror,
        kinds: Catalog,
        authorizer: Authorizer,
        converter: Converter,
    ) -> None:
        self._configurations = configurations
        self._mirror = mirror
        self._kinds = kinds
        self._authorizer = authorizer
        self._converter = converter

    def concerns(self, plural: str, write: Write) -> bool:
        """Whether any webhook of these configurations is to be called, or refuses the write by its conditions."""
        try:
            return any(self.selects(write, each) for each in self.covering(plural, write))
        except errors.StatusError:
            return True

    def covering(self, plural: str, write: Write) -> tuple[Invocation, ...]:
        """The webhooks whose rules cover the write."""
        if is_admitted(write):
            return ()
        return self._configurations.find_matches(plural, operation_of(write), write.resource, write.call.subresource)

    def selects(self, write: Write, invocation: Invocation) -> bool:
        """Raises Forbidden if a match condition fails and the webhook's policy is to refuse then."""
        return self._selects_labels(write, invocation) and (
            not invocation.webhook.conditions or self._meets_conditions(write, invocation)
        )

    def _meets_conditions(self, write: Write, invocation: Invocation) -> bool:
        values = {
            "object": self.view(write, write.new, invocation),
            "oldObject": self.view(write, old_of(write), invocation),
            "request": describe(write, invocation.resource),
        }
        decide = decider(self._authorizer, write)
        holds, problem = meets(invocation.webhook.conditions, values, decide)
        if problem and not invocation.webhook.ignores_failure:
            raise write.forbidden(problem)
        return holds

    def view(self, write: Write, obj: Object | None, invocation: Invocation) -> Object | None:
        """An object of the write in the version that the webhook's rules match. Raises ``StatusError`` if ``prepare``
        has to convert it first."""
        resource = invocation.resource
        return seen_as(self._kinds, view_of(write, obj, resource), resource, write.call.subresource)

    async def prepare(self, write: Write, invocations: Sequence[Invocation]) -> None:
        """Convert the objects of the write to the versions that the selected webhooks expect, if the kind has a
        conversion webhook."""
        if isinstance(write.resource, CustomResource) and write.resource.webhook is not None:
            chosen = (each for each in invocations if self._selects_labels(write, each))
            write.views = None  # plugins may have changed the object since the last conversion
            await prepare(self._converter, write, [each.resource for each in chosen])

    def _selects_labels(self, write: Write, invocation: Invocation) -> bool:
        return selects(self._mirror, write, invocation.webhook.namespaces, invocation.webhook.objects)

    async def requested(self, write: Write, obj: Object) -> Object:
        """Convert an object that a webhook has mutated back to the version of the request."""
        if isinstance(write.resource, CustomResource) and is_foreign(obj, write.resource):
            return (await self._converter.convert(write.resource, [obj]))[0]
        return in_version(self._kinds, obj, write.resource)
