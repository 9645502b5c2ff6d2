"""Where requests over HTTPS enter the server: each waits for its turn by the priority levels."""

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object, encode_part
from orchestrator.apiserver.authorization.authorizer import Authorizer
from orchestrator.apiserver.authorization.rbac import SUPERUSERS, RequestAttributes
from orchestrator.apiserver.call import error_response
from orchestrator.apiserver.flowcontrol.control import GROUP, SCHEMAS, FlowControl
from orchestrator.apiserver.frontend_messages import Authorize, Authorized
from orchestrator.apiserver.writes.dispatcher import RequestDispatcher
from orchestrator.client.protocol import (
    ApiRequest,
    Identity,
    PatchType,
    Request,
    Response,
    ResponseDetail,
    Target,
    Verb,
)

API_SERVER_IDENTITY = Identity("system:apiserver", (SUPERUSERS,))
"""The user as which the server writes the status of FlowSchemas."""


class FlowControlGate:
    def __init__(self, flows: FlowControl, requests: RequestDispatcher, authorizer: Authorizer) -> None:
        self._flows = flows
        self._requests = requests
        self._authorizer = authorizer
        flows.write_status = self._write_schema_status

    def must_defer(self, message: ApiRequest) -> bool:
        """Whether the message has to wait, because the FlowSchemas and priority levels are not loaded yet."""
        return message.identity.remote and not self._flows.ready

    async def load_config_and_submit(self, message: ApiRequest) -> Response:
        try:
            await self._flows.start()
        except errors.StatusError as error:
            return error_response(error)
        return await self._requests.serve_request(message)

    async def authorize_path(self, message: Authorize) -> Authorized:
        """Authorize a request for a path, once its priority level has a seat."""
        attributes = RequestAttributes(message.verb, path=message.path)
        try:
            await self._flows.start()
            ticket = self._flows.classify_request(message.identity, attributes)
            await ticket.take()
        except errors.StatusError as error:
            return Authorized(error.status)
        try:
            reply = await self._authorizer.build_reply(message.identity, attributes)
        finally:
            ticket.release()
        return Authorized(reply.status, ticket.uids, reply.decision)

    def _write_schema_status(self, name: str, status: Object) -> None:
        """Write the status of a FlowSchema."""
        target = Target(GROUP, "v1", SCHEMAS, "", name, "status")
        body = encode_part({"status": status})
        request = Request(Verb.PATCH, target, body, PatchType.STRATEGIC, want=ResponseDetail.REVISION)
        self._requests.serve_request(ApiRequest(API_SERVER_IDENTITY, request))
