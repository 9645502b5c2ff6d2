"""Performs the reads of a diagnosis by messages to the API server, with the rights of the user who asks."""

from __future__ import annotations

from typing import Any

from aiohttp import web

from actors import Ref
from orchestrator.api.custom.catalog import Catalog
from orchestrator.apimachinery import errors
from orchestrator.apiserver.door_messages import ReadHistory, ReadTimeline, ServerRequest
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import ApiRequest, Identity, Options, Target
from orchestrator.client.requests import get, list_
from orchestrator.ui.past import object_of, version_of
from orchestrator.why.search import Lacks, Read, ReadChange, ReadPast, Subject, Wanted

REQUEST_SECONDS = 30.0
MAX_OBJECTS = 5000
"""The maximum number of objects that one read of a diagnosis returns."""


async def read(api: Ref[ServerRequest], who: Identity, wanted: Wanted) -> Any:
    """Perform one read of a diagnosis as the user ``who``. The result omits what that user may not read."""
    match wanted:
        case Read() if wanted.name:
            response = await api.ask(ApiRequest(who, get(wanted.kind, wanted.name, wanted.namespace)), REQUEST_SECONDS)
            return response.object.decode() if response.object is not None else None
        case Read():
            options = Options(limit=MAX_OBJECTS, label_selector=wanted.labels, field_selector=wanted.fields)
            response = await api.ask(ApiRequest(who, list_(wanted.kind, wanted.namespace, options)), REQUEST_SECONDS)
            return [item.decode() for item in response.items or ()]
        case Lacks():
            response = await api.ask(ApiRequest(who, get(wanted.kind, wanted.name, wanted.namespace)), REQUEST_SECONDS)
            return response.code == 404
        case ReadPast():
            target = wanted.kind.target(wanted.namespace, wanted.name)
            history = await api.ask(
                ReadHistory(who, target, wanted.limit, wanted.status, wanted.before), REQUEST_SECONDS
            )
            return [version_of(one) for one in history.versions]
        case ReadChange(revision=revision):
            timeline = await api.ask(ReadTimeline(who, after=revision - 1, before=revision + 1), REQUEST_SECONDS)
            return next((_subject(one.target, one.kind) for one in timeline.changes), None)
    return ""  # No log is returned, because the web page shows logs itself.


def asked_about(request: web.BaseRequest, kinds: Catalog) -> Subject:
    """The object whose path is in the query. Raises BadRequest or NotFound."""
    target = object_of(request)
    resource = kinds.resource(target.group, target.version, target.resource)
    if resource is None:
        raise errors.no_such_route()
    return _subject(target, resource.kind)


def _subject(target: Target, kind: str) -> Subject:
    found = Kind(target.group, target.version, target.resource, kind, bool(target.namespace))
    return Subject(found, target.namespace, target.name)
