"""The HTTPS server of a run, which reports the operator's requests to the journal."""

import msgspec
from aiohttp import web

from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.routing import Exchange, Handler
from orchestrator.client.protocol import ApiRequest, Request, Response, Verb
from orchestrator.embedding.https_server import STREAMING_SUBRESOURCES, EmbeddedServer, describe_call
from orchestrator.embedding.injection.active_faults import READ_VERBS
from orchestrator.testing.explore.playing.observation import Journal

REFUSAL_CODES = (400, 403, 405, 413, 415, 422)
"""A conflict and a missing object are part of an operator's normal work."""


def build_server_type(journal: Journal, user: str) -> type[EmbeddedServer]:
    """``user`` is the operator."""

    class ObservingServer(EmbeddedServer):
        async def intercept_request(self, call_next: Handler, exchange: Exchange) -> web.StreamResponse:
            if exchange.user.user != user:
                return await super().intercept_request(call_next, exchange)
            [request] = describe_call(exchange.request, exchange.user, None).requests
            journal.record_request(request, exchange.request.query.get("resourceVersion"))
            is_short = request.verb is not Verb.WATCH and request.target.subresource not in STREAMING_SUBRESOURCES
            journal.open_requests += is_short
            try:
                response = await super().intercept_request(call_next, exchange)
            except errors.StatusError as error:
                _record_error(journal, request, error.code, error.status.get("message", ""))
                raise
            finally:
                journal.open_requests -= is_short
            if response.status == 403 and isinstance(body := getattr(response, "body", None), bytes):
                journal.record_forbidden(request, body.decode(errors="replace"))
            return response

        async def call_api_server(self, request: web.BaseRequest, call: ApiRequest, seconds: float) -> Response:
            response = await super().call_api_server(request, call, seconds)
            if call.identity.user == user:
                _record_response(journal, call.request, response)
            return response

    return ObservingServer


def _record_response(journal: Journal, request: Request, response: Response) -> None:
    """Raises ``StatusError`` for the read that the plan lets fail."""
    if request.verb in (Verb.GET, Verb.LIST):
        if journal.record_read(request, is_found=bool(response.object or response.items)):
            raise errors.internal("injected fault")
    elif response.code >= 400 and not request.options.dry_run:
        _record_error(journal, request, response.code, msgspec.msgpack.decode(response.body).get("message", ""))


def _record_error(journal: Journal, request: Request, code: int, message: str) -> None:
    journal.record_forbidden(request, message)
    lacks_kind_or_namespace = (
        code == 404 and request.verb is not Verb.DELETE and f'"{request.target.name}"' not in message
    )
    if request.verb not in READ_VERBS and (code in REFUSAL_CODES or lacks_kind_or_namespace):
        journal.record_refusal(request, message)
