"""Tries a connection to a port of a pod for a diagnosis, with the rights of the user who asks."""

from collections.abc import Awaitable, Callable

from actors import Actor, Ref
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.frontend_messages import LocatePod, PodLocation, ServerRequest
from orchestrator.apiserver.http.audit import audit_additional_read
from orchestrator.apiserver.streaming.sink import KubeletSession
from orchestrator.client.kinds import PODS
from orchestrator.client.nodes.sessions import OpenPort
from orchestrator.client.protocol import Identity
from orchestrator.diagnostics.search import FORBIDDEN, Connect

Connector = Callable[[Connect], Awaitable[object]]
REQUEST_SECONDS = 10.0


async def try_connection(actor: Actor, api: Ref[ServerRequest], identity: Identity, query: Connect) -> object:
    """The response to ``query``. Authorization and admission are those of a port-forward."""
    request = LocatePod(identity, "create", query.namespace, query.pod, "portforward", "", {"ports": [query.port]})
    location: PodLocation = await api.ask(request, REQUEST_SECONDS)
    audit_additional_read(api, PODS.target(query.namespace, query.pod, "portforward"), location.status)
    if location.node is None:
        return FORBIDDEN if (location.status or {}).get("code") == 403 else None
    try:
        async with KubeletSession(actor) as session:
            await session.open(location.node, OpenPort(location.pod_uid, query.port, session.sink))
    except StatusError as error:
        return error.message or "no answer"
    return ""
