"""Custom names and forwarded zones."""

import pytest
from dnslib import RCODE, DNSRecord

from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.network.dns.server import DnsServer
from tests.network.dns.test_upstream import serve_response_code

pytestmark = pytest.mark.real_loop
HOSTS = {"DB.Example.Test.": ["192.0.2.7", "2001:db8::7"], "v4.test": "192.0.2.8", "alias.test": "db.example.test"}


def load_dns(section):
    return ClusterConfig(**settings({"dns": section}))


@pytest.mark.parametrize(
    ("name", "kind", "expected"),
    [
        ("db.EXAMPLE.test", "A", ["192.0.2.7"]),
        ("db.example.test", "AAAA", ["2001:db8::7"]),
        ("v4.test", "AAAA", []),
        ("alias.test", "A", ["db.example.test.", "192.0.2.7"]),
    ],
)
async def test_custom_names_are_answered(name, kind, expected):
    server = DnsServer(None, domain="cluster.local", host="127.0.0.1", hosts=load_dns({"hosts": HOSTS}).dns["hosts"])
    _, reply = server.resolve_locally(DNSRecord.question(name, kind).pack())
    await server.add_cname_addresses(reply)
    assert (reply.header.rcode, [str(record.rdata) for record in reply.rr]) == (RCODE.NOERROR, expected)


@pytest.mark.parametrize(
    ("name", "code"), [("Corp.test", "NOERROR"), ("a.lab.corp.test", "REFUSED"), ("notcorp.test", "NXDOMAIN")]
)
async def test_a_query_goes_to_the_servers_of_the_longest_zone(name, code):
    async with (
        serve_response_code("NOERROR") as corp,
        serve_response_code("REFUSED") as lab,
        serve_response_code("NXDOMAIN") as machine,
    ):
        zones = load_dns({"forward": {"corp.test": corp, "lab.corp.test": [lab]}}).dns["forward"]
        server = DnsServer(None, domain="cluster.local", host="127.0.0.1", upstream=[machine], servers_by_zone=zones)
        query = DNSRecord.question(name)
        reply = await server.forward_query(query, query.pack(), any_size=False)
    assert RCODE[DNSRecord.parse(reply).header.rcode] == code


def test_the_setting_reaches_other_processes():
    config = load_dns({"hosts": HOSTS, "forward": {"corp.test": ["2001:db8::53", "192.0.2.53:5353"]}})
    assert settings(document(config))["dns"] == config.dns


@pytest.mark.parametrize(
    ("section", "message"),
    [
        ({"zones": {}}, "dns.zones: no such setting"),
        ({"hosts": ["a"]}, "expected a mapping of names"),
        ({"hosts": {"*.test": "192.0.2.1"}}, "expected a name such as"),
        ({"hosts": {"a.test": "192.0.2.256"}}, "expected an IP address"),
        ({"hosts": {"a.test": None}}, "expected an IP address"),
        ({"forward": {"a.test": "ns.test"}}, "expected a name server"),
        ({"forward": {"a.test": "192.0.2.1:70000"}}, "expected a name server"),
        ({"forward": {"svc.cluster.local": "192.0.2.1"}}, "expected a zone outside of cluster.local"),
    ],
)
def test_mistakes_are_named(section, message):
    with pytest.raises(ConfigError, match=message):
        load_dns(section)
