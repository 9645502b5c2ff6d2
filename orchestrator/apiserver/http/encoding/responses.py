"""Encodes a ``Response`` as an HTTP response in the requested format."""

from __future__ import annotations

import gzip
from collections.abc import Callable, Sequence
from functools import partial

import msgspec
import orjson
from aiohttp import web

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.work_budget import charge_work
from orchestrator.apiserver.http.encoding.conversion import indent_json, json_to_protobuf, json_to_yaml
from orchestrator.apiserver.http.encoding.json_cache import JsonCache, escape_like_go, put_type_meta_first
from orchestrator.apiserver.http.encoding.list_cache import ListCacheEntry
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, YAML, MediaType
from orchestrator.apiserver.http.encoding.shards import ShardSelector, parse_shard_selector
from orchestrator.apiserver.http.encoding.sliced_list import SlicedList
from orchestrator.apiserver.http.encoding.tables import (
    build_list_metadata,
    build_partial_metadata,
    build_table,
    convert_scale,
)
from orchestrator.apiserver.offloading import Offloader, iter_slices
from orchestrator.client.protocol import Response, Verb
from orchestrator.version import DEFAULT_MINOR

GZIP_FROM_BYTES = 128 * 1024
"""Smaller responses are not compressed (upstream's limit)."""
GZIP_HEADERS = {"Content-Encoding": "gzip", "Vary": "Accept-Encoding"}

FLOW_HEADERS = ("X-Kubernetes-PF-FlowSchema-UID", "X-Kubernetes-PF-PriorityLevel-UID")
"""Headers with the uids of the FlowSchema and the PriorityLevelConfiguration that applied to the request."""
MAX_WARNING_CHARACTERS = 4096
"""The total length of a response's warnings. Beyond it, each is cut to ``CUT_WARNING_CHARACTERS``, as upstream."""
CUT_WARNING_CHARACTERS = 256
GZIP_MICROSECONDS_PER_BYTE = 0.03

_decode = msgspec.msgpack.Decoder().decode


class ResponseFormat(msgspec.Struct, frozen=True):
    """The requested response format. ``include``: the query parameter ``includeObject`` of Tables."""

    media: MediaType
    pretty: bool = False
    gzip: bool = False
    include: str = "Metadata"
    minor: int = DEFAULT_MINOR
    """The version of Kubernetes whose protobuf messages are written."""
    shard: ShardSelector | None = None


def select_shard(view: ResponseFormat, verb: Verb, selector: str) -> ResponseFormat:
    """The format with the ``shardSelector`` of a request. Raises BadRequest."""
    if selector and verb is Verb.DELETECOLLECTION:
        raise errors.bad_request("Podium cannot delete one shard: list the shard, and delete its objects")
    if not selector or verb not in (Verb.LIST, Verb.WATCH):
        return view
    return msgspec.structs.replace(view, shard=parse_shard_selector(selector))


async def build_http_response(
    response: Response,
    view: ResponseFormat,
    resource: Resource,
    cache: JsonCache,
    now: float,
    offloader: Offloader,
    entry: ListCacheEntry | None = None,
) -> web.Response:
    """The HTTP response to a resource request."""
    headers = {}
    body: bytes | SlicedList
    if response.code >= 400 or response.body:
        document: Object = _decode(response.body)
        retry = (document.get("details") or {}).get("retryAfterSeconds") if response.code >= 400 else None
        if retry:
            headers["Retry-After"] = str(retry)
        if view.media.as_kind in ("Table", "PartialObjectMetadata") and document.get("kind") == "Scale":
            version = view.media.parameters.get("v", "v1")
            document = convert_scale(document, view.media.as_kind, now, include=view.include, version=version)
        elif view.media.as_kind and response.code < 400 and document.get("kind") != "Status":
            raise errors.not_acceptable((JSON, YAML, PROTOBUF))
        body = escape_like_go(orjson.dumps(document))
    elif response.items is not None:
        body = await _encode_list(response, view, resource, cache, now, entry, offloader)
    elif response.object is not None:
        body = await offloader.run(_encode_object, response.object, view, resource, cache, now)
    else:
        body = b"{}"
    http_response = await offloader.run(build_document_response, response.code, body, view, headers)
    if response.flow is not None:
        http_response.headers.update(zip(FLOW_HEADERS, response.flow, strict=True))
    if response.warnings:
        add_warning_headers(http_response, response.warnings)
    return http_response


def add_warning_headers(http_response: web.StreamResponse, warnings: Sequence[str]) -> None:
    for warning in _truncate_warnings(warnings):
        http_response.headers.add("Warning", f'299 - "{escape_header_text(warning)}"')


def _truncate_warnings(warnings: Sequence[str]) -> Sequence[str]:
    if sum(map(len, warnings)) <= MAX_WARNING_CHARACTERS:
        return warnings
    kept: list[str] = []
    length = 0
    for warning in warnings:
        if length >= MAX_WARNING_CHARACTERS:
            break
        kept.append(warning[:CUT_WARNING_CHARACTERS])
        length += len(kept[-1])
    return kept


