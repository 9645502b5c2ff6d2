"""The names under which the machine reaches the cluster's Ingresses and load balancers."""

import dns.rrset
import pytest
from dns.message import from_wire, make_query, make_response
from dns.rcode import Rcode
from dns.rdatatype import RdataType

from orchestrator.client.kinds import INGRESSES, SERVICES
from orchestrator.network.dns.entry_names import EntryNames, IngressAddresses
from orchestrator.network.dns.hosts_file import HostsFile
from orchestrator.network.dns.messages import Question, parse_query
from orchestrator.network.dns.server import DnsServer
from tests.support.harness import InformerHarness

ROUTER, BALANCER = "10.96.255.255", "127.96.0.7"
HOSTS = (
    f"127.0.0.1 localhost Login.Test unused.test # shop.example\r\n{BALANCER}\tdoor.test\n192.0.2.9 away.localhost\n"
)


@pytest.fixture
async def names(tmp_path):
    (tmp_path / "hosts").write_text(HOSTS)
    hosts = ("login.test", "*.apps.localhost", "away.localhost", "localhost", "shop.example", "app.loopback.example")
    async with InformerHarness.start() as harness:
        for kind, name, spec, address in (
            (INGRESSES, "own", {"rules": [{"host": host} for host in hosts]}, "127.0.0.1"),
            (INGRESSES, "foreign", {"rules": [{"host": "foreign.localhost"}]}, BALANCER),
            (SERVICES, "door", {}, BALANCER),
        ):
            await harness.client.create(kind, {"metadata": {"name": name, "namespace": "default"}, "spec": spec})
            status = {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}}
            await harness.client.patch(kind, name, "default", status, subresource="status")
        entry_names = EntryNames(HostsFile(tmp_path / "hosts"), IngressAddresses(["127.0.0.1"], ROUTER))
        await entry_names.follow(harness.informers)
        for kind in (INGRESSES, SERVICES):
            await harness.informers.synced(kind)
        yield entry_names


def list_addresses(reply):
    return reply and [record.data for record in reply.answers]


async def test_only_a_name_that_leads_to_the_cluster_is_answered(names):
    expected = {"LOGIN.test": [ROUTER], "a.apps.localhost": [ROUTER], "door.test": [BALANCER]}
    others = ("localhost", "unused.test", "shop.example", "away.localhost", "foreign.localhost", "a.b.apps.localhost")
    for name in (*expected, *others):
        assert list_addresses(names.resolve(Question(name, RdataType.A))) == expected.get(name), name
    assert list_addresses(names.resolve(Question("login.test", RdataType.AAAA))) == []


async def test_a_change_of_the_hosts_file_applies_at_once(names, tmp_path):
    question = Question("shop.example", RdataType.A)
    assert names.resolve(question) is None
    (tmp_path / "hosts").write_text("127.0.0.1 shop.example")
    assert list_addresses(names.resolve(question)) == [ROUTER]


@pytest.mark.parametrize(
    ("name", "kind", "address", "expected"),
    [
        ("app.loopback.example", "A", "127.0.0.1", [ROUTER]),
        ("app.loopback.example", "AAAA", "::1", []),
        ("db.loopback.example", "A", "127.0.0.1", None),
        ("shop.example", "A", "192.0.2.1", None),
    ],
)
async def test_a_loopback_address_from_dns_is_replaced_for_the_host_of_an_ingress(names, name, kind, address, expected):
    reply = make_response(make_query(name, kind))
    reply.answer.append(dns.rrset.from_text(f"{name}.", 60, "IN", kind, address))
    assert list_addresses(names.correct_reply(Question(name, RdataType[kind]), reply.to_wire())) == expected


async def test_a_query_that_no_name_server_answers_fails_at_once(names):
    server = DnsServer(None, domain="cluster.local", host="127.0.0.1", entry_names=names)
    data = make_query("a.test", "A").to_wire()
    assert from_wire(await server.forward_query(parse_query(data), data, any_size=False)).rcode() == Rcode.SERVFAIL
