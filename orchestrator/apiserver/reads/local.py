"""Serves the GET of one stored object to an HTTP server in the same process, without a message or a task.

The request passes the same flow control, auditor and authorizer as a message. Whenever one of these or the store would
have to wait, the reader declines before it has any effect, and the HTTP server sends the message.
"""

from dataclasses import dataclass
from typing import TYPE_CHECKING

from actors import Clock
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apiserver.authorization.authorizer import Authorizer, attributes_of
from orchestrator.apiserver.call import Call, error_response
from orchestrator.apiserver.flowcontrol.control import FlowControl
from orchestrator.apiserver.handler_table import HandlerTable
from orchestrator.apiserver.resource_lookup import resolve_resource
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.versions import convert_stored_object, get_conversion
from orchestrator.client.protocol import ApiRequest, Batch, Response, Verb
from orchestrator.store.protocol import Value

if TYPE_CHECKING:
    from orchestrator.apiserver.audit.audit import RequestAuditor


@dataclass(frozen=True, slots=True)
class LocalReader:
    """The parts of a running API server that a GET needs."""

    kinds: ResourceCatalog
    handlers: HandlerTable
    storage: StoreClient
    authorizer: Authorizer
    flows: FlowControl | None
    audit: RequestAuditor | None
    clock: Clock

    def serve_nowait(self, message: ApiRequest) -> Response | None:
        """The response to a request of an HTTPS client; None if the request has to be sent as a message."""
        call = self._resolve_stored_get(message)
        reply = None if call is None else self.storage.get_nowait((call.key,))
        if call is None or reply is None:
            return None
        value = reply.values[0]
        if self.flows is None:
            return self._audit_and_respond(message, call, value, None)
        if not self.flows.ready:
            return None
        ticket = self.flows.classify_request(message.identity, attributes_of(message.request))
        if not ticket.take_nowait():
            return None
        try:
            return self._audit_and_respond(message, call, value, ticket.uids)
        finally:
            ticket.release()

    def _resolve_stored_get(self, message: ApiRequest) -> Call | None:
        """The call of a request that reads one current object and needs no webhook; None for any other request."""
        identity, request = message.identity, message.request
        if request.verb is not Verb.GET or request.options.at or self.authorizer.needs_prefetch(identity):
            return None
        try:
            resource = resolve_resource(self.kinds, request)
            call = Call(identity, request, resource, self.clock.time())
            reads_store = self.handlers.is_stored_get(call)
        except errors.StatusError:
            return None
        has_conversion_webhook = isinstance(resource, CustomResource) and resource.webhook is not None
        return call if reads_store and not has_conversion_webhook else None

    def _audit_and_respond(
        self, message: ApiRequest, call: Call, value: Value | None, flow: tuple[str, str] | None
    ) -> Response:
        if self.audit is None:
            return self._respond(call, value, flow)
        records = self.audit.begin_records([Batch(message.identity, [message.request])], message.origin)
        call.record = records[0]
        response = self._respond(call, value, flow)
        self.audit.finish_records(records, [response])
        return response

    def _respond(self, call: Call, value: Value | None, flow: tuple[str, str] | None) -> Response:
        try:
            self.authorizer.authorize_call(call)
            if value is None:
                raise call.not_found()
        except errors.StatusError as error:
            refusal = error_response(error)
            return Response(refusal.code, body=refusal.body, flow=flow)
        encoded = convert_stored_object(get_conversion(call.resource), to_encoded_object(value))
        return Response(200, encoded.revision, encoded, flow=flow)
