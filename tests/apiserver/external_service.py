"""A fake external service, such as a token issuer, which answers over HTTPS on a loopback port."""

import asyncio
import datetime
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import orjson
import yaml
from aiohttp import web

from orchestrator.pki.certificates import make_ca, make_serving_cert

ResponseHandler = Callable[[Any], Any]
"""Takes the JSON body of a request (None without one) and returns that of the response, a status code or a response."""


class ExternalService:
    """A fake HTTPS service. ``answers`` has the handler of each path, and ``asked`` the path and body of each
    request."""

    def __init__(self, authority: str) -> None:
        self.url = ""
        self.authority = authority
        self.answers: dict[str, ResponseHandler] = {}
        self.asked: list[tuple[str, Any]] = []

    def expect(self, path: str, *codes: int) -> asyncio.Event:
        """Answer the next requests with ``codes`` (default: 200). The returned event is set with the last one."""
        last, remaining = asyncio.Event(), [*(codes or (200,))]

        def next_status(body: Any) -> int:
            code = remaining.pop(0) if len(remaining) > 1 else remaining[0]
            if len(remaining) == 1 and code == remaining[0]:
                last.set()
            return code

        self.answers[path] = next_status
        return last

    async def serve(self, request: web.BaseRequest) -> web.Response:
        content = await request.read()
        body = orjson.loads(content) if content else None
        self.asked.append((request.path, body))
        result = self.answers[request.path](body) if request.path in self.answers else 404
        if isinstance(result, web.Response):
            return result
        return web.Response(status=result) if isinstance(result, int) else web.json_response(result)

    def kubeconfig(self, folder: Path, path: str) -> Path:
        """A file that names the service at ``path``, as webhooks of kube-apiserver are configured."""
        (folder / "outside.crt").write_text(self.authority)
        cluster = {"server": self.url + path, "certificate-authority": "outside.crt"}
        document = {
            "clusters": [{"name": "c", "cluster": cluster}],
            "users": [{"name": "u", "user": {"token": "secret"}}],
            "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
            "current-context": "x",
        }
        (folder / "outside.yaml").write_text(yaml.safe_dump(document))
        return folder / "outside.yaml"


@asynccontextmanager
async def run_external_service(folder: Path) -> AsyncIterator[ExternalService]:
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    make_serving_cert(authority, now, ("127.0.0.1",)).save(folder, "outside")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(folder / "outside.crt", folder / "outside.key")
    service = ExternalService(authority.certificate.decode())
    handlers = web.Server(service.serve)
    server = await asyncio.get_running_loop().create_server(handlers, "127.0.0.1", 0, ssl=tls)
    service.url = f"https://127.0.0.1:{server.sockets[0].getsockname()[1]}"
    try:
        yield service
    finally:
        server.close()
        await handlers.shutdown(0.01)
