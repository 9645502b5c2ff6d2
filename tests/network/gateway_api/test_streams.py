"""Connections that a Gateway passes on, between real sockets."""

import asyncio
import datetime
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from orchestrator.network.gateway_api.streams import StreamProxyServer, parse_sni_host
from orchestrator.network.ingress.certificates import CertificateSelector, make_server_context
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.pki.certificates import make_ca, make_serving_cert

pytestmark = pytest.mark.real_loop


def client_hello(host: str | None) -> bytes:
    """The first message of a TLS client."""
    context = ssl.create_default_context()
    context.check_hostname = False
    written = ssl.MemoryBIO()
    connection = context.wrap_bio(ssl.MemoryBIO(), written, server_hostname=host)
    with pytest.raises(ssl.SSLWantReadError):
        connection.do_handshake()
    return written.read()


def test_the_first_message_of_tls_names_the_host() -> None:
    assert parse_sni_host(client_hello("Shop.test")) == "shop.test"
    assert parse_sni_host(client_hello(None)) == ""
    assert parse_sni_host(client_hello("shop.test")[:40]) is None
    with pytest.raises(ValueError, match="TLS"):
        parse_sni_host(b"GET / HTTP/1.1\r\n\r\n")


@asynccontextmanager
async def run_echo_server(tls: ssl.SSLContext | None = None) -> AsyncIterator[Endpoint]:
    async def echo_line(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"echo " + await reader.readline())
        writer.close()

    async with await asyncio.start_server(echo_line, "127.0.0.1", 0, ssl=tls) as server:
        yield Endpoint("127.0.0.1", server.sockets[0].getsockname()[1])


async def send_line(port: int, tls: ssl.SSLContext | None = None) -> bytes:
    host = "shop.test" if tls is not None else None
    reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=tls, server_hostname=host)
    writer.write(b"hello\n")
    try:
        return await reader.read()
    finally:
        writer.close()


@pytest.mark.parametrize("ended_by", ["nobody", "gateway", "backend"])
async def test_a_connection_reaches_the_backend_of_its_host(ended_by: str) -> None:
    now = datetime.datetime.now(datetime.UTC)
    authority = make_ca(now)
    serving_cert = make_serving_cert(authority, now, ["shop.test"])
    server = make_server_context(serving_cert.certificate, serving_cert.key)
    client = None if ended_by == "nobody" else ssl.create_default_context(cadata=authority.certificate.decode())
    requested_hosts: list[str] = []
    async with run_echo_server(server if ended_by == "backend" else None) as endpoint:

        async def choose_endpoints(host: str) -> list[Endpoint]:
            requested_hosts.append(host)
            return [Endpoint("127.0.0.1", 1), endpoint]

        tls = CertificateSelector(server).default_context if ended_by == "gateway" else None
        streams = StreamProxyServer(choose_endpoints, passthrough=ended_by == "backend", tls=tls)
        port = await streams.open("127.0.0.1")
        assert await send_line(port, client) == b"echo hello\n"
        await streams.close()
    assert requested_hosts == ["" if ended_by == "nobody" else "shop.test"]


async def test_a_connection_without_an_endpoint_is_reset() -> None:
    async def choose_nothing(host: str) -> list[Endpoint]:
        return []

    streams = StreamProxyServer(choose_nothing, passthrough=False, tls=None)
    port = await streams.open("127.0.0.1")
    with pytest.raises(ConnectionResetError):
        await send_line(port)
    await streams.close()
