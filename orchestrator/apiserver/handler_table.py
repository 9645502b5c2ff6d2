"""The handlers of requests that write no object of their own: reads, reviews, tokens, evictions, whole collections."""

from collections.abc import Awaitable, Callable, Mapping

from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.reads.components import PLURAL as COMPONENTS
from orchestrator.apiserver.reads.resource_metrics import METRICS_GROUP
from orchestrator.apiserver.registry.reviews import KINDS as REVIEWS
from orchestrator.client.protocol import Response, Verb

Handler = Callable[[Call], Awaitable[Response]]


class HandlerTable:
    """Selects a request's handler. ``by_verb`` has the handlers for resources, and ``by_subresource`` those for
    subresources."""

    def __init__(
        self,
        by_verb: Mapping[Verb, Handler],
        by_subresource: Mapping[tuple[str, Verb], Handler],
        review: Handler,
        metrics: Handler,
        components: Handler,
    ) -> None:
        self._by_verb = by_verb
        self._by_subresource = by_subresource
        self._review = review
        self._metrics = metrics
        self._components = components

    def is_stored_get(self, call: Call) -> bool:
        """Whether the call's handler returns one object as it is stored. Raises MethodNotAllowed."""
        return self.select_handler(call) is self._by_verb[Verb.GET]

    def select_handler(self, call: Call) -> Handler:
        """Returns the handler for a call. Raises MethodNotAllowed if there is none."""
        resource = call.resource
        if call.subresource:
            handler = self._by_subresource.get((call.subresource, call.verb))
        elif not isinstance(resource, CustomResource) and resource.kind in REVIEWS:
            handler = self._review
        elif resource.group == METRICS_GROUP:
            handler = self._metrics
        elif resource.plural == COMPONENTS and not resource.group and call.verb in (Verb.GET, Verb.LIST):
            handler = self._components
        else:
            handler = self._by_verb.get(call.verb)
        if handler is None:
            raise errors.method_not_allowed(resource.group, resource.plural, call.verb)
        return handler
