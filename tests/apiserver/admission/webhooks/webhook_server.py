"""A webhook server for tests: a real HTTPS server on loopback, and the configurations that name it."""

import asyncio
import base64
import datetime
import ssl
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import orjson
from aiohttp import web
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.serialization import Encoding
from cryptography.x509.oid import ExtensionOID

from orchestrator.client.protocol import Response
from orchestrator.pki.certificates import CertKeyPair, load_key, make_ca, make_serving_cert
from tests.apiserver.harness import ApiServerHarness

Object = dict[str, Any]
ReviewHandler = Callable[[Object], Object | Awaitable[Object]]
"""Takes an AdmissionRequest and returns the response, without its uid."""


class WebhookServer:
    """A fake admission webhook server.

    ``asked`` has the received requests by path, and ``answers`` the handler of each path. A path without a handler
    allows all requests.
    """

    def __init__(self, port: int, authority: CertKeyPair) -> None:
        self.port = port
        self.authority = authority
        self.asked: dict[str, list[Object]] = {}
        self.answers: dict[str, ReviewHandler] = {}
        self.connections: set[Any] = set()

    async def serve(self, request: web.Request) -> web.Response:
        review = orjson.loads(await request.read())
        path, admission_request = request.path.strip("/"), review["request"]
        self.connections.add(request.transport.get_extra_info("peername") if request.transport else None)
        self.asked.setdefault(path, []).append(admission_request)
        result = self.answers.get(path, lambda _: {"allowed": True})(admission_request)
        response = result if isinstance(result, dict) else await result
        admission_response = {"uid": admission_request["uid"], **response}
        return web.json_response(
            {"apiVersion": review["apiVersion"], "kind": "AdmissionReview", "response": admission_response}
        )

    def config(self, path: str) -> Object:
        bundle = base64.b64encode(self.authority.certificate).decode()
        return {"url": f"https://127.0.0.1:{self.port}/{path}", "caBundle": bundle}


def make_self_issued(authority: CertKeyPair, serving: CertKeyPair) -> CertKeyPair:
    """Reissue ``serving`` with the name of its authority and without key identifiers, as Knative's webhooks do."""
    old = x509.load_pem_x509_certificate(serving.certificate)
    builder = x509.CertificateBuilder(old.issuer, old.issuer, old.public_key(), old.serial_number)
    builder = builder.not_valid_before(old.not_valid_before_utc).not_valid_after(old.not_valid_after_utc)
    for extension in old.extensions:
        if extension.oid != ExtensionOID.AUTHORITY_KEY_IDENTIFIER:
            builder = builder.add_extension(extension.value, extension.critical)
    certificate = builder.sign(load_key(authority.key), hashes.SHA256())
    return CertKeyPair(certificate.public_bytes(Encoding.PEM), serving.key)


@asynccontextmanager
async def run_webhook_server(
    folder: Path,
    *hosts: str,
    change: Callable[[CertKeyPair, CertKeyPair], CertKeyPair] = lambda authority, serving: serving,
) -> AsyncIterator[WebhookServer]:
    """Run a webhook server on a loopback port.

    ``change`` gets the certificate of the authority and the default serving certificate, and returns the certificate to
    serve.
    """
    authority = make_ca(datetime.datetime.now(datetime.UTC))
    serving = change(
        authority, make_serving_cert(authority, datetime.datetime.now(datetime.UTC), hosts or ("127.0.0.1",))
    )
    serving.save(folder, "webhook")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "webhook.crt", folder / "webhook.key")
    webhook_server = WebhookServer(0, authority)
    handlers = web.Server(webhook_server.serve)
    server = await asyncio.get_running_loop().create_server(handlers, "127.0.0.1", 0, ssl=tls)
    webhook_server.port = server.sockets[0].getsockname()[1]
    try:
        yield webhook_server
    finally:
        server.close()
        await handlers.shutdown(0.01)


def patch_response(*operations: Object) -> Object:
    return {"allowed": True, "patchType": "JSONPatch", "patch": base64.b64encode(orjson.dumps(operations)).decode()}


def rule(resource: str = "configmaps", *operations: str, group: str = "", version: str = "v1") -> Object:
    return {
        "apiGroups": [group],
        "apiVersions": [version],
        "resources": [resource],
        "operations": list(operations) or ["*"],
    }


def webhook(name: str, config: Object, **fields: Any) -> Object:
    return {
        "name": f"{name}.example.com",
        "clientConfig": config,
        "rules": [rule()],
        "sideEffects": "None",
        "admissionReviewVersions": ["v1"],
        **fields,
    }


async def create_webhook_configuration(api: ApiServerHarness, kind: str, name: str, *webhooks: Object) -> Response:
    """Create a webhook configuration. ``kind`` is Mutating or Validating."""
    body = {"metadata": {"name": name}, "webhooks": list(webhooks)}
    response = await api.create(f"{kind.lower()}webhookconfigurations", body)
    assert response.code == 201, response
    return response
