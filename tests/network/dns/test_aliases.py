"""An alias is followed to its address."""

import asyncio

import dns.rrset
import pytest
from dns.flags import Flag
from dns.message import from_wire, make_query, make_response
from dns.rdatatype import RdataType

from orchestrator.network.dns.aliases import find_unresolved_cname, follow_cnames
from orchestrator.network.dns.messages import (
    Question,
    Record,
)
from orchestrator.network.dns.resolver import resolve_question
from orchestrator.network.dns.upstream import UpstreamResolver
from orchestrator.network.dns.zone import Zone, parse_service
from tests.network.dns.wire import list_answers

DOMAIN = "cluster.local"


def zone_with_external_name(name: str, target: str) -> Zone:
    zone = Zone()
    zone.put_service(parse_service("default", name, {"type": "ExternalName", "externalName": target}))
    return zone


async def resolve_with_aliases(zone: Zone, name: str, upstream_queries: list[str], kind: str = "A") -> list[str]:
    async def query_upstream(question):
        upstream_queries.append(question.name)
        return [Record(question.name, RdataType.A, "192.0.2.7")]

    reply = resolve_question(Question(f"{name}.default.svc.{DOMAIN}", RdataType[kind]), zone, DOMAIN)
    assert reply is not None
    await follow_cnames(reply, zone, DOMAIN, query_upstream)
    return [record.data for record in reply.answers]


async def test_a_name_outside_is_asked_for_upstream() -> None:
    upstream_queries: list[str] = []
    assert await resolve_with_aliases(zone_with_external_name("db", "db.example.com"), "db", upstream_queries) == [
        "db.example.com",
        "192.0.2.7",
    ]
    assert upstream_queries == ["db.example.com"]


async def test_a_name_in_the_cluster_is_found_there() -> None:
    zone = zone_with_external_name("db", f"real.default.svc.{DOMAIN}")
    zone.put_service(parse_service("default", "real", {"clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7"]}))
    upstream_queries: list[str] = []
    assert (await resolve_with_aliases(zone, "db", upstream_queries))[-1] == "10.96.0.7"
    assert upstream_queries == []


async def test_a_circle_of_aliases_ends() -> None:
    zone = zone_with_external_name("one", f"two.default.svc.{DOMAIN}")
    zone.put_service(
        parse_service("default", "two", {"type": "ExternalName", "externalName": f"one.default.svc.{DOMAIN}"})
    )
    assert len(await resolve_with_aliases(zone, "one", [])) < 20


def test_only_questions_for_addresses_need_the_end_of_the_chain() -> None:
    zone = zone_with_external_name("db", "db.example.com")
    reply = resolve_question(Question(f"db.default.svc.{DOMAIN}", RdataType.CNAME), zone, DOMAIN)
    assert reply is not None
    assert find_unresolved_cname(reply) == ""


@pytest.mark.real_loop
async def test_a_reply_that_fits_no_datagram_is_fetched_over_tcp() -> None:
    query = make_query("large.example.com", "A")
    full_reply = make_response(query)
    addresses = [f"192.0.2.{number}" for number in range(100)]
    full_reply.answer.append(dns.rrset.from_text("large.example.com.", 30, "IN", "A", *addresses))

    class TruncatingServer(asyncio.DatagramProtocol):
        def connection_made(self, transport: asyncio.BaseTransport) -> None:
            self.transport = transport

        def datagram_received(self, data: bytes, addr: tuple[str, int]) -> None:
            self.transport.sendto(full_reply.to_wire(max_size=512, prefer_truncation=True), addr)

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
        packed = full_reply.to_wire()
        writer.write(len(packed).to_bytes(2, "big") + packed)
        writer.close()

    stream = await asyncio.start_server(serve, "127.0.0.1", 0)
    port = stream.sockets[0].getsockname()[1]
    datagrams, _ = await asyncio.get_running_loop().create_datagram_endpoint(
        TruncatingServer, local_addr=("127.0.0.1", port)
    )
    try:
        upstream = UpstreamResolver([f"127.0.0.1:{port}"])
        short = await upstream.forward_query(query.to_wire())
        full = await upstream.forward_query(query.to_wire(), any_size=True)
        assert short is not None
        assert full is not None
        assert Flag.TC in from_wire(short).flags
        assert len(list_answers(from_wire(full))) == 100
    finally:
        datagrams.close()
        stream.close()
