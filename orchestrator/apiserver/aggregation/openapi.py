"""``/openapi/v2`` with the types of aggregated APIs, which their servers describe at the same path."""

from collections.abc import Collection, Sequence

import orjson

from actors import Context, Ref
from orchestrator.api.openapi import protobuf as openapi_protobuf
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.webhooks.denials import CallFailed
from orchestrator.apiserver.aggregation.checks import CHECKER
from orchestrator.apiserver.aggregation.connections import fetch_as_user
from orchestrator.apiserver.aggregation.definition import AggregatedApi
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.apiserver.frontend_messages import FindServer, FoundServer, ServerRequest
from orchestrator.apiserver.http.documents.server_documents import Document, build_tagged_document, wants_protobuf
from orchestrator.client.protocol import Target

PATH = "/openapi/v2"
CACHE_SECONDS = 60.0
"""How long the OpenAPI document of an aggregated API server is cached."""


class OpenApiAggregator:
    """Fetches and merges the OpenAPI documents of aggregated APIs for one ``HttpServer``. ``api`` finds their
    servers."""

    def __init__(self, context: Context, api: Ref[ServerRequest], proxy: FrontProxy | None) -> None:
        self._context = context
        self._api = api
        self._proxy = proxy
        self._fetched: dict[tuple[str, str], tuple[float, bytes]] = {}
        """The last description of each API, and when it was read."""
        self._merged_cache: dict[bool, tuple[tuple[str, Sequence[bytes]], Document]] = {}
        """The last merged document, in JSON and in protobuf, with the inputs from which it was merged."""

    async def get_merged_document(
        self, local_document: Document, accept: str, apis: Collection[AggregatedApi]
    ) -> Document:
        """This server's OpenAPI document (``local_document``, in JSON), merged with the paths and types of the
        available ``apis``."""
        for name in self._fetched.keys() - {(api.group, api.version) for api in apis}:
            del self._fetched[name]
        available = [api for api in apis if api.available]
        others = [await self._get_api_document(api) for api in available]
        source, protobuf = (local_document.etag, others), wants_protobuf(accept)
        last = self._merged_cache.get(protobuf)
        if last is None or last[0] != source:
            roots = [f"/apis/{api.group}/{api.version}/" for api in available]
            document = await self._context.blocking(_merge_documents, local_document.body, roots, others, protobuf)
            last = self._merged_cache[protobuf] = (source, document)
        return last[1]

    async def _get_api_document(self, api: AggregatedApi) -> bytes:
        """The OpenAPI document of an API's server; b"" if it has none."""
        import aiohttp

        name, now = (api.group, api.version), self._context.clock.monotonic()
        fetched_at, content = self._fetched.get(name, (0.0, b""))
        if name in self._fetched and now - fetched_at < CACHE_SECONDS:
            return content
        location: FoundServer = await self._api.ask(FindServer(CHECKER, "get", Target(api.group, api.version, "")))
        if location.server is not None:
            try:
                code, body = await fetch_as_user(
                    location.server, (location.host, location.port), PATH, CHECKER, self._proxy
                )
                content = body if code == 200 else b""
            except (CallFailed, aiohttp.ClientError, OSError) as error:
                self._context.log.warning("an API has no description", api=api.group, reason=str(error))
        self._fetched[name] = now, content
        return content


def _merge_documents(local_body: bytes, roots: Sequence[str], others: Sequence[bytes], protobuf: bool) -> Document:
    """Merge ``others`` into this server's document. If both define a type, such as ObjectMeta, this server's wins."""
    merged = orjson.loads(local_body)
    for root, text in zip(roots, others, strict=True):
        described = _parse_document(text)
        paths = described.get("paths") or {}
        merged["paths"] |= {path: paths[path] for path in paths if f"{path}/".startswith(root)}
        merged["definitions"] = {**(described.get("definitions") or {}), **merged["definitions"]}
    if protobuf:
        return build_tagged_document(openapi_protobuf.encode_document(merged), openapi_protobuf.CONTENT_TYPE)
    return build_tagged_document(orjson.dumps(merged))


def _parse_document(text: bytes) -> Object:
    try:
        document = orjson.loads(text)
    except orjson.JSONDecodeError:
        return {}
    return document if isinstance(document, dict) else {}
