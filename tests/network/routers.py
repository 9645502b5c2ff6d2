"""The base of the routers' harnesses: a backend with the Service ``web``, and requests through a router."""

import base64
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from ipaddress import ip_network

import aiohttp
from aiohttp import web

from orchestrator.client.kinds import SECRETS, SERVICES
from orchestrator.pki.certificates import make_ca
from tests.http.certificates import make_certificate_and_key
from tests.network.ingress.backend import run_server
from tests.network.suspensions import list_warned_objects
from tests.support.harness import InformerHarness
from tests.support.polling import wait_until

ALLOWED_NETWORKS = [ip_network("127.0.0.1/32")]


async def answer(request):
    return web.Response()


class RouterHarness(InformerHarness):
    @classmethod
    @asynccontextmanager
    async def start(cls):
        async with super().start() as harness, run_server(answer) as port, aiohttp.ClientSession() as session:
            now = datetime.now(UTC)
            harness.pair = make_certificate_and_key(make_ca(now), now, "a.test")
            harness.backend_port, harness.session = port, session
            spec = {"type": "ExternalName", "externalName": "127.0.0.1", "ports": [{"port": port}]}
            await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
            yield harness

    async def create_secret(self, name, certificate, key):
        data = {"tls.crt": base64.b64encode(certificate).decode(), "tls.key": base64.b64encode(key).decode()}
        secret = {"metadata": {"name": name}, "type": "kubernetes.io/tls", "data": data}
        await self.client.create(SECRETS, secret, "default")

    async def get_status(self, port, host):
        async with self.session.get(f"http://127.0.0.1:{port}/", headers={"Host": host}) as response:
            return response.status

    async def wait_for_answer(self, port, host):
        async def is_answered():
            return await self.get_status(port, host) == 200

        await wait_until(is_answered)

    async def wait_for_warnings(self, *expected):
        async def has_warnings():
            return await list_warned_objects(self) == list(expected)

        await wait_until(has_warnings)
