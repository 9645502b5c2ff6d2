"""Requests travel through the forwarder to a real server on this machine and back."""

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
from orchestrator.network.proxy.candidates import Endpoint
from tests.network.ingress.backend import run_server

pytestmark = pytest.mark.real_loop
CHUNK = b"x" * 65_536


async def echo_request(request: web.BaseRequest) -> web.StreamResponse:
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
    headers = {name: request.headers.get(name) for name in ("Host", "Authorization", "X-Forwarded-Proto", "Te")}
    return web.json_response(
        {"path": request.raw_path, "size": size, "hash": body.hexdigest(), "headers": headers}, status=201
    )


@asynccontextmanager
async def forwarding_session(*extra: Endpoint, connect_seconds: float = 5.0) -> AsyncIterator[aiohttp.ClientSession]:
    """A session with a forwarder. ``extra`` endpoints are tried before the one that works."""
    async with run_server(echo_request) as port:
        forwarder = Forwarder(connect_seconds)

        async def handle(request: web.BaseRequest) -> web.StreamResponse:
            return await forwarder.forward(request, iter((*extra, Endpoint("127.0.0.1", port))))

        try:
            async with (
                run_server(handle) as frontend_port,
                aiohttp.ClientSession(f"http://127.0.0.1:{frontend_port}") as session,
            ):
                yield session
        finally:
            await forwarder.close()


async def test_a_request_arrives_as_it_was_sent() -> None:
    async with forwarding_session() as session:
        headers = {"Host": "shop.test", "Authorization": "Basic x", "TE": "trailers"}
        async with session.get("/a%2Fb?q=1&q=%20", headers=headers) as response:
            assert response.status == 201
            echoed = await response.json()
    assert echoed["path"] == "/a%2Fb?q=1&q=%20"
    assert echoed["headers"] == {
        "Host": "shop.test",
        "Authorization": "Basic x",
        "X-Forwarded-Proto": "http",
        "Te": None,
    }


async def test_a_large_body_passes_in_chunks() -> None:
    async def generate_chunks() -> AsyncIterator[bytes]:
        for _ in range(200):
            yield CHUNK

    async with forwarding_session() as session, session.post("/", data=generate_chunks()) as response:
        echoed = await response.json()
    assert echoed["size"] == 200 * len(CHUNK)
    assert echoed["hash"] == hashlib.sha256(CHUNK * 200).hexdigest()


async def test_a_websocket_passes_in_both_directions() -> None:
    async with forwarding_session() as session, session.ws_connect("/") as socket:
        await socket.send_str("hello")
        assert await socket.receive_str() == "echo hello"


@pytest.mark.parametrize("method", ["GET", "POST"])
async def test_an_endpoint_that_refuses_connections_is_passed_over(method: str) -> None:
    async with run_server(echo_request) as closed_port:
        pass
    data = b"once" if method == "POST" else None
    async with (
        forwarding_session(Endpoint("127.0.0.1", closed_port)) as session,
        session.request(method, "/", data=data) as response,
    ):
        assert response.status == 201
        assert (await response.json())["size"] == len(data or b"")


@contextmanager
def silent_endpoint() -> Iterator[Endpoint]:
    """An endpoint that neither accepts nor refuses connections, as the address of a pod that has gone."""
    with ExitStack() as stack:
        listener = stack.enter_context(socket.socket())
        listener.bind(("127.0.0.1", 0))
        listener.listen(0)
        for _ in range(4):  # more than wait to be accepted
            client = stack.enter_context(socket.socket())
            client.setblocking(False)
            client.connect_ex(listener.getsockname())
        yield Endpoint(*listener.getsockname())


@pytest.mark.parametrize("method", ["GET", "POST"])
async def test_an_endpoint_that_does_not_answer_is_passed_over(method: str, monkeypatch: pytest.MonkeyPatch) -> None:
    # A short timeout would also expire for the working endpoint, whenever the process pauses.
    loop = asyncio.get_running_loop()
    connect, read_time = loop.sock_connect, loop.time

    async def connect_and_skip_timeout(client: socket.socket, address: tuple[str, int]) -> None:
        if address[1] == endpoint.port:
            monkeypatch.setattr(loop, "time", lambda: read_time() + 61)
        await connect(client, address)

    monkeypatch.setattr(loop, "sock_connect", connect_and_skip_timeout)
    with silent_endpoint() as endpoint:
        async with (
            asyncio.timeout(90),
            forwarding_session(endpoint, connect_seconds=60) as session,
            session.request(method, "/", data=b"a" if method == "POST" else None) as response,
        ):
            assert response.status == 201


async def test_a_mirror_gets_the_same_request_and_its_answer_is_ignored() -> None:
    copied: asyncio.Future[tuple[str, str, bytes]] = asyncio.get_running_loop().create_future()

    async def mirror(request: web.BaseRequest) -> web.StreamResponse:
        copied.set_result((request.method, request.raw_path, await request.read()))
        return web.Response(status=500)

    async with run_server(echo_request) as port, run_server(mirror) as mirror_port:
        forwarder = Forwarder()
        mirrors = [MirrorTarget(Endpoint("127.0.0.1", mirror_port), http2=False)]
        changes = ForwardingChanges("/new?q=1", lambda headers: None, lambda headers: None, mirrors=mirrors)

        async def handle(request: web.BaseRequest) -> web.StreamResponse:
            return await forwarder.forward(request, iter([Endpoint("127.0.0.1", port)]), changes)

        async with (
            run_server(handle) as frontend_port,
            aiohttp.ClientSession(f"http://127.0.0.1:{frontend_port}") as session,
        ):
            async with session.post("/old", data=b"x" * 200_000) as response:
                assert (response.status, (await response.json())["size"]) == (201, 200_000)
            async with asyncio.timeout(5):
                assert await copied == ("POST", "/new?q=1", b"x" * 200_000)
        await forwarder.close()
