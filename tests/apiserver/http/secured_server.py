"""An API server with RBAC, tokens and the routes of the web page, whose time moves only when the test advances it."""

import base64
import time
from contextlib import asynccontextmanager
from types import SimpleNamespace

import aiohttp

from actors import LoopClock
from orchestrator.apiserver.authentication.tokens import TokenSigner
from orchestrator.apiserver.config import ServerConfig
from orchestrator.client.protocol import Verb
from orchestrator.cluster.members.admission_route import build_admission_route
from orchestrator.cluster.profiling.route import build_profile_route
from orchestrator.pki.certificates import key_pem, new_key
from orchestrator.ui.routes import list_ui_routes
from tests.apiserver.harness import body_of, request, start_api_server
from tests.http.limits import transports
from tests.http.limits.clients import ManualTime, RawClients, settle

CONFIG_MAPS = "/api/v1/namespaces/default/configmaps"
RBAC = "rbac.authorization.k8s.io"


class SecuredServer(SimpleNamespace):
    async def create_user(self, name, role=None):
        """Create a ServiceAccount with a ClusterRole, and return a token that is valid for ten minutes."""
        await self.api.create("serviceaccounts", {"metadata": {"name": name}})
        if role is not None:
            subject = {"kind": "ServiceAccount", "namespace": "default", "name": name}
            reference = {"apiGroup": RBAC, "kind": "ClusterRole", "name": role}
            binding = {"metadata": {"name": name}, "subjects": [subject], "roleRef": reference}
            assert (await self.api.create("clusterrolebindings", binding, namespace="")).code == 201
            await settle()
        body = {"spec": {"expirationSeconds": 600}}
        response = await self.api.ask(request(Verb.CREATE, "serviceaccounts", name, body=body, subresource="token"))
        return body_of(response)["status"]["token"]

    async def create_bootstrap_token(self):
        fields = {"token-id": "abcdef", "token-secret": "0123456789abcdef", "usage-bootstrap-authentication": "true"}
        data = {name: base64.b64encode(value.encode()).decode() for name, value in fields.items()}
        secret = {"metadata": {"name": "bootstrap-token-abcdef"}, "type": "bootstrap.kubernetes.io/token", "data": data}
        assert (await self.api.create("secrets", secret, namespace="kube-system")).code == 201
        return "abcdef.0123456789abcdef"

    async def call(self, token, path, method="GET", headers=None, **options):
        """The status and the body of a request. An empty ``token`` is the anonymous user."""
        headers = (headers or {}) | ({"Authorization": f"Bearer {token}"} if token else {})
        async with self.session.request(method, path, headers=headers, allow_redirects=False, **options) as response:
            is_json = response.content_type == "application/json"
            return response.status, await (response.json() if is_json else response.read())

    async def redeem_link(self, link):
        return await self.call("", "/ui/session", "POST", json={"code": link["path"].partition("=")[2]})

    async def log_in(self, token, headers=None, **options):
        status, link = await self.call(token, "/podium/v1/links", "POST", headers, **options)
        assert status == 200, link
        return (await self.redeem_link(link))[1]["token"]

    async def send_head(self, token, method, path, *headers):
        """Send a request without its body on a new raw connection."""
        lines = [
            f"{method} {path} HTTP/1.1",
            "Host: a",
            *([f"Authorization: Bearer {token}"] if token else []),
            *headers,
        ]
        return await self.clients.connect().send("\r\n".join([*lines, "", ""]).encode())


@asynccontextmanager
async def start_secured_server(config=None, server_options=None, *, has_threads=True, **http_options):
    manual_time, clock, config = ManualTime(), LoopClock(), config or ServerConfig()
    clock.monotonic, clock.is_simulated = clock._loop.time, not has_threads
    epoch = int(time.time()) - clock.monotonic()
    clock.time = lambda: epoch + clock.monotonic()
    signer = TokenSigner(key_pem(new_key()), config.issuer)
    if transports.server_tls is not None:
        http_options["tls"] = transports.server_tls
    scheme = "https" if "tls" in http_options else "http"
    async with (
        start_api_server(config, clock=clock, tokens=signer, local=True, **(server_options or {})) as api,
        api.serve_http(
            config,
            extra_routes=[*list_ui_routes(), build_admission_route(None), build_profile_route(None)],
            **http_options,
        ) as port,
        aiohttp.ClientSession(
            f"{scheme}://127.0.0.1:{port}",
            timeout=aiohttp.ClientTimeout(),
            connector=aiohttp.TCPConnector(force_close=scheme == "http", ssl=False),
        ) as session,
    ):
        with RawClients(port, has_tls=transports.server_tls is not None) as clients:
            yield SecuredServer(
                api=api, session=session, clients=clients, time=manual_time, config=config, signer=signer
            )
        await settle()
