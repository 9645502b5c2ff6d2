"""The limits of the DNS server."""

import socket
from contextlib import asynccontextmanager
from functools import partial

import pytest
from dnslib import DNSQuestion, DNSRecord

from orchestrator.http.limits.listener import bind_sockets
from orchestrator.network.dns.server import (
    MAX_ADDRESS_TCP_CONNECTIONS,
    MAX_QUERY_BYTES,
    MAX_QUERY_RECORDS,
    MAX_TCP_CONNECTIONS,
    TCP_IDLE_SECONDS,
    DnsServer,
    DnsStatus,
)
from tests.harness import InformerHarness
from tests.http.limits.clients import ManualTime, RawClients, require_descriptors, run_until, settle

pytestmark = pytest.mark.real_loop
QUESTION = bytes(DNSRecord.question("absent.default.svc.cluster.local").pack())
QUERY = len(QUESTION).to_bytes(2, "big") + QUESTION


@asynccontextmanager
async def start_dns():
    async with InformerHarness.start() as harness:
        make_server = partial(DnsServer, harness.informers, domain="cluster.local", host="127.0.0.1", port=0)
        server = await harness.system.spawn(make_server)
        with RawClients((await server.ask(DnsStatus())).port) as clients:
            yield clients
        await settle()


async def is_answered(client):
    await client.send(QUERY)
    await run_until(lambda: client.is_closed or client.received)
    return bool(client.received)


async def test_an_ephemeral_port_is_chosen_again_if_it_is_taken_for_tcp(monkeypatch):
    ManualTime()
    with socket.socket() as rival:

        async def bind_after_rival(host, port):
            if not rival.getsockname()[1]:
                rival.bind((host, port))
            return await bind_sockets(host=host, port=port)

        monkeypatch.setattr("orchestrator.network.dns.server.bind_sockets", bind_after_rival)
        async with start_dns() as clients:
            assert rival.getsockname()[1] not in (0, clients.port)
            assert await is_answered(clients.connect())


async def test_an_unfinished_query_is_closed():
    time = ManualTime()
    async with start_dns() as clients:
        client = await clients.connect().send(QUERY[:1])
        await time.advance(TCP_IDLE_SECONDS - 1)
        assert not (await client.send(QUERY[1:3])).is_closed
        await time.advance(2)
        assert client.is_closed


@pytest.mark.slow
async def test_one_address_cannot_take_all_connections():
    require_descriptors(2 * MAX_TCP_CONNECTIONS)
    ManualTime()
    async with start_dns() as clients:
        for number in range(MAX_TCP_CONNECTIONS // MAX_ADDRESS_TCP_CONNECTIONS):
            source = f"127.0.0.{number + 1}"
            for _ in range(MAX_ADDRESS_TCP_CONNECTIONS):
                assert await is_answered(clients.connect(source))
            assert not await is_answered(clients.connect(source))
        assert not await is_answered(clients.connect("127.0.0.200"))


def test_a_large_query_is_dropped_before_it_is_parsed():
    server = DnsServer(None, domain="cluster.local", host="127.0.0.1")
    questions = [DNSQuestion("a.cluster.local")] * MAX_QUERY_RECORDS
    assert server.resolve_locally(QUESTION.ljust(MAX_QUERY_BYTES, b"\0")) is not None
    assert server.resolve_locally(QUESTION.ljust(MAX_QUERY_BYTES + 1, b"\0")) is None
    assert server.resolve_locally(DNSRecord(questions=questions).pack()) is not None
    assert server.resolve_locally(DNSRecord(questions=[*questions, questions[0]]).pack()) is None
    assert server.resolve_locally(b"short") is None
