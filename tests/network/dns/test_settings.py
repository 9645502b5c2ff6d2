"""Custom names and forwarded zones."""

import pytest
from dns.message import from_wire, make_query
from dns.rcode import Rcode

from orchestrator.cluster.config import ClusterConfig, document, settings
from orchestrator.cluster.errors import ConfigError
from orchestrator.network.dns.messages import (
    parse_query,
)
from orchestrator.network.dns.server import DnsServer
from tests.network.dns.upstream import serve_response_code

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
        ("alias.test", "A", ["db.example.test", "192.0.2.7"]),
    ],
)
async def test_custom_names_are_answered(name, kind, expected):
    server = DnsServer(None, domain="cluster.local", host="127.0.0.1", hosts=load_dns({"hosts": HOSTS}).dns["hosts"])
    _, reply = server.resolve_locally(make_query(name, kind).to_wire())
    await server.add_cname_addresses(reply)
    assert (reply.code, [record.data for record in reply.answers]) == (Rcode.NOERROR, expected)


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
        data = make_query(name, "A").to_wire()
        reply = await server.forward_query(parse_query(data), data, any_size=False)
    assert from_wire(reply).rcode().name == code


def test_the_setting_reaches_other_processes():
    config = load_dns(
        {"hosts": HOSTS, "upstream": "192.0.2.1", "forward": {"corp.test": ["2001:db8::53", "192.0.2.53:5353"]}}
    )
    assert settings(document(config))["dns"] == config.dns


@pytest.mark.parametrize(
    ("section", "message"),
    [
        ({"zones": {}}, "dns.zones: no such setting"),
        ({"hosts": ["a"]}, "expected a mapping of names"),
        ({"hosts": {"a.*.test": "192.0.2.1"}}, "expected a name such as"),
        ({"hosts": {"*": "192.0.2.1"}}, "expected a name such as"),
        ({"forward": {"*.test": "192.0.2.1"}}, "includes all names below it"),
        ({"upstream": "ns.test"}, "dns.upstream: expected a name server"),
        ({"upstream": "192.0.2.1", "forward": {".": "192.0.2.2"}}, "means the same"),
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


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("A.b.apps.local", ["192.0.2.2"]),
        ("apps.local", ["192.0.2.1"]),
        ("db.apps.local", ["192.0.2.3"]),
        ("web.default.svc.cluster.local", []),
        ("a.corp.local", None),
        ("local", None),
    ],
)
def test_the_most_specific_name_wildcard_or_zone_answers(name, expected):
    dns = load_dns({"hosts": {"*.local": "192.0.2.1", "*.apps.local": "192.0.2.2", "db.apps.local": "192.0.2.3"}}).dns
    zones = {"corp.local": []}
    server = DnsServer(None, domain="cluster.local", host="127.0.0.1", hosts=dns["hosts"], servers_by_zone=zones)
    _, reply = server.resolve_locally(make_query(name, "A").to_wire())
    assert (reply and [record.data for record in reply.answers]) == expected


async def test_the_upstream_server_replaces_those_of_the_machine():
    async with serve_response_code("NOERROR") as upstream, serve_response_code("NXDOMAIN") as machine:
        zones = load_dns({"upstream": upstream, "forward": {"corp.test": machine}}).dns["forward"]
        server = DnsServer(None, domain="cluster.local", host="127.0.0.1", upstream=[machine], servers_by_zone=zones)
        for name, code in (("a.test", Rcode.NOERROR), ("a.corp.test", Rcode.NXDOMAIN)):
            data = make_query(name, "A").to_wire()
            assert from_wire(await server.forward_query(parse_query(data), data, any_size=False)).rcode() == code
