"""Encodes a ``Response`` as an HTTP response in the requested format."""

from collections.abc import Sequence

import msgspec
import orjson
from aiohttp import web

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apimachinery.quoting import escape_like_go
from orchestrator.apiserver.http.encoding.conversion import indent_json, json_to_protobuf, json_to_yaml
from orchestrator.apiserver.http.encoding.forms import select_form, select_json_form
from orchestrator.apiserver.http.encoding.gzip_stream import GZIP_FROM_BYTES, compress_body, compress_if_large
from orchestrator.apiserver.http.encoding.json_cache import put_type_meta_first
from orchestrator.apiserver.http.encoding.list_cache import ListCacheEntry
from orchestrator.apiserver.http.encoding.lists import ListStream, encode_items, join_items
from orchestrator.apiserver.http.encoding.negotiation import JSON, PROTOBUF, YAML, MediaType, parse_accept
from orchestrator.apiserver.http.encoding.object_cache import ObjectCache
from orchestrator.apiserver.http.encoding.protobuf import has_protobuf
from orchestrator.apiserver.http.encoding.shards import ShardSelector, parse_shard_selector
from orchestrator.apiserver.http.encoding.sliced_list import SlicedList
from orchestrator.apiserver.http.encoding.tables import (
    TableEncoder,
    build_list_metadata,
    convert_scale,
)
from orchestrator.apiserver.http.limits.slow_readers import WRITE_BYTES, LargeResponse
from orchestrator.apiserver.offloading import Offloader, iter_slices
from orchestrator.client.protocol import Response, Verb
from orchestrator.version import DEFAULT_MINOR

GZIP_HEADERS = {"Content-Encoding": "gzip", "Vary": "Accept-Encoding"}

FLOW_HEADERS = ("X-Kubernetes-PF-FlowSchema-UID", "X-Kubernetes-PF-PriorityLevel-UID")
"""Headers with the uids of the FlowSchema and the PriorityLevelConfiguration that applied to the request."""
MAX_WARNING_CHARACTERS = 4096
"""The total length of a response's warnings. Beyond it, each is cut to ``CUT_WARNING_CHARACTERS``, as upstream."""
CUT_WARNING_CHARACTERS = 256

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


def prefer_protobuf(view: ResponseFormat, resource: Resource, accept: str) -> ResponseFormat:
    """Choose protobuf for a list or a watch if the client prefers it. client-go decodes JSON six times as slowly."""
    media = next(iter(parse_accept(accept)), view.media)
    if media.type == PROTOBUF and not media.as_kind and has_protobuf(resource, media):
        return msgspec.structs.replace(view, media=media)
    return view


async def build_http_response(
    response: Response,
    view: ResponseFormat,
    resource: Resource,
    cache: ObjectCache,
    now: float,
    offloader: Offloader,
    entry: ListCacheEntry | None = None,
) -> web.StreamResponse:
    """The HTTP response to a resource request."""
    if response.items is not None and response.code < 400 and not response.body:
        stream = await _encode_list(response, view, resource, cache, now, entry, offloader)
        http_response = await _build_list_response(response.code, stream, view, offloader)
    else:
        http_response = await offloader.run(_build_single_response, response, view, resource, cache, now)
    if response.flow is not None:
        headers = http_response.headers
        headers[FLOW_HEADERS[0]], headers[FLOW_HEADERS[1]] = response.flow
    if response.warnings:
        add_warning_headers(http_response, response.warnings)
    return http_response


def _build_single_response(
    response: Response, view: ResponseFormat, resource: Resource, cache: ObjectCache, now: float
) -> web.Response:
    """The response with a stored object, a ``Status`` or another document."""
    headers = {}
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
    elif response.object is not None:
        body = _encode_object(response.object, view, resource, cache, now)
    else:
        body = b"{}"
    return build_document_response(response.code, body, view, headers)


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
    if view.gzip and len(body) > GZIP_FROM_BYTES:
        body = compress_body(body)
        headers = headers | GZIP_HEADERS
    return web.Response(status=code, body=body, content_type=content_type, headers=headers)


