"""The handlers of requests that write no object of their own: reads, reviews, tokens, evictions, whole collections."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping

from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.reads.components import PLURAL as COMPONENTS
from orchestrator.apiserver.reads.measured import METRICS_GROUP
from orchestrator.apiserver.special.reviews import KINDS as REVIEWS
from orchestrator.client.protocol import Response, Verb

Handler = Callable[[Call], Awaitable[Response]]


class Handlers:
    """Selects a request's handler. ``by_verb`` has the handlers for resources, ``below`` those for subresources."""

    def __init__(
        self,
        by_verb: Mapping[Verb, Handler],
        below: Mapping[tuple[str, Verb], Handler],
        review: Handler,
        measured: Handler,
        components: Handler,
    ) -> None:
        self._by_verb = by_verb
        self._below = below
        self._review = review
        self._measured = measured
        self._components = components

    def of(self, call: Call) -> Handler:
        """Raises MethodNotAllowed."""
        resource = call.resource
        if call.subresource:
            found = self._below.get((call.subresource, call.verb))
        elif not isinstance(resource, CustomResource) and resource.kind in REVIEWS:
            found = self._review
        elif resource.group == METRICS_GROUP:
            found = self._measured
        elif resource.plural == COMPONENTS and not resource.group and call.verb in (Verb.GET, Verb.LIST):
            found = self._components
        else:
            found = self._by_verb.get(call.verb)
        if found is None:
            raise errors.method_not_allowed(resource.group, resource.plural, call.verb)
        return found
