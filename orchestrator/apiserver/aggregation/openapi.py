"""``/openapi/v2`` with the types of aggregated APIs, which their servers describe at the same path."""

from __future__ import annotations

from collections.abc import Collection, Sequence

import orjson

from actors import Context, Ref
from orchestrator.api import openapi_protobuf
from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.admission.webhooks.refusals import CallFailed
from orchestrator.apiserver.aggregation.checks import CHECKER
from orchestrator.apiserver.aggregation.connections import fetch
from orchestrator.apiserver.aggregation.definition import AggregatedApi
from orchestrator.apiserver.aggregation.front_proxy import FrontProxy
from orchestrator.apiserver.door_messages import FindServer, FoundServer, ServerRequest
from orchestrator.apiserver.http.plain import Document, tagged, wants_protobuf
from orchestrator.client.protocol import Target

PATH = "/openapi/v2"
KEPT_SECONDS = 60.0
"""How long the OpenAPI document of an aggregated API server is cached."""


class Descriptions:
    """Fetches and merges the OpenAPI documents of aggregated APIs for one ``HttpDoor``. ``api`` finds their servers."""

    def __init__(self, context: Context, api: Ref[ServerRequest], proxy: FrontProxy | None) -> None:
        self._context = context
        self._api = api
        self._proxy = proxy
        self._held: dict[tuple[str, str], tuple[float, bytes]] = {}
        """The last description of each API, and when it was read."""
        self._made: dict[bool, tuple[tuple[str, Sequence[bytes]], Document]] = {}
        """The last merged document, in JSON and in protobuf, with the inputs from which it was merged."""

    async def merged(self, own: Document, accept: str, apis: Collection[AggregatedApi]) -> Document:
        """This server's OpenAPI document (``own``, in JSON), merged with the paths and types of the available
        ``apis``."""
        available = [api for api in apis if api.available]
        others = [await self._of(api) for api in available]
        source, protobuf = (own.etag, others), wants_protobuf(accept)
        last = self._made.get(protobuf)
        if last is None or last[0] != source:
            roots = [f"/apis/{api.group}/{api.version}/" for api in available]
            made = await self._context.blocking(_merged, own.body, roots, others, protobuf)
            last = self._made[protobuf] = (source, made)
        return last[1]

    async def _of(self, api: AggregatedApi) -> bytes:
        """The OpenAPI document of an API's server; b"" if it has none."""
        import aiohttp

        name, now = (api.group, api.version), self._context.clock.monotonic()
        since, held = self._held.get(name, (0.0, b""))
        if name in self._held and now - since < KEPT_SECONDS:
            return held
        found: FoundServer = await self._api.ask(FindServer(CHECKER, "get", Target(api.group, api.version, "")))
        if found.server is not None:
            try:
                code, body = await fetch(found.server, (found.host, found.port), PATH, CHECKER, self._proxy)
                held = body if code == 200 else b""
            except (CallFailed, aiohttp.ClientError, OSError) as error:
                self._context.log.warning("an API has no description", api=api.group, reason=str(error))
        self._held[name] = now, held
        return held


def _merged(own: bytes, roots: Sequence[str], others: Sequence[bytes], protobuf: bool) -> Document:
    """Merge ``others`` into this server's document. If both define a type, such as ObjectMeta, this server's wins."""
    whole = orjson.loads(own)
    for root, text in zip(roots, others, strict=True):
        described = _read(text)
        paths = described.get("paths") or {}
        whole["paths"] |= {path: paths[path] for path in paths if f"{path}/".startswith(root)}
        whole["definitions"] = {**(described.get("definitions") or {}), **whole["definitions"]}
    if protobuf:
        return tagged(openapi_protobuf.document(whole), openapi_protobuf.CONTENT_TYPE)
    return tagged(orjson.dumps(whole))


def _read(text: bytes) -> Object:
    try:
        found = orjson.loads(text)
    except orjson.JSONDecodeError:
        return {}
    return found if isinstance(found, dict) else {}
