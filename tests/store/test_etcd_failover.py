"""The clients of etcd, when connections and members fail."""

from __future__ import annotations

import asyncio
import ssl
import time
from contextlib import aclosing
from datetime import UTC, datetime

import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from actors.durable import etcd_client as of_actors
from orchestrator.cluster.host.ports import find_free_ports
from orchestrator.http.http1_client import CONNECT_SECONDS, ConnectionPool, RequestNotSent
from orchestrator.pki import certificates
from orchestrator.pki.client_context import create_client_context
from orchestrator.store.etcd_backend.client import EtcdClient, EtcdOutcomeUnknown, EtcdUnavailable

pytestmark = pytest.mark.real_loop


async def handle_request(request):
    """Does what the last part of the path says. Otherwise it names the client's port."""
    match request.path.rpartition("/")[2]:
        case "echo":
            response = web.Response(body=await request.read())
            response.enable_chunked_encoding()
            return response
        case "watch":
            stream = web.StreamResponse()
            await stream.prepare(request)
            await stream.write(b'{"result":{"created":true}}\n')
            await asyncio.Future()
        case "hang":
            await asyncio.Future()
        case "cut":
            request.transport.abort()
        case "garble":
            request.transport.write(b"not HTTP\r\n")
        case "leaderless":
            return web.json_response({"code": 14, "message": "etcdserver: leader changed"}, status=503)
    response = web.json_response({"port": request.transport.get_extra_info("peername")[1]})
    if request.path.endswith("last"):
        response.force_close()
    return response


@pytest.fixture
async def url():
    async with RawTestServer(handle_request) as server:
        yield f"http://127.0.0.1:{server.port}"


@pytest.fixture
def dead():
    return f"http://127.0.0.1:{find_free_ports(1)[0]}"


@pytest.fixture
async def connections(url):
    pool = ConnectionPool(url, create_client_context)
    yield pool
    pool.close()


@pytest.fixture
async def client(url):
    etcd_client = EtcdClient([url])
    await etcd_client.open()
    yield etcd_client
    await etcd_client.close()


async def test_each_request_gets_its_own_response(connections):
    bodies = [b"%d" % number * 1000 * (number % 50) for number in range(100)]
    assert await asyncio.gather(*(connections.post("/echo", body, 60) for body in bodies)) == bodies


async def test_a_connection_is_used_until_the_server_ends_it(connections):
    first, second, third = [await connections.post(path, b"", 60) for path in ("/one", "/last", "/another")]
    assert first == second != third


@pytest.mark.parametrize(
    ("path", "seconds", "error"), [("/hang", 0, TimeoutError), ("/cut", 60, OSError), ("/garble", 60, OSError)]
)
async def test_a_connection_that_failed_is_not_used_again(connections, path, seconds, error):
    before = await connections.post("/one", b"", 60)
    with pytest.raises(error):
        await connections.post(path, b"", seconds)
    assert await connections.post("/one", b"", 60) != before


async def test_a_request_without_a_connection_was_not_sent(dead):
    for address in (dead, "http://127.0.0.1:port"):
        with pytest.raises(RequestNotSent):
            await ConnectionPool(address, create_client_context).post("/one", b"", 60)


@pytest.mark.parametrize(
    "make", [EtcdClient, lambda urls: of_actors.EtcdClient(urls, None, 60)], ids=["store", "actors"]
)
async def test_calls_that_fail_together_all_go_on_with_the_next_member(make, dead, url):
    client = make([dead, url])
    await client.open()
    bodies = [{"number": number} for number in range(32)]
    responses = await asyncio.gather(*(client.call("echo", body, safe=True) for body in bodies), return_exceptions=True)
    await client.close()
    assert responses == bodies


async def test_a_write_during_a_change_of_the_leader_may_have_been_done(client):
    with pytest.raises(EtcdOutcomeUnknown, match="leader changed"):
        await client.call("leaderless", {})


async def test_the_watch_leaves_a_member_at_which_a_call_failed(client):
    async with aclosing(client.watch(1)) as watch, asyncio.timeout(60):
        assert (await anext(watch)).created
        with pytest.raises(EtcdOutcomeUnknown):
            await client.call("cut", {})
        with pytest.raises(EtcdUnavailable):
            await anext(watch)


@pytest.mark.parametrize(
    ("body", "safe"),
    [
        ('{"code":9,"message":"etcdserver: rpc not supported for learner"}', False),
        ('{"code":14,"message":"etcdserver: rpc not supported for learner"}', False),
        ('{"code":9,"message":"etcdserver: not capable"}', False),
        ("<h1>503 Service Unavailable</h1>", True),
    ],
)
async def test_a_call_that_an_endpoint_cannot_serve_goes_to_the_next_endpoint(url, body, safe):
    async def refuse(request):
        return web.Response(text=body, status=503)

    async with RawTestServer(refuse) as server:
        client = EtcdClient([f"127.0.0.1:{server.port}", url])
        try:
            assert "port" in await client.call("kv/txn", {}, safe=safe)
        finally:
            await client.close()


@pytest.mark.slow
async def test_a_tls_handshake_may_take_longer_than_a_plain_connection(tmp_path):
    authority = certificates.make_ca(now := datetime.now(UTC))
    authority.save(tmp_path, "ca")
    certificates.make_member_cert(authority, now, "localhost").save(tmp_path, "server")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "server.crt", tmp_path / "server.key")
    context.sni_callback = lambda *_: time.sleep(CONNECT_SECONDS + 0.1)  # The machine is busy.
    server = RawTestServer(handle_request)
    await server.start_server(ssl=context)
    pool = ConnectionPool(f"https://localhost:{server.port}", lambda: create_client_context(tmp_path / "ca.crt"))
    try:
        assert await pool.post("/echo", b"text", 30) == b"text"
    finally:
        pool.close()
        await server.close()
