"""Performs the reads of a diagnosis by messages to the API server, with the rights of the user who asks."""

from typing import Any

from actors import LoopClock, Ref
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.reason import EXPLAINING_MANAGER
from orchestrator.apimachinery.encoded import EncodedObject, decode_part
from orchestrator.apiserver.frontend_messages import ReadHistory, ReadTimeline, ServerRequest
from orchestrator.apiserver.http.audit import audit_additional_read, get_request_origin
from orchestrator.apiserver.resource_lookup import resolve_resource
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import ApiRequest, Identity, Options, Request, Response, Target, Verb
from orchestrator.client.requests import create, get, list_
from orchestrator.diagnostics.search import (
    FORBIDDEN,
    CheckMissing,
    Connect,
    DryRun,
    ReadAll,
    ReadChange,
    ReadObject,
    ReadObjects,
    ReadQuery,
    ReadTime,
    ReadVersions,
    Subject,
)
from orchestrator.ui.log_tail import LogReader
from orchestrator.ui.versions import encode_version

REQUEST_SECONDS = 30.0
MAX_OBJECTS = 5000
"""The maximum number of objects that one read of a diagnosis returns."""
PAGE_SIZE = 500
"""A complete list is read in pages, because the event loop copies each response in one turn."""


async def perform_read(
    api: Ref[ServerRequest],
    identity: Identity,
    query: ReadQuery,
    now: float | None = None,
    read_log: LogReader | None = None,
) -> Any:
    """Perform one read of a diagnosis as the user ``identity``.

    ``now`` is the cluster's time. It defaults to the time of the event loop. Without ``read_log``, logs are empty.
    """
    match query:
        case ReadObject():
            response = await send_read(api, identity, get(query.kind, query.name, query.namespace))
            if response.code == 403:
                return FORBIDDEN
            return response.object.decode() if response.object is not None else None
        case ReadObjects():
            options = Options(limit=MAX_OBJECTS, label_selector=query.labels, field_selector=query.fields)
            response = await send_read(api, identity, list_(query.kind, query.namespace, options))
            return FORBIDDEN if response.code == 403 else [item.decode() for item in response.items or ()]
        case ReadAll():
            return await _read_all(api, identity, query)
        case ReadTime():
            return LoopClock().time() if now is None else now
        case DryRun():
            options = Options(dry_run=True, field_manager=EXPLAINING_MANAGER)
            response = await send_read(
                api, identity, create(query.kind, query.manifest, query.namespace, options=options)
            )
            return decode_part(response.body) if response.code >= 400 else None
        case CheckMissing():
            response = await send_read(api, identity, get(query.kind, query.name, query.namespace))
            return FORBIDDEN if response.code == 403 else response.code == 404
        case ReadVersions():
            target = query.kind.target(query.namespace, query.name)
            history = await api.ask(
                ReadHistory(identity, target, query.limit, query.status, query.before), REQUEST_SECONDS
            )
            audit_additional_read(api, target, history.status)
            return [encode_version(version) for version in history.versions]
        case ReadChange(revision=revision):
            timeline = await api.ask(ReadTimeline(identity, after=revision - 1, before=revision + 1), REQUEST_SECONDS)
            for change in timeline.changes[:1]:
                audit_additional_read(api, change.target)
            return next((_to_subject(change.target, change.kind) for change in timeline.changes), None)
        case Connect():
            return None
    return "" if read_log is None else await read_log(query)


async def _read_all(api: Ref[ServerRequest], identity: Identity, query: ReadAll) -> object:
    items: list[EncodedObject] = []
    token = ""
    while len(items) < query.limit:
        limit = min(PAGE_SIZE, query.limit - len(items))
        options = Options(limit=limit, continue_token=token, label_selector=query.labels, field_selector=query.fields)
        response = await send_read(api, identity, list_(query.kind, query.namespace, options))
        if response.items is None:
            return FORBIDDEN if response.code == 403 else None
        items += response.items
        if not (token := response.continue_token):
            return items
    return None


async def send_read(api: Ref[ServerRequest], identity: Identity, request: Request) -> Response:
    """Send a read for the current HTTP request. The audit log records it with that request's ID, address and user."""
    response: Response = await api.ask(ApiRequest(identity, request, origin=get_request_origin()), REQUEST_SECONDS)
    return response


def resolve_subject(target: Target, kinds: ResourceCatalog) -> Subject:
    """The object at ``target``, with its kind. Raises NotFound."""
    return _to_subject(target, resolve_resource(kinds, Request(Verb.GET, target)).kind)


def _to_subject(target: Target, kind: str) -> Subject:
    target_kind = Kind(target.group, target.version, target.resource, kind, bool(target.namespace))
    return Subject(target_kind, target.namespace, target.name)
