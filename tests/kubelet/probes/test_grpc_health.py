"""gRPC probes against the health service of grpclib, and against servers that are not gRPC servers."""

import asyncio
import datetime
import socket
import ssl
from contextlib import asynccontextmanager

import pytest
from grpclib.health.check import ServiceStatus
from grpclib.health.service import Health
from grpclib.server import Server

from orchestrator.kubelet.pods.pod import Container, GrpcAction, Probe
from orchestrator.kubelet.probes.grpc_health import is_serving
from orchestrator.kubelet.probes.network_prober import NetworkProber
from orchestrator.kubelet.probes.schedule import ProbeKind
from orchestrator.pki.certificates import make_ca, make_serving_cert

pytestmark = pytest.mark.real_loop

LOOPBACK = "127.0.0.1"
TIMEOUT_SECONDS = 20.0


class EmptyService:
    """A service that only has a name, which grpclib takes from the path of a method."""

    def __init__(self, name):
        self._name = name

    def __mapping__(self):
        return {f"/{self._name}/Method": None}


def build_health_service(healthy_by_name):
    checks = {}
    for name, healthy in healthy_by_name.items():
        status = ServiceStatus()
        status.set(healthy)
        checks[EmptyService(name)] = [status]
    return Health(checks)


@asynccontextmanager
async def start_grpc_server(*services, tls=None):
    server = Server(services)
    listener = socket.create_server((LOOPBACK, 0))
    await server.start(sock=listener, ssl=tls)
    try:
        yield listener.getsockname()[1]
    finally:
        server.close()
        await server.wait_closed()


@asynccontextmanager
async def start_tcp_server(handle_connection):
    async with await asyncio.start_server(handle_connection, LOOPBACK, 0) as server:
        yield server.sockets[0].getsockname()[1]


@pytest.mark.parametrize(("healthy", "expected"), [(True, True), (False, False), (None, False)])
@pytest.mark.parametrize("service", ["", "shop.Orders"])
async def test_only_the_status_serving_is_a_success(service, healthy, expected):
    async with start_grpc_server(build_health_service({"shop.Orders": healthy})) as port:
        assert await is_serving(LOOPBACK, port, service, TIMEOUT_SECONDS) is expected


@pytest.mark.parametrize("length", [1, 127, 128, 20_000])
async def test_the_named_service_is_checked(length):
    name = "s" * length
    async with start_grpc_server(build_health_service({name: True, "other": False})) as port:
        assert await is_serving(LOOPBACK, port, name, TIMEOUT_SECONDS)
        assert not await is_serving(LOOPBACK, port, "other", TIMEOUT_SECONDS)
        assert not await is_serving(LOOPBACK, port, "unknown", TIMEOUT_SECONDS)


async def test_a_server_without_the_health_service_is_not_serving():
    async with start_grpc_server() as port:
        assert not await is_serving(LOOPBACK, port, "", TIMEOUT_SECONDS)


@pytest.mark.parametrize(
    ("response", "message"), [(b"HTTP/1.1 400 Bad Request\r\n\r\n", "does not speak HTTP/2"), (b"", "closed")]
)
async def test_a_server_without_http2_is_an_error(response, message):
    async def respond(reader, writer):
        await reader.read(4096)
        writer.write(response)
        writer.close()

    async with start_tcp_server(respond) as port:
        with pytest.raises(OSError, match=message):
            await is_serving(LOOPBACK, port, "", TIMEOUT_SECONDS)


async def test_a_refused_connection_is_an_error():
    with socket.socket() as not_listening:
        not_listening.bind((LOOPBACK, 0))
        with pytest.raises(ConnectionRefusedError):
            await is_serving(*not_listening.getsockname(), "", TIMEOUT_SECONDS)


async def test_a_cancelled_probe_closes_its_connection():
    connected, disconnected = asyncio.Event(), asyncio.Event()

    async def stay_silent(reader, writer):
        await reader.read(1)
        connected.set()
        await reader.read()
        writer.close()
        disconnected.set()

    async with start_tcp_server(stay_silent) as port, asyncio.timeout(TIMEOUT_SECONDS):
        probe = asyncio.create_task(is_serving(LOOPBACK, port, "", 2 * TIMEOUT_SECONDS))
        await connected.wait()
        probe.cancel()
        await disconnected.wait()
        assert probe.cancelled()


@pytest.mark.parametrize("server_mode", ["TLS", "Plaintext"])
@pytest.mark.parametrize("mode", ["TLS", "Plaintext"])
async def test_the_mode_of_a_probe_must_be_that_of_the_server(mode, server_mode, tmp_path):
    now = datetime.datetime.now(datetime.UTC)
    make_serving_cert(make_ca(now), now, ["other.example"]).save(tmp_path, "web")
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "web.crt", tmp_path / "web.key")
    tls.set_alpn_protocols(["h2"])
    async with start_grpc_server(build_health_service({"": True}), tls=tls if server_mode == "TLS" else None) as port:
        probe = Probe(grpc=GrpcAction(port, mode=mode), timeout_seconds=int(TIMEOUT_SECONDS))
        prober = NetworkProber(None, LOOPBACK)
        result = await prober.run_probe(Container(name="a"), ProbeKind.READINESS, probe, container_id="", ip="")
    assert result.success is (mode == server_mode)
