"""gRPC and HTTP/2 through the router, with clients and servers of other libraries on this machine."""

import asyncio
import datetime
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import aiohttp
import httpx
import pytest
from aiohttp import web
from grpclib.client import Channel
from grpclib.config import Configuration
from grpclib.const import Cardinality, Handler, Status
from grpclib.encoding.base import CodecBase
from grpclib.exceptions import GRPCError
from grpclib.server import Server as GrpcServer
from multidict import CIMultiDict

from orchestrator.http.grpc import error_response, is_grpc
from orchestrator.http.http2.client import ClientConnection, Http2Client
from orchestrator.http.server import DualProtocolServer
from orchestrator.network.ingress.certificates import CertificateSelector, make_server_context
from orchestrator.network.ingress.forwarder import Forwarder
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.pki.certificates import make_ca
from tests.http.certificates import make_certificate_and_key

pytestmark = pytest.mark.real_loop


class BytesCodec(CodecBase):
    __content_subtype__ = "bytes"

    def encode(self, message: Any, message_type: Any) -> bytes:
        return bytes(message)

    def decode(self, data: bytes, message_type: Any) -> Any:
        return data


class EchoService:
    """A gRPC service that echoes messages. ``cancelled`` is set when a client has given up a call of ``Wait``."""

    def __init__(self) -> None:
        self.cancelled = asyncio.Event()
        self.sent = 0

    async def unary(self, stream: Any) -> None:
        message = await stream.recv_message()
        if message == b"fail":
            raise GRPCError(Status.NOT_FOUND, "no such thing: é")
        await stream.send_initial_metadata(metadata={"seen": stream.metadata.get("x-forwarded-proto", "")})
        await stream.send_message(message)
        await stream.send_trailing_metadata(metadata={"size": str(len(message))})

    async def streams(self, stream: Any) -> None:
        async for message in stream:
            await stream.send_message(message)

    async def wait(self, stream: Any) -> None:
        await stream.recv_message()
        await stream.send_message(b"begun")
        try:
            await asyncio.Event().wait()
        finally:
            self.cancelled.set()

    async def flood(self, stream: Any) -> None:
        await stream.recv_message()
        for _ in range(2000):
            await stream.send_message(b"x" * 65_536)
            self.sent += 1

    def __mapping__(self) -> dict[str, Handler]:
        calls = {
            "Unary": (self.unary, Cardinality.UNARY_UNARY),
            "Streams": (self.streams, Cardinality.STREAM_STREAM),
            "Wait": (self.wait, Cardinality.UNARY_STREAM),
            "Flood": (self.flood, Cardinality.UNARY_STREAM),
        }
        return {f"/test.Echo/{name}": Handler(call, kind, bytes, bytes) for name, (call, kind) in calls.items()}


@asynccontextmanager
async def start_server(handle: Any, tls: ssl.SSLContext | None = None) -> AsyncIterator[tuple[int, DualProtocolServer]]:
    server = DualProtocolServer(handle)
    runner = web.ServerRunner(server, shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0, ssl_context=tls).start()
    try:
        yield runner.addresses[0][1], server
    finally:
        await runner.cleanup()


@asynccontextmanager
async def start_router(port: int, *, http2: bool = True) -> AsyncIterator[tuple[int, DualProtocolServer]]:
    """The port of a router to a backend at ``port``."""
    forwarder = Forwarder()

    async def handle(request: web.BaseRequest) -> web.StreamResponse:
        return await forwarder.forward(request, iter([Endpoint("127.0.0.1", port)]), http2=http2)

    async with start_server(handle) as frontend:
        yield frontend
    await forwarder.close()


def _open_channel(port: int) -> Channel:
    """The connection's window is larger than a stream's, so that a stream that is not read stops no other."""
    windows = Configuration(http2_connection_window_size=8 * 2**20, http2_stream_window_size=2**20)
    return Channel("127.0.0.1", port, codec=BytesCodec(), config=windows)


@asynccontextmanager
async def start_routed_grpc(service: EchoService) -> AsyncIterator[tuple[Channel, DualProtocolServer]]:
    backend = GrpcServer([service], codec=BytesCodec())  # type: ignore[list-item]
    await backend.start("127.0.0.1", 0)
    port = backend._server.sockets[0].getsockname()[1]  # type: ignore[union-attr]
    async with start_router(port) as (router_port, server), _open_channel(router_port) as channel:
        yield channel, server
    backend.close()
    await backend.wait_closed()


def open_call(channel: Channel, name: str, kind: Cardinality = Cardinality.UNARY_UNARY) -> Any:
    return channel.request(f"/test.Echo/{name}", kind, bytes, bytes)


