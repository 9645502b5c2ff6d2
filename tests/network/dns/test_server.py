"""The limits of the DNS server."""

import random
import socket
from contextlib import asynccontextmanager
from functools import partial

import pytest
from dns import asyncquery
from dns.message import from_wire, make_query
from dns.rcode import Rcode

from orchestrator.client.kinds import ENDPOINTSLICES, SERVICES
from orchestrator.http.limits.listener import bind_sockets
from orchestrator.network.dns.messages import (
    MAX_QUERY_BYTES,
    MAX_QUERY_RECORDS,
    MAX_UDP_BYTES,
    Reply,
    encode_reply,
    parse_query,
)
from orchestrator.network.dns.server import (
    MAX_ADDRESS_TCP_CONNECTIONS,
    MAX_TCP_CONNECTIONS,
    TCP_IDLE_SECONDS,
    DnsServer,
    DnsStatus,
)
from tests.http.limits.clients import ManualTime, RawClients, require_descriptors, run_until, settle
from tests.network.dns.upstream import serve_response_code
from tests.network.dns.wire import ask_server, list_answers
from tests.support.harness import FakeApiHarness, InformerHarness
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop
QUESTION = make_query("absent.default.svc.cluster.local", "A").to_wire()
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
    query = from_wire(QUESTION)
    query.question *= MAX_QUERY_RECORDS
    assert server.resolve_locally(QUESTION.ljust(MAX_QUERY_BYTES, b"\0")) is not None
    assert server.resolve_locally(QUESTION.ljust(MAX_QUERY_BYTES + 1, b"\0")) is None
    assert server.resolve_locally(query.to_wire()) is not None
    query.question.append(query.question[0])
    assert server.resolve_locally(query.to_wire()) is None
    assert server.resolve_locally(b"short") is None


@pytest.mark.parametrize(("payload", "answers"), [(None, 30), (100, 30), (800, 48), (4096, 75)])
def test_a_datagram_has_as_many_answers_as_the_client_accepts(payload, answers):
    hosts = {"many.test": [f"192.0.2.{number}" for number in range(100)]}
    server = DnsServer(None, domain="cluster.local", host="127.0.0.1", hosts=hosts)
    assert len(list_answers(ask_server(server, "many.test", payload=payload))) == answers


def test_a_damaged_query_is_dropped_or_gets_a_reply_to_its_question():
    generator, outcomes = random.Random(1), set()
    for _ in range(500):
        data = bytearray(make_query("a.b.svc.cluster.local", "A", payload=1232, id=7).to_wire())
        data[generator.randrange(3, len(data))] = generator.randrange(256)
        query = parse_query(bytes(data))
        outcomes.add(query is None)
        if query is not None:
            reply = from_wire(encode_reply(query, Reply(query.question), MAX_UDP_BYTES))
            assert (reply.id, reply.question) == (7, from_wire(bytes(data), question_only=True).question[:1])
    assert outcomes == {True, False}


async def test_the_node_resolver_has_the_custom_names_and_never_asks_the_service_of_cluster_dns():
    async with (
        FakeApiHarness.start() as harness,
        serve_response_code("NXDOMAIN") as machine,
        serve_response_code("REFUSED") as coredns,
    ):
        spec = {"clusterIP": "127.0.0.2", "clusterIPs": ["127.0.0.2"], "ports": [{"port": 53, "protocol": "UDP"}]}
        await harness.client.create(SERVICES, {"metadata": {"name": "dns"}, "spec": spec}, "default")
        endpoints = {
            "metadata": {"name": "dns", "labels": {"kubernetes.io/service-name": "dns"}},
            "addressType": "IPv4",
            "endpoints": [{"addresses": ["127.0.0.1"]}],
            "ports": [{"port": int(coredns.partition(":")[2]), "protocol": "UDP"}],
        }
        await harness.client.create(ENDPOINTSLICES, endpoints, "default")
        options = {"upstream": [machine], "hosts": {"alias.test": ["dns.default.svc.cluster.local"]}, "port": 0}
        options |= {"domain": "cluster.local", "host": "127.0.0.2", "resolver_host": "127.0.0.77"}
        port = (
            await (await harness.system.spawn(partial(DnsServer, harness.create_informers(), **options))).ask(
                DnsStatus()
            )
        ).port

        async def ask(name, host="127.0.0.77"):
            return await asyncquery.udp(make_query(name, "A"), host, timeout=30, port=port)

        async def is_replaced():
            return (await ask("outside.test", "127.0.0.2")).rcode() == Rcode.REFUSED

        await wait_until(is_replaced)
        assert (await ask("outside.test")).rcode() == Rcode.NXDOMAIN
        assert (await ask("dns.default.svc.cluster.local")).rcode() == Rcode.NXDOMAIN
        assert str((await ask("alias.test")).answer[-1][0]) == "127.0.0.2"
