"""Adds aggregated APIs to the documents at ``/apis``, ``/apis/GROUP`` and ``/openapi/v3``. Pure."""

from collections.abc import Collection
from dataclasses import replace

import orjson

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.aggregation.definition import AggregatedApi
from orchestrator.apiserver.aggregation.discovery import merge_api_groups, merge_discovery_items
from orchestrator.apiserver.http.documents.server_documents import Document, compute_etag


def add_aggregated_apis(path: str, document: Document | None, apis: Collection[AggregatedApi]) -> Document | None:
    """Adds the aggregated ``apis`` to this server's document for ``path``, if that document lists such APIs."""
    match path.strip("/").split("/"):
        case ["apis"]:
            assert document is not None
            content = orjson.loads(document.body)
            if "items" in content:
                return _replace_document_body(
                    document, {**content, "items": merge_discovery_items(content["items"], apis)}
                )
            return _replace_document_body(document, {**content, "groups": merge_api_groups(content["groups"], apis)})
        case ["apis", group]:
            group_apis = [api for api in apis if api.group == group and api.available]
            if not group_apis:
                return document
            local_groups = [orjson.loads(document.body)] if document is not None else []
            [content] = merge_api_groups(local_groups, group_apis)
            return _replace_document_body(
                document or Document(b""), {"kind": "APIGroup", "apiVersion": "v1", **content}
            )
        case ["openapi", "v3"]:
            assert document is not None
            content = orjson.loads(document.body)
            for api in apis:
                name = f"apis/{api.group}/{api.version}"
                content["paths"][name] = {"serverRelativeURL": f"/openapi/v3/{name}"}
            return _replace_document_body(document, content)
    return document


def _replace_document_body(document: Document, content: Object) -> Document:
    body = orjson.dumps(content)
    return replace(document, body=body, etag=compute_etag(body) if document.etag else "")
