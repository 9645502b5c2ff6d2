"""Encodes a ``Response`` as an HTTP response in the requested format."""

from __future__ import annotations

import asyncio
import gzip
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec
import orjson
from aiohttp import web

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.http.encoding.json_cache import JsonCache, put_type_meta_first
from orchestrator.apiserver.http.encoding.list_cache import ListCacheEntry
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, YAML, MediaType
from orchestrator.apiserver.http.encoding.protobuf import json_to_protobuf
from orchestrator.apiserver.http.encoding.tables import build_list_metadata, build_partial_metadata, build_table
from orchestrator.client.protocol import Response

GZIP_FROM_BYTES = 128 * 1024
"""Smaller responses are not compressed (upstream's limit)."""
GZIP_HEADERS = {"Content-Encoding": "gzip", "Vary": "Accept-Encoding"}

FLOW_HEADERS = ("X-Kubernetes-PF-FlowSchema-UID", "X-Kubernetes-PF-PriorityLevel-UID")
"""Headers with the uids of the FlowSchema and the PriorityLevelConfiguration that applied to the request."""
LIST_ITEMS = 64
"""Number of items encoded before yielding to the event loop: encoding a list of all pods can take seconds."""
Blocking = Callable[..., Awaitable[Any]]
"""The type of ``Context.blocking``, which runs a function in a thread."""

_decode = msgspec.msgpack.Decoder().decode


class ResponseFormat(msgspec.Struct, frozen=True):
    """The requested response format. ``include``: the query parameter ``includeObject`` of Tables."""

    media: MediaType
    pretty: bool = False
    gzip: bool = False
    include: str = "Metadata"


async def build_http_response(
    response: Response,
    view: ResponseFormat,
    resource: Resource,
    cache: JsonCache,
    now: float,
    blocking: Blocking,
    entry: ListCacheEntry | None = None,
) -> web.Response:
    """The HTTP response to a resource request. Large bodies are compressed in a thread, by ``blocking``."""
    headers = {}
    if response.code >= 400 or response.body:
        document: Object = _decode(response.body)
        retry = (document.get("details") or {}).get("retryAfterSeconds") if response.code >= 400 else None
        if retry:
            headers["Retry-After"] = str(retry)
        if view.media.as_kind and response.code < 400 and document.get("kind") != "Status":
            raise errors.not_acceptable((JSON, YAML, PROTOBUF))
        body = orjson.dumps(document)
    elif response.items is not None:
        body = await _encode_list(response, view, resource, cache, now, entry)
    elif response.object is not None:
        body = _encode_object(response.object, view, resource, cache, now)
    else:
        body = b"{}"
    if view.media.type == PROTOBUF:
        content_type, body = await blocking(_convert_body_format, body, view)
    else:
        content_type, body = _convert_body_format(body, view)
    if _should_compress(body, view):
        body = await blocking(_compress_body, body)
        headers |= GZIP_HEADERS
    http_response = web.Response(status=response.code, body=body, content_type=content_type, headers=headers)
    if response.flow is not None:
        http_response.headers.update(zip(FLOW_HEADERS, response.flow, strict=True))
    for warning in response.warnings:
        http_response.headers.add("Warning", f'299 - "{escape_header_text(warning)}"')
    return http_response


def build_document_response(code: int, body: bytes, view: ResponseFormat, headers: dict[str, str]) -> web.Response:
    """An HTTP response from JSON bytes; depending on ``view`` indented, converted to YAML or compressed."""
    content_type, body = _convert_body_format(body, view)
    if _should_compress(body, view):
        body = _compress_body(body)
        headers |= GZIP_HEADERS
    return web.Response(status=code, body=body, content_type=content_type, headers=headers)


