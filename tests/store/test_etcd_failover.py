"""The clients of etcd, at endpoints that are dead, slow, or no gRPC servers."""

import asyncio
import ssl
import time
from datetime import UTC, datetime

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from actors.durable import etcd_client as of_actors
from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.http.grpc_client import CONNECT_SECONDS, open_grpc_connection
from orchestrator.pki import certificates
from orchestrator.pki.client_context import create_client_context
from orchestrator.store.etcd_backend.client import GRPC_REMEDY, EtcdClient, EtcdUnavailable
from orchestrator.store.etcd_backend.messages import TXN

pytestmark = pytest.mark.real_loop


async def echo(request):
    return web.Response(body=await request.read())


@pytest.fixture
async def http_url():
    async with RawTestServer(echo) as server:
        yield f"http://127.0.0.1:{server.port}"


@pytest.fixture
def dead():
    return f"http://127.0.0.1:{find_free_ports(1)[0]}"


async def write(*urls):
    client = EtcdClient(list(urls))
    try:
        return await client.call(TXN, {})
    finally:
        await client.close()


async def test_a_write_passes_over_endpoints_that_it_cannot_have_reached(dead, http_url, bridge_url):
    assert (await write(dead, "127.0.0.1:port", http_url, bridge_url))["succeeded"]


async def test_an_endpoint_without_grpc_is_refused_with_the_remedy(gateway_url, http_url, bridge_url):
    for url in (gateway_url, http_url, f"{bridge_url}/etcd"):
        with pytest.raises(EtcdUnavailable, match=GRPC_REMEDY):
            await write(url)


async def test_calls_of_actors_that_fail_together_all_go_on_with_the_next_member(dead, http_url):
    client = of_actors.EtcdClient([dead, http_url], None, 60)
    await client.open()
    bodies = [{"number": number} for number in range(32)]
    responses = await asyncio.gather(*(client.call("echo", body, safe=True) for body in bodies), return_exceptions=True)
    await client.close()
    assert responses == bodies


@pytest.mark.slow
async def test_a_tls_handshake_may_take_longer_than_a_plain_connection(tmp_path):
    authority = certificates.make_ca(now := datetime.now(UTC))
    authority.save(tmp_path, "ca")
    certificates.make_member_cert(authority, now, "localhost").save(tmp_path, "server")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.crt", tmp_path / "server.key")
    context.sni_callback = lambda *_: time.sleep(CONNECT_SECONDS + 0.1)  # The machine is busy.
    server = RawTestServer(echo)
    await server.start_server(ssl=context)
    try:
        connection = await open_grpc_connection(
            f"https://localhost:{server.port}", lambda: create_client_context(tmp_path / "ca.crt")
        )
        assert not connection.is_draining
        connection.close()
    finally:
        await server.close()
