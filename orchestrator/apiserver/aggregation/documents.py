"""Adds aggregated APIs to the documents at ``/apis``, ``/apis/GROUP`` and ``/openapi/v3``. Pure."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace

import orjson

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.aggregation.definition import AggregatedApi
from orchestrator.apiserver.aggregation.discovery import with_groups, with_items
from orchestrator.apiserver.http.plain import Document, tag_of


def with_apis(path: str, document: Document | None, apis: Collection[AggregatedApi]) -> Document | None:
    """Adds the aggregated ``apis`` to this server's document for ``path``, if that document lists such APIs."""
    match path.strip("/").split("/"):
        case ["apis"]:
            assert document is not None
            found = orjson.loads(document.body)
            if "items" in found:
                return _changed(document, {**found, "items": with_items(found["items"], apis)})
            return _changed(document, {**found, "groups": with_groups(found["groups"], apis)})
        case ["apis", group]:
            own = [api for api in apis if api.group == group and api.available]
            if not own:
                return document
            held = [orjson.loads(document.body)] if document is not None else []
            [found] = with_groups(held, own)
            return _changed(document or Document(b""), {"kind": "APIGroup", "apiVersion": "v1", **found})
        case ["openapi", "v3"]:
            assert document is not None
            found = orjson.loads(document.body)
            for api in apis:
                name = f"apis/{api.group}/{api.version}"
                found["paths"][name] = {"serverRelativeURL": f"/openapi/v3/{name}"}
            return _changed(document, found)
    return document


def _changed(document: Document, found: Object) -> Document:
    body = orjson.dumps(found)
    return replace(document, body=body, etag=tag_of(body) if document.etag else "")