def _convert_body_format(body: bytes | SlicedList, view: ResponseFormat) -> tuple[str, bytes]:
    """The content type, and the JSON body converted to it."""
    if view.media.type == YAML or isinstance(body, SlicedList):
        return YAML, json_to_yaml(body)
    if view.pretty and view.media.type != PROTOBUF:
        return JSON, indent_json(body)
    if view.media.type == PROTOBUF:
        return PROTOBUF, json_to_protobuf(body, view.minor)
    return JSON, body + b"\n"


async def _build_list_response(
    code: int, stream: ListStream, view: ResponseFormat, offloader: Offloader
) -> web.StreamResponse:
    if view.media.type == YAML:
        return await offloader.run(build_document_response, code, await stream.collect(), view, {})
    if view.media.type == PROTOBUF:
        source = stream.iter_protobuf(view.minor)
    else:
        source = stream.iter_indented_json() if view.pretty else stream.iter_json()
    pieces, is_compressed = await compress_if_large(source) if view.gzip else ([piece async for piece in source], False)
    headers = {"Content-Type": view.media.type} | (GZIP_HEADERS if is_compressed else {})
    if sum(map(len, pieces)) > WRITE_BYTES:
        return LargeResponse(code, headers, pieces)
    return web.Response(status=code, body=b"".join(pieces), headers=headers)


def escape_header_text(text: str) -> str:
    """Escape text for a quoted string in an HTTP header."""
    return text.replace("\\", "\\\\").replace('"', '\\"').replace("\n", " ").replace("\r", " ")


def _encode_object(
    encoded: EncodedObject, view: ResponseFormat, resource: Resource, cache: ObjectCache, now: float
) -> bytes:
    form = select_json_form(resource, view.media)
    if view.media.as_kind == "Table":
        return TableEncoder(resource, form, view.include, cache.encode_objects).encode_table(encoded, now)
    if view.media.as_kind == "PartialObjectMetadataList":
        if view.media.type == PROTOBUF and isinstance(resource, CustomResource):
            raise errors.not_acceptable((JSON, YAML))
        form = select_json_form(resource, MediaType(JSON))
    return cache.encode_objects(form, [encoded])[0]


async def _encode_list(
    response: Response,
    view: ResponseFormat,
    resource: Resource,
    cache: ObjectCache,
    now: float,
    entry: ListCacheEntry | None,
    offloader: Offloader,
) -> ListStream:
    items = response.items or []
    form = select_form(resource, view.media, view.minor)
    metadata = build_list_metadata(response)
    if view.shard is not None:
        batches = iter_slices(items, EncodedObject.count_bytes)
        items = [item async for batch in batches for item in await offloader.run(view.shard.select, batch)]
        response = msgspec.structs.replace(response, items=items)
        metadata.pop("remainingItemCount", None)
        metadata["shardInfo"] = {"selector": str(view.shard)}
    if view.media.as_kind == "Table":
        table = TableEncoder(resource, form, view.include, cache.encode_slice)
        batches = iter_slices(items, EncodedObject.count_bytes)
        rows = (await offloader.run(table.encode_rows, batch, now) async for batch in batches)
        return ListStream(await offloader.run(table.build_head, metadata), "rows", rows)
    if isinstance(resource, CustomResource) and not form.is_partial:
        metadata.setdefault("continue", "")
    kind = "PartialObjectMetadataList" if form.is_partial else resource.list_kind
    slices = (
        join_items(resource, form, texts) async for texts in encode_items(response, form, cache, entry, offloader)
    )
    return ListStream({"kind": kind, "apiVersion": form.api_version, "metadata": metadata}, "items", slices)


def build_status_response(status: Object, view: ResponseFormat) -> web.Response:
    """The HTTP response for a ``Status``, with a ``Retry-After`` header if it has a retry delay."""
    headers = {}
    retry = (status.get("details") or {}).get("retryAfterSeconds")
    if retry:
        headers["Retry-After"] = str(retry)
    return build_document_response(
        int(status.get("code", 500)), escape_like_go(orjson.dumps(put_type_meta_first(status))), view, headers
    )