async def call_unary(channel: Channel, message: bytes) -> Any:
    async with open_call(channel, "Unary") as stream:
        await stream.send_message(message, end=True)
        return await stream.recv_message()


async def test_a_unary_call_has_metadata_and_trailers() -> None:
    async with start_routed_grpc(EchoService()) as (channel, _), open_call(channel, "Unary") as stream:
        await stream.send_message(b"hello", end=True)
        assert await stream.recv_message() == b"hello"
        await stream.recv_trailing_metadata()
        assert stream.initial_metadata["seen"] == "http"
        assert stream.trailing_metadata["size"] == "5"


async def test_the_status_of_a_failed_call_arrives() -> None:
    async with start_routed_grpc(EchoService()) as (channel, _):
        with pytest.raises(GRPCError) as failed:
            await call_unary(channel, b"fail")
    assert (failed.value.status, failed.value.message) == (Status.NOT_FOUND, "no such thing: é")


async def test_both_sides_stream_at_the_same_time() -> None:
    async with (
        start_routed_grpc(EchoService()) as (channel, _),
        open_call(channel, "Streams", Cardinality.STREAM_STREAM) as stream,
    ):
        for size in (1, 70_000, 5, 1_000_000):
            await stream.send_message(b"x" * size)
            assert len(await stream.recv_message()) == size
        await stream.end()
        assert await stream.recv_message() is None


async def test_the_server_learns_that_a_call_was_cancelled() -> None:
    service = EchoService()
    async with (
        start_routed_grpc(service) as (channel, _),
        open_call(channel, "Wait", Cardinality.UNARY_STREAM) as stream,
    ):
        await stream.send_message(b"", end=True)
        assert await stream.recv_message() == b"begun"
        await stream.cancel()
        async with asyncio.timeout(5):
            await service.cancelled.wait()


async def test_a_client_that_does_not_read_stops_the_server() -> None:
    service = EchoService()
    async with (
        start_routed_grpc(service) as (channel, _),
        open_call(channel, "Flood", Cardinality.UNARY_STREAM) as stream,
    ):
        await stream.send_message(b"", end=True)
        await stream.recv_message()
        before = -1
        while before != service.sent:
            before = service.sent
            assert await call_unary(channel, b"hello") == b"hello"  # other calls of the connection go on
        assert service.sent < 100
        await stream.cancel()


async def test_many_calls_share_a_connection() -> None:
    async with start_routed_grpc(EchoService()) as (channel, server):
        sent = [b"%d" % number for number in range(100)]
        assert await asyncio.gather(*(call_unary(channel, message) for message in sent)) == sent
        assert len(server._http2_connections) == 1


async def handle_backend_request(request: web.BaseRequest) -> web.StreamResponse:
    size = 0
    async for chunk in request.content.iter_any():
        size += len(chunk)
    if request.path == "/parts":
        response = web.StreamResponse(headers={"Connection": "close"})
        await response.prepare(request)
        for _ in range(64):
            await response.write(b"x" * 65_536)
        await response.write_eof()
        return response
    received_headers = {name: request.headers.get(name) for name in ("Host", "X-Forwarded-For", "Cookie")}
    return web.json_response({"path": request.raw_path, "size": size, "headers": received_headers}, status=201)


async def test_clients_of_http2_reach_backends_of_http1() -> None:
    async def generate_chunks() -> AsyncIterator[bytes]:
        for _ in range(64):
            yield b"x" * 65_536

    async with (
        start_server(handle_backend_request) as (port, _),
        start_router(port, http2=False) as (router_port, _),
        httpx.AsyncClient(
            http1=False, http2=True, base_url=f"http://127.0.0.1:{router_port}", trust_env=False
        ) as client,
    ):
        response = await client.get("/a%2Fb?q=%20", headers={"Cookie": "a=1; b=2"})
        assert (response.http_version, response.status_code) == ("HTTP/2", 201)
        headers = {"Host": f"127.0.0.1:{router_port}", "X-Forwarded-For": "127.0.0.1", "Cookie": "a=1; b=2"}
        assert response.json() == {"path": "/a%2Fb?q=%20", "size": 0, "headers": headers}
        assert (await client.post("/", content=generate_chunks())).json()["size"] == 64 * 65_536
        assert len((await client.get("/parts")).content) == 64 * 65_536
        assert (await client.head("/")).content == b""


async def test_clients_of_http1_reach_backends_of_http2() -> None:
    async with (
        start_server(handle_backend_request) as (port, _),
        start_router(port) as (router_port, _),
        aiohttp.ClientSession(f"http://127.0.0.1:{router_port}") as session,
    ):
        async with session.post("/x", data=b"x" * 1_000_000, headers={"Host": "shop.test"}) as response:
            assert (response.status, (await response.json())["size"]) == (201, 1_000_000)
        async with session.get("/parts") as response:
            assert len(await response.read()) == 64 * 65_536


