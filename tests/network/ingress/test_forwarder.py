"""Requests travel through the forwarder to a real server on this machine and back."""

from __future__ import annotations

import asyncio
import hashlib
import socket
from collections.abc import AsyncIterator, Iterator
from contextlib import ExitStack, asynccontextmanager, contextmanager

import aiohttp
import pytest
from aiohttp import web

from orchestrator.network.ingress.forwarder import Forwarder, ForwardingChanges
from orchestrator.network.ingress.mirroring import MirrorTarget
from orchestrator.network.proxy.service_ports import Endpoint

pytestmark = pytest.mark.real_loop
CHUNK = b"x" * 65_536


async def backend(request: web.BaseRequest) -> web.StreamResponse:
    if request.headers.get("Upgrade") == "websocket":
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        async for message in socket:
            await socket.send_str(f"echo {message.data}")
        return socket
    body = hashlib.sha256()
    size = 0
    async for chunk in request.content.iter_any():
        body.update(chunk)
        size += len(chunk)
    seen = {name: request.headers.get(name) for name in ("Host", "Authorization", "X-Forwarded-Proto", "Te")}
    return web.json_response(
        {"path": request.raw_path, "size": size, "hash": body.hexdigest(), "headers": seen}, status=201
    )


@asynccontextmanager
async def server(handler: object) -> AsyncIterator[int]:
    runner = web.ServerRunner(web.Server(handler), shutdown_timeout=0.1)  # type: ignore[arg-type]
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    try:
        yield runner.addresses[0][1]
    finally:
        await runner.cleanup()


@asynccontextmanager
async def routed(*extra: Endpoint, connect_seconds: float = 5.0) -> AsyncIterator[aiohttp.ClientSession]:
    """A session with a forwarder. ``extra`` endpoints are tried before the one that works."""
    async with server(backend) as port:
        forwarder = Forwarder(connect_seconds)

        async def handle(request: web.BaseRequest) -> web.StreamResponse:
            return await forwarder.forward(request, iter((*extra, Endpoint("127.0.0.1", port))))

        async with server(handle) as front, aiohttp.ClientSession(f"http://127.0.0.1:{front}") as session:
            yield session
        await forwarder.close()


async def test_a_request_arrives_as_it_was_sent() -> None:
    async with routed() as session:
        headers = {"Host": "shop.test", "Authorization": "Basic x", "TE": "trailers"}
        async with session.get("/a%2Fb?q=1&q=%20", headers=headers) as response:
            assert response.status == 201
            seen = await response.json()
    assert seen["path"] == "/a%2Fb?q=1&q=%20"
    assert seen["headers"] == {
        "Host": "shop.test",
        "Authorization": "Basic x",
        "X-Forwarded-Proto": "http",
        "Te": None,
    }


async def test_a_large_body_passes_in_pieces() -> None:
    async def pieces() -> AsyncIterator[bytes]:
        for _ in range(200):
            yield CHUNK

    async with routed() as session, session.post("/", data=pieces()) as response:
        seen = await response.json()
    assert seen["size"] == 200 * len(CHUNK)
    assert seen["hash"] == hashlib.sha256(CHUNK * 200).hexdigest()


async def test_a_websocket_passes_in_both_directions() -> None:
    async with routed() as session, session.ws_connect("/") as socket:
        await socket.send_str("hello")
        assert await socket.receive_str() == "echo hello"


@pytest.mark.parametrize("method", ["GET", "POST"])
async def test_an_endpoint_that_refuses_connections_is_passed_over(method: str) -> None:
    async with server(backend) as gone:
        pass
    data = b"once" if method == "POST" else None
    async with routed(Endpoint("127.0.0.1", gone)) as session, session.request(method, "/", data=data) as response:
        assert response.status == 201
        assert (await response.json())["size"] == len(data or b"")


@contextmanager
def silent() -> Iterator[Endpoint]:
    """An endpoint that neither accepts nor refuses connections, as the address of a pod that has gone."""
    with ExitStack() as opened:
        listener = opened.enter_context(socket.socket())
        listener.bind(("127.0.0.1", 0))
        listener.listen(0)
        for _ in range(4):  # more than wait to be accepted
            client = opened.enter_context(socket.socket())
            client.setblocking(False)
            client.connect_ex(listener.getsockname())
        yield Endpoint(*listener.getsockname())


@pytest.mark.parametrize("method", ["GET", "POST"])
async def test_an_endpoint_that_does_not_answer_is_passed_over(method: str) -> None:
    with silent() as endpoint:
        async with (
            routed(endpoint, connect_seconds=0.05) as session,
            session.request(method, "/", data=b"a" if method == "POST" else None) as response,
        ):
            assert response.status == 201


async def test_a_mirror_gets_the_same_request_and_its_answer_is_ignored() -> None:
    copied: asyncio.Future[tuple[str, str, bytes]] = asyncio.get_running_loop().create_future()

    async def mirror(request: web.BaseRequest) -> web.StreamResponse:
        copied.set_result((request.method, request.raw_path, await request.read()))
        return web.Response(status=500)

    async with server(backend) as port, server(mirror) as second:
        forwarder = Forwarder()
        mirrors = [MirrorTarget(Endpoint("127.0.0.1", second), http2=False)]
        changes = ForwardingChanges("/new?q=1", lambda headers: None, lambda headers: None, mirrors=mirrors)

        async def handle(request: web.BaseRequest) -> web.StreamResponse:
            return await forwarder.forward(request, iter([Endpoint("127.0.0.1", port)]), changes)

        async with server(handle) as front, aiohttp.ClientSession(f"http://127.0.0.1:{front}") as session:
            async with session.post("/old", data=b"x" * 200_000) as response:
                assert (response.status, (await response.json())["size"]) == (201, 200_000)
            async with asyncio.timeout(5):
                assert await copied == ("POST", "/new?q=1", b"x" * 200_000)
        await forwarder.close()