def build_document_response(
    code: int, body: bytes | SlicedList, view: ResponseFormat, headers: dict[str, str]
) -> web.Response:
    """An HTTP response from JSON bytes; depending on ``view`` indented, converted to YAML or compressed."""
    content_type, body = _convert_body_format(body, view)
    if _should_compress(body, view):
        body = _compress_body(body)
        headers = headers | GZIP_HEADERS
    return web.Response(status=code, body=body, content_type=content_type, headers=headers)


def _convert_body_format(body: bytes | SlicedList, view: ResponseFormat) -> tuple[str, bytes]:
    """The content type, and the JSON body converted to it."""
    if view.media.type == YAML:
        return YAML, json_to_yaml(body)
    if view.media.type == PROTOBUF:
        return PROTOBUF, json_to_protobuf(body, view.minor)
    if view.pretty:
        return JSON, indent_json(body)
    return JSON, body.encode_json() if isinstance(body, SlicedList) else body + b"\n"


def _should_compress(body: bytes, view: ResponseFormat) -> bool:
    return view.gzip and len(body) > GZIP_FROM_BYTES


def _compress_body(body: bytes) -> bytes:
    charge_work(len(body) * GZIP_MICROSECONDS_PER_BYTE)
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
            return escape_like_go(orjson.dumps(table))
        case "PartialObjectMetadata":
            return escape_like_go(orjson.dumps(build_partial_metadata(encoded, version)))
    return cache.get(encoded, resource.api_version)


async def _encode_list(
    response: Response,
    view: ResponseFormat,
    resource: Resource,
    cache: JsonCache,
    now: float,
    entry: ListCacheEntry | None,
    offloader: Offloader,
) -> SlicedList:
    items = response.items or []
    version = view.media.parameters.get("v", "v1")
    metadata = build_list_metadata(response)
    if view.shard is not None:
        batches = iter_slices(items, EncodedObject.count_bytes)
        items = [item async for batch in batches for item in await offloader.run(view.shard.select, batch)]
        metadata.pop("remainingItemCount", None)
        metadata["shardInfo"] = {"selector": str(view.shard)}
    if view.media.as_kind == "Table":
        build = partial(build_table, resource, now=now, include=view.include, version=version)
        head = await offloader.run(build, []) | {"metadata": metadata}
        del head["rows"]
        rows = await _encode_slices(
            items, lambda batch: escape_like_go(orjson.dumps(build(batch)["rows"])[1:-1]), offloader
        )
        return SlicedList(head, "rows", rows)
    if view.media.as_kind.startswith("PartialObjectMetadata"):
        head = {"kind": "PartialObjectMetadataList", "apiVersion": f"meta.k8s.io/{version}", "metadata": metadata}
        return SlicedList(
            head, "items", await _encode_slices(items, partial(_encode_metadata_items, version), offloader)
        )
    head = {"kind": resource.list_kind, "apiVersion": resource.api_version, "metadata": metadata}
    if isinstance(resource, CustomResource):
        metadata.setdefault("continue", "")
    cached_items = entry and entry.get_items_if_current(response.stamp)
    encode = partial(_encode_list_items, resource, cache)
    slices = [cached_items] if cached_items else await _encode_slices(items, encode, offloader)
    if entry is not None:
        entry.store(response.stamp, *slices)
    return SlicedList(head, "items", slices)


async def _encode_slices(
    items: list[EncodedObject], encode: Callable[[Sequence[EncodedObject]], bytes], offloader: Offloader
) -> list[bytes]:
    """The JSON of the items in slices. ``encode`` returns the JSON of one slice's items, separated by commas."""
    return [await offloader.run(encode, batch) async for batch in iter_slices(items, EncodedObject.count_bytes)]


def _encode_metadata_items(version: str, items: Sequence[EncodedObject]) -> bytes:
    return orjson.dumps([build_partial_metadata(item, version) for item in items])[1:-1]


def _encode_list_items(resource: Resource, cache: JsonCache, items: Sequence[EncodedObject]) -> bytes:
    custom = isinstance(resource, CustomResource)
    # Items of a typed list have no kind and apiVersion: the first two keys of the cached JSON, cut off here.
    skipped = 1 if custom else len(orjson.dumps({"kind": resource.kind, "apiVersion": resource.api_version}))
    return b",".join([b"{" + cache.get(item, resource.api_version)[skipped:] for item in items])


def build_status_response(status: Object, view: ResponseFormat) -> web.Response:
    """The HTTP response for a ``Status``, with a ``Retry-After`` header if it has a retry delay."""
    headers = {}
    retry = (status.get("details") or {}).get("retryAfterSeconds")
    if retry:
        headers["Retry-After"] = str(retry)
    return build_document_response(
        int(status.get("code", 500)), escape_like_go(orjson.dumps(put_type_meta_first(status))), view, headers
    )
