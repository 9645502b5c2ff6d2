"""A conversion webhook on loopback, and a kind whose versions write an address in two ways.

``v1`` has ``spec.hostPort: "a:1"``, ``v2`` has ``spec.host: a`` and ``spec.port: "1"``. ``spec.count`` became
``spec.replicas``.
"""

import base64
import datetime
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import msgspec
import orjson
from aiohttp import web

from orchestrator.client.protocol import Options, PatchType, Request, Response, Verb
from orchestrator.pki.certificates import CertKeyPair, make_ca, make_serving_cert
from tests.apiserver.harness import ApiServerHarness, request

Object = dict[str, Any]
TEXT = {"type": "string"}
NUMBER = {"type": "integer"}
FIELDS = {"v1": {"hostPort": TEXT, "count": NUMBER}, "v2": {"host": TEXT, "port": TEXT, "replicas": NUMBER}}
REPLICAS = {"v1": "count", "v2": "replicas"}


def convert(obj: Object, api_version: str) -> Object:
    """Convert an object to ``api_version``, as the webhook should do."""
    spec = obj.get("spec") or {}
    if api_version.endswith("/v2"):
        host, _, port = spec.get("hostPort", "").partition(":")
        new_spec = {"host": host, "port": port}
    else:
        new_spec = {"hostPort": f"{spec.get('host', '')}:{spec.get('port', '')}"}
    old, new = (REPLICAS[version.rpartition("/")[2]] for version in (obj["apiVersion"], api_version))
    if old in spec:
        new_spec[new] = spec[old]
    return {**obj, "apiVersion": api_version, "spec": new_spec}


class ConversionWebhook:
    """A conversion webhook. ``asked`` has the received requests; ``answer`` returns the response, without its uid."""

    def __init__(self, authority: CertKeyPair) -> None:
        self.port = 0
        self.authority = authority
        self.asked: list[Object] = []
        self.answer: Callable[[Object], Object] = self.converted

    @staticmethod
    def converted(conversion_request: Object) -> Object:
        objects = [convert(obj, conversion_request["desiredAPIVersion"]) for obj in conversion_request["objects"]]
        return {"convertedObjects": objects, "result": {"status": "Success"}}

    async def serve(self, request: web.BaseRequest) -> web.Response:
        review = orjson.loads(await request.read())
        conversion_request = review["request"]
        self.asked.append(conversion_request | {"apiVersion": review["apiVersion"]})
        response = {"uid": conversion_request["uid"], **self.answer(conversion_request)}
        return web.json_response({"apiVersion": review["apiVersion"], "kind": "ConversionReview", "response": response})

    @property
    def config(self) -> Object:
        bundle = base64.b64encode(self.authority.certificate).decode()
        return {"url": f"https://127.0.0.1:{self.port}/convert", "caBundle": bundle}


@asynccontextmanager
async def run_conversion_webhook(folder: Path) -> AsyncIterator[ConversionWebhook]:
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    make_serving_cert(authority, now, ("127.0.0.1",)).save(folder, "webhook")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "webhook.crt", folder / "webhook.key")
    webhook = ConversionWebhook(authority)
    runner = web.ServerRunner(web.Server(webhook.serve), shutdown_timeout=0.01)
    await runner.setup()
    site = web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls)
    await site.start()
    webhook.port = runner.addresses[0][1]
    try:
        yield webhook
    finally:
        await runner.cleanup()


def widget_definition(config: Object, stored: str = "v1", **conversion: Any) -> Object:
    """The definition of the kind."""
    versions = [
        {
            "name": name,
            "served": True,
            "storage": name == stored,
            "schema": {
                "openAPIV3Schema": {
                    "type": "object",
                    "properties": {
                        "spec": {"type": "object", "properties": fields},
                        "status": {"type": "object", "properties": {"phase": TEXT, "replicas": NUMBER}},
                    },
                }
            },
            "subresources": {
                "status": {},
                "scale": {"specReplicasPath": f".spec.{REPLICAS[name]}", "statusReplicasPath": ".status.replicas"},
            },
            "selectableFields": [{"jsonPath": f".spec.{field}"} for field in fields],
        }
        for name, fields in FIELDS.items()
    ]
    webhook = {"clientConfig": config, "conversionReviewVersions": ["v1"], **conversion}
    return {
        "metadata": {"name": "widgets.example.com"},
        "spec": {
            "group": "example.com",
            "scope": "Namespaced",
            "names": {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"},
            "versions": versions,
            "conversion": {"strategy": "Webhook", "webhook": webhook},
        },
    }


def widget(name: str, version: str = "v1", **spec: Any) -> Object:
    return {"apiVersion": f"example.com/{version}", "kind": "Widget", "metadata": {"name": name}, "spec": spec}


class WidgetClient:
    """Sends requests for widgets in one version."""

    def __init__(self, api: ApiServerHarness, version: str) -> None:
        self.api = api
        self.version = version

    def request(self, verb: Verb, name: str = "", **request_fields: Any) -> Request:
        base = request(verb, "widgets", name, **request_fields)
        return msgspec.structs.replace(base, target=msgspec.structs.replace(base.target, version=self.version))

    async def ask(self, verb: Verb, name: str = "", **request_fields: Any) -> Response:
        return await self.api.ask(self.request(verb, name, **request_fields))

    async def create(self, name: str, **spec: Any) -> Response:
        return await self.ask(Verb.CREATE, body=widget(name, self.version, **spec))

    async def get(self, name: str) -> Response:
        return await self.ask(Verb.GET, name)

    async def patch(
        self, name: str, body: Object, kind: PatchType = PatchType.MERGE, **request_fields: Any
    ) -> Response:
        return await self.ask(Verb.PATCH, name, body=body, patch_type=kind, **request_fields)

    async def list(self, **options: Any) -> Response:
        return await self.ask(Verb.LIST, options=Options(**options))
