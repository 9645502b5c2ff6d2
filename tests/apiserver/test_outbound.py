"""Redirects and proxies in calls to external services."""

import asyncio
import json
import ssl

import pytest
from aiohttp import web

from orchestrator.apiserver.outbound import CallError, OutboundClient
from tests.apiserver.external_service import run_external_service

pytestmark = pytest.mark.real_loop
TIMEOUT_SECONDS = 30


@pytest.fixture
async def client():
    client = OutboundClient(None)
    yield client
    await client.close()


@pytest.fixture
async def service(tmp_path):
    async with run_external_service(tmp_path) as service:
        service.answers["/keys"] = lambda _: {"keys": []}
        yield service


async def request_with_redirect(client, service, location, body=None):
    service.answers["/moved"] = lambda _: web.Response(status=307, headers={"Location": location})
    tls = ssl.create_default_context(cadata=service.authority)
    return json.loads(await client.request_bytes(f"{service.url}/moved", tls, TIMEOUT_SECONDS, body))


async def test_a_get_follows_a_redirect(client, service):
    assert await request_with_redirect(client, service, "/keys") == {"keys": []}


async def test_a_post_follows_a_redirect_on_the_same_server(client, service):
    await request_with_redirect(client, service, "/keys", b'{"token": "secret"}')
    assert service.asked[-1] == ("/keys", {"token": "secret"})


async def test_unsafe_and_endless_redirects_fail(client, service):
    with pytest.raises(CallError, match="does not use HTTPS"):
        await request_with_redirect(client, service, service.url.replace("https", "http"))
    with pytest.raises(CallError, match="more than 10 times"):
        await request_with_redirect(client, service, "/moved")
    with pytest.raises(CallError, match="answered 307"):
        await request_with_redirect(client, service, "https://127.0.0.1:1/keys", b'{"token": "secret"}')


async def test_a_call_goes_to_the_proxy_of_the_environment(client, monkeypatch):
    requests = []

    async def refuse_tunnel(reader, writer):
        requests.append((await reader.readuntil(b"\r\n\r\n")).split()[:2])
        writer.write(b"HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n")
        writer.close()

    async with await asyncio.start_server(refuse_tunnel, "127.0.0.1", 0) as proxy:
        monkeypatch.setenv("HTTPS_PROXY", f"http://me:password@127.0.0.1:{proxy.sockets[0].getsockname()[1]}")
        monkeypatch.setenv("NO_PROXY", "other.invalid")
        with pytest.raises(CallError, match=r"keys: the proxy answered 407$"):
            await client.request_bytes("https://issuer.invalid/keys", True, TIMEOUT_SECONDS)
    assert requests == [[b"CONNECT", b"issuer.invalid:443"]]
