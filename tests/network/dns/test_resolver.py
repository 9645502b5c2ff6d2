import pytest
from dns.flags import Flag
from dns.message import from_wire, make_query

from orchestrator.network.dns.messages import (
    MAX_TCP_BYTES,
    MAX_UDP_BYTES,
    encode_reply,
    parse_query,
)
from orchestrator.network.dns.resolver import resolve_question
from orchestrator.network.dns.zone import Zone, ZoneEndpoint, ZonePort, parse_endpoints, parse_service
from tests.network.dns.wire import list_answers

DOMAIN = "cluster.local"


@pytest.fixture
def zone() -> Zone:
    zone = Zone()
    http = {"name": "http", "protocol": "TCP", "port": 80}
    zone.put_service(
        parse_service("default", "web", {"clusterIP": "10.96.0.7", "clusterIPs": ["10.96.0.7"], "ports": [http]})
    )
    zone.put_service(parse_service("default", "db", {"clusterIP": "None", "ports": [{"name": "sql", "port": 5432}]}))
    zone.put_service(parse_service("default", "out", {"type": "ExternalName", "externalName": "example.com"}))
    sql = (ZonePort("sql", "TCP", 5432),)
    endpoints = (
        ZoneEndpoint("10.1.0.1", "db-0", sql),
        ZoneEndpoint("10.1.0.3", "", sql),
    )
    zone.put_slice("default/db-x", ("default", "db"), endpoints)
    both = {"clusterIP": "10.96.0.8", "clusterIPs": ["10.96.0.8", "fd00::8"], "ports": [http]}
    zone.put_service(parse_service("default", "both", both))
    zone.put_service(parse_service("default", "pair", {"clusterIP": "None"}))
    for address in ("10.1.0.4", "fd00:1::4"):
        zone.put_slice(f"default/pair-{address}", ("default", "pair"), (ZoneEndpoint(address, "pair-0", sql),))
    return zone


def ask(zone, name, kind="A", max_bytes=MAX_TCP_BYTES):
    query = parse_query(make_query(name, kind).to_wire())
    reply = resolve_question(query.question, zone, DOMAIN)
    return None if reply is None else from_wire(encode_reply(query, reply, max_bytes))


def look_up(zone: Zone, name: str, kind: str = "A") -> tuple[str, list[str]] | None:
    reply = ask(zone, name, kind)
    return None if reply is None else (reply.rcode().name, list_answers(reply))


@pytest.mark.parametrize(
    ("name", "kind", "expected"),
    [
        ("web.default.svc.cluster.local", "A", ["10.96.0.7"]),
        ("WEB.default.SVC.cluster.local.", "A", ["10.96.0.7"]),
        ("web.default.svc.cluster.local", "AAAA", []),
        ("db.default.svc.cluster.local", "A", ["10.1.0.1", "10.1.0.3"]),
        ("db-0.db.default.svc.cluster.local", "A", ["10.1.0.1"]),
        ("10-1-0-3.db.default.svc.cluster.local", "A", ["10.1.0.3"]),
        ("_http._tcp.web.default.svc.cluster.local", "SRV", ["0 100 80 web.default.svc.cluster.local."]),
        ("_sql._tcp.db.default.svc.cluster.local", "SRV", [
            "0 50 5432 db-0.db.default.svc.cluster.local.", "0 50 5432 10-1-0-3.db.default.svc.cluster.local."]),
        ("out.default.svc.cluster.local", "A", ["example.com."]),
        ("1-2-3-4.default.pod.cluster.local", "A", ["1.2.3.4"]),
        ("7.0.96.10.in-addr.arpa", "PTR", ["web.default.svc.cluster.local."]),
        ("both.default.svc.cluster.local", "A", ["10.96.0.8"]),
        ("both.default.svc.cluster.local", "AAAA", ["fd00::8"]),
        ("pair.default.svc.cluster.local", "AAAA", ["fd00:1::4"]),
        ("pair-0.pair.default.svc.cluster.local", "A", ["10.1.0.4"]),
        ("_sql._tcp.pair.default.svc.cluster.local", "SRV", ["0 50 5432 pair-0.pair.default.svc.cluster.local."]),
        ("fd00-1--4.default.pod.cluster.local", "AAAA", ["fd00:1::4"]),
        ("8" + ".0" * 27 + ".0.0.d.f.ip6.arpa", "PTR", ["both.default.svc.cluster.local."]),
        ("dns-version.cluster.local", "TXT", ['"1.1.0"']),
        ("default.svc.cluster.local", "A", []),
        ("svc.cluster.local", "A", []),
    ],
)  # fmt: skip
def test_names_in_the_cluster_have_their_records(zone: Zone, name: str, kind: str, expected: list[str]) -> None:
    assert look_up(zone, name, kind) == ("NOERROR", expected)


