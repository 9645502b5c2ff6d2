"""Sends requests to aggregated APIs for components of the cluster, as the HTTPS server does for clients."""

from collections.abc import Callable, Mapping
from contextlib import AbstractContextManager, nullcontext

import orjson

from actors import Clock, Ref
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.webhooks.client import describe_call_error
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.aggregation.connections import fetch_as_user
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.apiserver.frontend_messages import FindServer, FoundServer, ServerRequest
from orchestrator.client.protocol import Identity, Target, Verb

READ_SECONDS = 10.0
METHODS = {Verb.GET: "GET", Verb.LIST: "GET", Verb.PATCH: "PATCH", Verb.DELETE: "DELETE"}


async def read_aggregated_document(
    api: Ref[ServerRequest],
    identity: Identity,
    proxy: FrontProxy | None,
    clock: Clock,
    target: Target,
    query: Mapping[str, str],
) -> Object:
    """The document at ``target``. ``api`` authorizes ``identity`` and knows the servers. Raises ``StatusError``."""
    verb = Verb.GET if target.name else Verb.LIST
    return await send_aggregated_request(api, identity, proxy, clock, verb, target, query, None)


async def send_aggregated_request(
    api: Ref[ServerRequest],
    identity: Identity,
    proxy: FrontProxy | None,
    clock: Clock,
    verb: Verb,
    target: Target,
    query: Mapping[str, str],
    payload: Object | None,
) -> Object:
    """The document with which the server of ``target`` responds to one of the ``METHODS``. Raises ``StatusError``."""
    import aiohttp

    location: FoundServer = await api.ask(FindServer(identity, verb.value, target), READ_SECONDS)
    if location.status is not None:
        raise errors.from_status(location.status)
    assert location.server is not None
    path = target.path
    # A virtual clock must not advance while a server, which runs in real time, answers.
    outside: Callable[[], AbstractContextManager[None]] = getattr(clock, "outside", nullcontext)
    try:
        with outside():
            status, body = await fetch_as_user(
                location.server,
                (location.host, location.port),
                path,
                identity,
                proxy,
                query=query,
                method=METHODS[verb],
                body=None if payload is None else orjson.dumps(payload),
            )
        document = orjson.loads(body)
    except CallFailed as failure:
        raise errors.service_unavailable(f"{path}: {failure.reason}") from failure
    except (aiohttp.ClientError, OSError) as error:
        raise errors.service_unavailable(f"{path}: {describe_call_error(error)}") from error
    except ValueError as error:
        raise errors.service_unavailable(f"{path}: the response with code {status} is not JSON") from error
    if not 200 <= status < 300:
        if isinstance(document, dict) and document.get("kind") == "Status":
            raise errors.from_status(document)
        raise errors.service_unavailable(f"{path}: the response has code {status}")
    if not isinstance(document, dict):
        raise errors.service_unavailable(f"{path}: the response is not an object")
    return document