def _convert_body_format(body: bytes, view: ResponseFormat) -> tuple[str, bytes]:
    """The content type, and the JSON body converted to it."""
    if view.media.type == YAML:
        import yaml  # deferred: the import takes 30 ms

        return YAML, yaml.safe_dump(orjson.loads(body), sort_keys=True).encode()
    if view.media.type == PROTOBUF:
        return PROTOBUF, json_to_protobuf(body)
    if view.pretty:
        return JSON, orjson.dumps(orjson.loads(body), option=orjson.OPT_INDENT_2)
    return JSON, body


def _should_compress(body: bytes, view: ResponseFormat) -> bool:
    return view.gzip and len(body) > GZIP_FROM_BYTES


def _compress_body(body: bytes) -> bytes:
    return gzip.compress(body, 1, mtime=0)


def escape_header_text(text: str) -> str:
    """Escape text for a quoted string in an HTTP header."""
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", " ").replace("\r", " ")


def _encode_object(
    encoded: EncodedObject, view: ResponseFormat, resource: Resource, cache: JsonCache, now: float
) -> bytes:
    version = view.media.parameters.get("v", "v1")
    match view.media.as_kind:
        case "Table":
            table = build_table(resource, [encoded], now, include=view.include, version=version)
            table["metadata"] = {"resourceVersion": str(encoded.revision)}
            return orjson.dumps(table)
        case "PartialObjectMetadata":
            return orjson.dumps(build_partial_metadata(encoded, version))
    return cache.get(encoded, resource.api_version)


async def _encode_list(
    response: Response,
    view: ResponseFormat,
    resource: Resource,
    cache: JsonCache,
    now: float,
    entry: ListCacheEntry | None,
) -> bytes:
    items = response.items or []
    version = view.media.parameters.get("v", "v1")
    metadata = build_list_metadata(response)
    if view.media.as_kind == "Table":
        table = build_table(resource, items[:LIST_ITEMS], now, include=view.include, version=version)
        for start in range(LIST_ITEMS, len(items), LIST_ITEMS):
            await asyncio.sleep(0)
            batch = items[start : start + LIST_ITEMS]
            table["rows"] += build_table(resource, batch, now, include=view.include, version=version)["rows"]
        return orjson.dumps(table | {"metadata": metadata})
    if view.media.as_kind.startswith("PartialObjectMetadata"):
        head = {"kind": "PartialObjectMetadataList", "apiVersion": f"meta.k8s.io/{version}", "metadata": metadata}
        return orjson.dumps(head | {"items": [build_partial_metadata(item, version) for item in items]})
    head = {"kind": resource.list_kind, "apiVersion": resource.api_version, "metadata": metadata}
    if isinstance(resource, CustomResource):
        metadata.setdefault("continue", "")
    encoded_items = (entry and entry.get_items_if_current(response.stamp)) or await _encode_list_items(
        items, resource, cache
    )
    if entry is not None:
        entry.store(response.stamp, encoded_items)
    return b"".join((orjson.dumps(head)[:-1], b',"items":[', encoded_items, b"]}"))


async def _encode_list_items(items: list[EncodedObject], resource: Resource, cache: JsonCache) -> bytes:
    custom = isinstance(resource, CustomResource)
    # Items of a typed list have no kind and apiVersion: the first two keys of the cached JSON, cut off here.
    skipped = 1 if custom else len(orjson.dumps({"kind": resource.kind, "apiVersion": resource.api_version}))
    encoded_items: list[bytes] = []
    for start in range(0, len(items), LIST_ITEMS):
        if start:
            await asyncio.sleep(0)
        batch = items[start : start + LIST_ITEMS]
        encoded_items += [b"{" + cache.get(item, resource.api_version)[skipped:] for item in batch]
    return b",".join(encoded_items)


def build_status_response(status: Object, view: ResponseFormat) -> web.Response:
    """The HTTP response for a ``Status``, with a ``Retry-After`` header if it has a retry delay."""
    headers = {}
    retry = (status.get("details") or {}).get("retryAfterSeconds")
    if retry:
        headers["Retry-After"] = str(retry)
    return build_document_response(
        int(status.get("code", 500)), orjson.dumps(put_type_meta_first(status)), view, headers
    )
