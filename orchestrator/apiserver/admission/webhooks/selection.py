"""Whether a webhook whose rules cover a kind of request is called for one write: its selectors and match conditions."""

from collections.abc import Sequence

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.matching.access import make_access_checker
from orchestrator.apiserver.admission.matching.conditions import evaluate_match_conditions
from orchestrator.apiserver.admission.matching.request import (
    build_admission_request,
    old_object_of,
)
from orchestrator.apiserver.admission.matching.selectors import matches_selectors
from orchestrator.apiserver.admission.matching.views import convert_to_version, view_as_resource
from orchestrator.apiserver.admission.webhooks.configurations import WebhookInvocation, WebhookRegistry
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.write_checks import DecisionPending
from orchestrator.apiserver.conversion.converter import WebhookConverter
from orchestrator.apiserver.conversion.views import get_prepared_view, needs_webhook_conversion, prepare_views
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.offloading import Offloader
from orchestrator.apiserver.writes.write import Write


class WebhookSelector:
    """Selects the webhooks that are called for a write. Each server has one."""

    def __init__(
        self,
        configurations: WebhookRegistry,
        mirror: ObjectMirror,
        kinds: ResourceCatalog,
        authorizer: Authorizer,
        converter: WebhookConverter,
        offloader: Offloader,
    ) -> None:
        self._offloader = offloader
        self.registry = configurations
        self._mirror = mirror
        self._kinds = kinds
        self._authorizer = authorizer
        self._converter = converter

    def has_matching_webhook(self, plural: str, write: Write) -> bool:
        """Whether any webhook of these configurations is to be called, or refuses the write by its conditions.

        The conditions of a heavy write are left to ``is_selected``, which can evaluate them in a thread. So are
        conditions that wait for an authorizer.
        """
        try:
            return any(
                self._matches_label_selectors(write, invocation)
                and (write.is_heavy or self._meets_conditions(write, invocation))
                for invocation in self.registry.find_candidates(plural, write)
            )
        except errors.StatusError, DecisionPending:
            return True

    async def is_selected(self, write: Write, invocation: WebhookInvocation) -> bool:
        """Whether the webhook's selectors and match conditions select the write.

        Raises Forbidden if a match condition fails and the webhook's policy is to refuse then.
        """
        if not self._matches_label_selectors(write, invocation):
            return False
        while True:
            try:
                return await self._offloader.run(self._meets_conditions, write, invocation)
            except DecisionPending as pending:
                await pending.fetch()

    def _meets_conditions(self, write: Write, invocation: WebhookInvocation) -> bool:
        if not invocation.webhook.conditions:
            return True
        values = {
            "object": self.view_for_webhook(write, write.new, invocation),
            "oldObject": self.view_for_webhook(write, old_object_of(write), invocation),
            "request": build_admission_request(write, invocation.resource),
        }
        decide = make_access_checker(self._authorizer, write)
        holds, error = evaluate_match_conditions(invocation.webhook.conditions, values, decide)
        if error and not invocation.webhook.ignores_failure:
            raise write.forbidden(error)
        return holds

    def view_for_webhook(self, write: Write, obj: Object | None, invocation: WebhookInvocation) -> Object | None:
        """An object of the write in the version that the webhook's rules match. Raises ``StatusError`` if
        ``prepare_conversions`` has to convert it first."""
        resource = invocation.resource
        return view_as_resource(self._kinds, get_prepared_view(write, obj, resource), resource, write.call.subresource)

    async def prepare_conversions(self, write: Write, invocations: Sequence[WebhookInvocation]) -> None:
        """Convert the objects of the write to the versions that the selected webhooks expect, if the kind has a
        conversion webhook."""
        if isinstance(write.resource, CustomResource) and write.resource.webhook is not None:
            selected = (invocation for invocation in invocations if self._matches_label_selectors(write, invocation))
            write.converted_objects = None  # plugins may have changed the object since the last conversion
            await prepare_views(self._converter, write, [invocation.resource for invocation in selected])

    def _matches_label_selectors(self, write: Write, invocation: WebhookInvocation) -> bool:
        return matches_selectors(self._mirror, write, invocation.webhook.namespaces, invocation.webhook.objects)

    async def convert_to_requested_version(self, write: Write, obj: Object) -> Object:
        """Convert an object that a webhook has mutated back to the version of the request."""
        if isinstance(write.resource, CustomResource) and needs_webhook_conversion(obj, write.resource):
            return (await self._converter.convert(write.resource, [obj]))[0]
        return convert_to_version(self._kinds, obj, write.resource)
