"""The HTTP route at which a machine asks to become a member, and the messages behind that route."""

from functools import partial

import msgspec
from aiohttp import web

from actors import ActorError, Ask, Ref, Refused
from orchestrator.apimachinery import errors
from orchestrator.apiserver.http.limits.bodies import read_body
from orchestrator.apiserver.http.routing import Access, Exchange, Route
from orchestrator.client.nodes.joining import MEMBERS_PATH, NODE_NAME_SYNTAX, Admission, AdmissionRequest, is_older
from orchestrator.cluster.members.location import parse_peer_address
from orchestrator.version import __version__

ADMISSION_ACTOR = "admission"
ADMISSION_SECONDS = 50.0
CONFLICT = "conflict"
"""The code of a refusal that a repeated request would meet again."""
PROOF_REQUIRED = "proof required"
"""The code of a refusal whose message is the URL of the etcd to which the machine must write first."""


class AdmitMember(Ask[Admission], wire_name="orchestrator.cluster.members.AdmitMember"):
    """Asks to add a learner. ``server_host`` is the address at which the new member has reached this machine."""

    address: str
    node_name: str
    server_host: str
    rejoins: bool = False
    etcd_proof: str = ""


def build_admission_route(admission: Ref[AdmitMember]) -> Route:
    return Route(("POST",), MEMBERS_PATH, partial(serve_admission, admission), Access.PATH_AUTHORIZED)


async def serve_admission(admission: Ref[AdmitMember], exchange: Exchange) -> web.Response:
    """Responds with 409 if the request is refused, 428 if it lacks a proof, and 503 if it should be repeated."""
    request = parse_admission_request(await read_body(exchange.request))
    if is_older(request.release, __version__):
        raise errors.status(409, "Conflict", f"a new member needs Podium {__version__}: upgrade this machine first")
    server_host = exchange.request.get_extra_info("sockname", ("127.0.0.1",))[0]
    try:
        message = AdmitMember(request.address, request.node_name, server_host, request.rejoins, request.etcd_proof)
        reply = await admission.ask(message, ADMISSION_SECONDS)
    except Refused as refusal:
        if refusal.code == PROOF_REQUIRED:
            reason = "a cluster on etcd admits members only through `podium join --control-plane`"
            raise errors.status(428, "PreconditionRequired", reason, {"name": refusal.message}) from refusal
        if refusal.code == CONFLICT:
            raise errors.status(409, "Conflict", refusal.message) from refusal
        raise errors.service_unavailable(refusal.message) from refusal
    except ActorError as error:
        raise errors.service_unavailable("the server is starting, or is not a daemon that admits members") from error
    return web.Response(body=msgspec.json.encode(reply), content_type="application/json")


def parse_admission_request(body: bytes) -> AdmissionRequest:
    try:
        request = msgspec.json.decode(body, type=AdmissionRequest)
        parse_peer_address(request.address)
    except (ValueError, RecursionError) as error:
        raise errors.bad_request(f"invalid request for membership: {error}") from error
    if request.node_name and not NODE_NAME_SYNTAX.fullmatch(request.node_name):
        raise errors.bad_request("invalid request for membership: nodeName is not the name of a node")
    return request