@pytest.mark.parametrize(
    "name",
    [
        "none.default.svc.cluster.local",
        "web.none.svc.cluster.local",
        "none.svc.cluster.local",
        "x.web.default.svc.cluster.local",
        "db-1.db.default.svc.cluster.local",
        "_ftp._tcp.web.default.svc.cluster.local",
        "nonsense.default.pod.cluster.local",
        "web.cluster.local",
    ],
)
def test_an_unknown_name_in_the_cluster_is_nxdomain(zone: Zone, name: str) -> None:
    assert look_up(zone, name) == ("NXDOMAIN", [])


def test_an_empty_reply_has_the_soa_record(zone: Zone) -> None:
    reply = ask(zone, "none.default.svc.cluster.local")
    assert reply is not None
    assert [(str(rrset.name), rrset.rdtype.name) for rrset in reply.authority] == [("cluster.local.", "SOA")]


@pytest.mark.parametrize("name", ["example.com", "notcluster.local", "1.0.168.192.in-addr.arpa"])
def test_names_outside_the_cluster_are_forwarded(zone: Zone, name: str) -> None:
    assert look_up(zone, name) is None


def test_the_names_of_a_removed_service_are_removed(zone: Zone) -> None:
    for name in ("web", "db", "out", "both", "pair"):
        zone.drop_service("default", name)
    assert look_up(zone, "default.svc.cluster.local") == ("NXDOMAIN", [])
    assert look_up(zone, "7.0.96.10.in-addr.arpa", "PTR") is None


def test_endpoints_without_conditions_are_ready() -> None:
    endpoints = parse_endpoints({"ports": [{"port": 1}], "endpoints": [{"addresses": ["10.0.0.1"]}]})
    assert endpoints == (ZoneEndpoint("10.0.0.1", "", (ZonePort("", "TCP", 1),)),)


def test_a_reply_too_large_for_udp_is_truncated(zone: Zone) -> None:
    endpoints = tuple(ZoneEndpoint(f"10.2.{number // 250}.{number % 250 + 1}", "", ()) for number in range(60))
    zone.put_slice("default/many", ("default", "db"), endpoints)
    assert len(list_answers(ask(zone, "db.default.svc.cluster.local"))) == 62
    short = ask(zone, "db.default.svc.cluster.local", max_bytes=MAX_UDP_BYTES)
    assert (Flag.TC in short.flags, len(short.wire), len(list_answers(short))) == (True, 510, 29)


def test_additional_records_are_omitted_before_a_reply_counts_as_truncated(zone: Zone) -> None:
    name = "db.default.svc.cluster.local"
    reply = ask(zone, name, "SRV")
    assert [str(rrset.name) for rrset in reply.additional] == [f"db-0.{name}.", f"10-1-0-3.{name}."]
    short = ask(zone, name, "SRV", max_bytes=len(reply.wire) - 1)
    assert (Flag.TC in short.flags, len(list_answers(short)), short.additional) == (False, 2, [])


def test_the_reverse_name_of_an_endpoint_ends_with_its_slice(zone: Zone) -> None:
    assert look_up(zone, "1.0.1.10.in-addr.arpa", "PTR") == ("NOERROR", ["db-0.db.default.svc.cluster.local."])
    zone.drop_slice("default/db-x")
    assert look_up(zone, "1.0.1.10.in-addr.arpa", "PTR") is None


def test_an_external_name_that_no_message_can_hold_does_not_exist(zone: Zone) -> None:
    zone.put_service(parse_service("default", "out", {"type": "ExternalName", "externalName": f"{'a' * 64}.test"}))
    assert look_up(zone, "out.default.svc.cluster.local") == ("NXDOMAIN", [])
