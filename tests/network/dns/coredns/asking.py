"""Asks a name server all questions, and provides the name server to which it forwards."""

import asyncio
import json
import lzma
from contextlib import asynccontextmanager, closing, suppress
from functools import partial
from pathlib import Path

import dns.rrset
from dns.message import from_wire, make_query, make_response
from dns.rcode import Rcode

from orchestrator.client.kinds import ENDPOINTSLICES, NAMESPACES, SERVICES
from orchestrator.network.dns.server import DnsServer, DnsStatus
from tests.network.dns.coredns.cases import DOMAIN, RECORD_TYPES, list_objects
from tests.support.harness import InformerHarness
from tests.support.polling import wait_until

RECORDING = Path(__file__).with_name("answers.json.xz")
KINDS = {kind.kind: kind for kind in (NAMESPACES, SERVICES, ENDPOINTSLICES)}
UPSTREAM_RECORDS = [
    dns.rrset.from_text("db.example.test.", 30, "IN", *record)
    for record in (("A", "192.0.2.7"), ("AAAA", "2001:db8::7"))
]


def read_recording():
    return json.loads(lzma.decompress(RECORDING.read_bytes()))


async def create_objects(client):
    for obj in list_objects():
        await client.create(KINDS[obj["kind"]], obj, obj["metadata"].get("namespace"))


@asynccontextmanager
async def serve_upstream():
    class Server(asyncio.DatagramProtocol):
        def datagram_received(self, data, address):
            reply = make_response(from_wire(data), recursion_available=True)
            records = [record for record in UPSTREAM_RECORDS if record.name == reply.question[0].name]
            reply.answer = [record for record in records if record.rdtype == reply.question[0].rdtype]
            reply.set_rcode(Rcode.NOERROR if records else Rcode.NXDOMAIN)
            transport.sendto(reply.to_wire(), address)

    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Server, local_addr=("127.0.0.1", 0))
    with closing(transport):
        yield f"127.0.0.1:{transport.get_extra_info('sockname')[1]}"


def describe_reply(reply):
    """The code, the sorted answers and additional records, and the types in the authority section. No TTL."""
    answers, additional = (
        sorted(f"{record.name} {record.rdtype.name} {record[0]}" for record in section)
        for section in (reply.answer, reply.additional)
    )
    answers = [text.partition(" SOA ")[0] + " SOA" if " SOA " in text else text for text in answers]
    return [reply.rcode().name, answers, additional, [record.rdtype.name for record in reply.authority]]


async def ask_questions(port, names):
    """The reply for each name and record type, by ``NAME TYPE``. TCP keeps replies from being truncated."""
    replies = {}
    for name in names:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        with closing(writer):
            for record_type in RECORD_TYPES:
                query = make_query(name, record_type).to_wire()
                writer.write(len(query).to_bytes(2, "big") + query)
                try:
                    data = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
                except asyncio.IncompleteReadError, ConnectionError:
                    replies[f"{name} {record_type}"] = ["no reply", [], [], []]
                else:
                    replies[f"{name} {record_type}"] = describe_reply(from_wire(data, one_rr_per_rrset=True))
    return replies


async def wait_until_synced(port):
    name = f"missing.shop.svc.{DOMAIN}"  # The code is SERVFAIL until the server has listed all objects.

    async def is_denied():
        with suppress(OSError):
            return (await ask_questions(port, [name]))[f"{name} A"][0] == "NXDOMAIN"

    await wait_until(is_denied, timeout_seconds=120, interval_seconds=0.1)


async def ask_podium(names):
    async with InformerHarness.start() as harness, serve_upstream() as upstream:
        await create_objects(harness.client)
        settings = {"domain": DOMAIN, "host": "127.0.0.1", "port": 0, "upstream": [upstream]}
        server = await harness.system.spawn(partial(DnsServer, harness.informers, **settings))
        port = (await server.ask(DnsStatus())).port
        await wait_until_synced(port)
        return await ask_questions(port, names)