async def test_a_backend_without_http2_is_named_as_the_cause() -> None:
    async with (
        start_server(handle_backend_request) as (port, _),
        start_router(port) as (router_port, _),
        aiohttp.ClientSession(f"http://127.0.0.1:{router_port}") as session,
        session.get("/") as response,
    ):
        assert response.status == 201  # Podium's own server speaks both

    async def reject_request(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n")
        await reader.read()
        writer.close()

    old = await asyncio.start_server(reject_request, "127.0.0.1", 0)
    async with (
        old,
        start_router(old.sockets[0].getsockname()[1]) as (router_port, _),
        aiohttp.ClientSession(f"http://127.0.0.1:{router_port}") as session,
        session.get("/") as response,
    ):
        assert (response.status, await response.text()) == (
            502,
            "The backend did not answer: it does not speak HTTP/2\n",
        )


async def test_a_draining_connection_ends_its_streams_first() -> None:
    """The client is the router's own, because grpclib gives up its streams when it receives a GOAWAY."""
    resume = asyncio.Event()

    async def body() -> AsyncIterator[bytes]:
        yield b"one"
        await resume.wait()
        yield b"two"

    async def echo(request: web.BaseRequest) -> web.StreamResponse:
        response = web.StreamResponse()
        await response.prepare(request)
        async for chunk in request.content.iter_any():
            await response.write(chunk)
        return response

    client = Http2Client(connect_seconds=5, keep_seconds=5)
    async with start_server(echo) as (port, server):
        connection = await client.get_connection("127.0.0.1", port)
        async with await connection.request("POST", "/", CIMultiDict(Host="a"), body()) as response:
            assert await anext(response.content) == b"one"
            server.pre_shutdown()
            async with await connection.request("GET", "/", CIMultiDict(Host="a"), b"") as empty:
                assert [chunk async for chunk in empty.content] == []  # the client has read the GOAWAY before
            assert connection.draining
            resume.set()
            assert [chunk async for chunk in response.content] == [b"two"]
        other = await client.get_connection("127.0.0.1", port)
        assert other is not connection
        async with await other.request("POST", "/", CIMultiDict(Host="a"), b"three") as response:
            assert await anext(response.content) == b"three"
        await client.close()


async def test_clients_of_grpc_get_the_error_of_the_router_as_a_status() -> None:
    async def refuse(request: web.BaseRequest) -> web.StreamResponse:
        return error_response(request, 503, "service/web has no endpoint")

    async with start_server(refuse) as (port, _), Channel("127.0.0.1", port, codec=BytesCodec()) as channel:
        with pytest.raises(GRPCError) as failed:
            await call_unary(channel, b"x")
    assert (failed.value.status, failed.value.message) == (Status.UNAVAILABLE, "service/web has no endpoint")


async def test_tls_offers_http2_and_a_new_certificate_has_clients_connect_again() -> None:
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    certificates = CertificateSelector(make_server_context(*make_certificate_and_key(authority, now, "other.test")))
    first, second = (make_server_context(*make_certificate_and_key(authority, now, "localhost")) for _ in range(2))
    certificates.hosts = {"localhost": first}
    trusted = ssl.create_default_context(cadata=authority.certificate.decode())
    trusted.set_alpn_protocols(["h2"])

    async def get_status(connection: ClientConnection) -> int:
        async with await connection.request("GET", "/", CIMultiDict(Host="localhost"), b"") as response:
            assert [chunk async for chunk in response.content]
            return response.status

    async with start_server(handle_backend_request, certificates.default_context) as (port, server):
        loop = asyncio.get_running_loop()
        _, connection = await loop.create_connection(lambda: ClientConnection(5), "localhost", port, ssl=trusted)
        server.drain_stale_tls_connections({certificates.default_context, first})
        assert await get_status(connection) == 201
        assert not connection.draining
        certificates.hosts = {"localhost": second}
        server.drain_stale_tls_connections({certificates.default_context, second})
        assert await get_status(connection) == 201
        assert connection.draining
        trusted.set_alpn_protocols(["http/1.1"])
        async with aiohttp.ClientSession() as session:
            assert (await session.get(f"https://localhost:{port}", ssl=trusted)).status == 201


@pytest.mark.parametrize(
    ("kind", "expected"),
    [("application/grpc", True), ("application/grpc+proto", True), ("application/grpc-web", False), ("text/x", False)],
)
def test_grpc_is_recognized_by_its_content_type(kind: str, expected: bool) -> None:
    assert is_grpc({"Content-Type": kind}) is expected
