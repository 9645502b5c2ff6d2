"""The rules by which the Ingress API chooses a backend."""

from typing import Any

import pytest

from orchestrator.network.ingress.backends import endpoints_of_first_family
from orchestrator.network.ingress.router import choose_published_addresses
from orchestrator.network.ingress.table import ServiceBackend, build_table, parse_host_header


def ingress(name: str = "web", created: str = "2026-01-01T00:00:00Z", **spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": name, "namespace": "shop", "creationTimestamp": created}, "spec": spec}


def service_backend(service: str, port: int | str = 80) -> dict[str, Any]:
    return {"service": {"name": service, "port": {"name": port} if isinstance(port, str) else {"number": port}}}


def rule(host: str, *paths: tuple[str, str, str]) -> dict[str, Any]:
    http_paths = [
        {"path": path, "pathType": path_type, "backend": service_backend(service)} for path, path_type, service in paths
    ]
    return {"host": host, "http": {"paths": http_paths}} if host else {"http": {"paths": http_paths}}


@pytest.mark.parametrize(
    ("type", "path", "asked", "matches"),
    [
        ("Prefix", "/", "/anything", True),
        ("Exact", "/foo", "/foo", True),
        ("Exact", "/foo", "/bar", False),
        ("Exact", "/foo", "/foo/", False),
        ("Exact", "/foo/", "/foo", False),
        ("Prefix", "/foo", "/foo", True),
        ("Prefix", "/foo", "/foo/", True),
        ("Prefix", "/foo/", "/foo", True),
        ("Prefix", "/aaa/bb", "/aaa/bbb", False),
        ("Prefix", "/aaa/bbb", "/aaa/bbb/ccc", True),
        ("Prefix", "/aaa/bbb", "/aaa/bbbxyz", False),
    ],
)
def test_paths_match_as_the_documentation_of_ingress_says(type: str, path: str, asked: str, matches: bool) -> None:
    backend = (
        build_table([ingress(rules=[rule("", (path, type, "web"))])]).select_rules("example.com", asked).find_match()
    )
    assert (backend is not None) == matches


def test_the_longest_path_wins_and_an_exact_one_before_a_prefix() -> None:
    table = build_table(
        [ingress(rules=[rule("a.test", ("/", "Prefix", "all"), ("/v1", "Prefix", "v1"), ("/v1", "Exact", "x"))])]
    )
    backends = [table.select_rules("a.test", path).find_match() for path in ("/", "/v1", "/v1/pods")]
    assert [backend.rule.backend.service for backend in backends if backend] == ["all", "x", "v1"]


def test_a_host_is_more_specific_than_a_wildcard() -> None:
    hosts = [
        rule("", ("/", "Prefix", "any")),
        rule("*.a.test", ("/", "Prefix", "some")),
        rule("b.a.test", ("/", "Prefix", "b")),
    ]
    table = build_table([ingress(rules=hosts)])
    requested_hosts = ("b.a.test", "c.a.test", "d.c.a.test", "a.test")
    assert [
        backend.rule.backend.service
        for host in requested_hosts
        if (backend := table.select_rules(host, "/").find_match())
    ] == [
        "b",
        "some",
        "any",
        "any",
    ]


def test_the_default_backend_serves_what_no_rule_does() -> None:
    table = build_table(
        [ingress(defaultBackend=service_backend("rest", "http"), rules=[rule("a.test", ("/api", "Prefix", "api"))])]
    )
    assert table.select_rules("a.test", "/other").find_match() == table.select_rules("b.test", "/").find_match()
    assert table.select_rules("b.test", "/").find_match().rule.backend == ServiceBackend("shop", "rest", "http")
    assert (
        build_table([ingress(rules=[rule("a.test", ("/api", "Prefix", "api"))])])
        .select_rules("b.test", "/api")
        .find_match()
        is None
    )


def test_of_two_equal_rules_the_older_ingress_wins() -> None:
    new = ingress("a", "2026-02-02T00:00:00Z", rules=[rule("a.test", ("/", "Prefix", "new"))])
    old = ingress("b", "2026-01-01T00:00:00Z", rules=[rule("a.test", ("/", "Prefix", "old"))])
    backend = build_table([new, old]).select_rules("a.test", "/").find_match()
    assert backend is not None
    assert backend.rule.backend.service == "old"


@pytest.mark.parametrize(
    ("header", "host"), [("A.test:8080", "a.test"), ("a.test.", "a.test"), ("[::1]:80", "::1"), ("", "")]
)
def test_the_host_has_no_port(header: str, host: str) -> None:
    assert parse_host_header(header) == host


def test_the_annotation_of_ingress_nginx_names_backends_of_grpc() -> None:
    annotated = ingress(rules=[rule("a.test", ("/", "Prefix", "api"))])
    annotated["metadata"]["annotations"] = {"nginx.ingress.kubernetes.io/backend-protocol": "GRPC"}
    assert build_table([annotated]).select_rules("a.test", "/x").find_match().rule.backend == ServiceBackend(
        "shop", "api", 80, http2=True
    )


def test_a_backend_is_reached_by_the_first_ip_family_that_has_endpoints() -> None:
    slices = [
        {"addressType": family, "ports": [{"port": 80}], "endpoints": [{"addresses": [address]}]}
        for family, address in (("IPv4", "10.0.0.1"), ("IPv6", "fd00::1"))
    ]
    assert [endpoint.address for endpoint in endpoints_of_first_family(["IPv6", "IPv4"], slices, "")] == ["fd00::1"]
    assert [endpoint.address for endpoint in endpoints_of_first_family(["IPv4", "IPv6"], slices[1:], "")] == ["fd00::1"]


def test_the_status_names_an_address_of_each_ip_family() -> None:
    assert choose_published_addresses(["127.0.0.1", "10.0.0.1", "::1", "fd00::1"]) == ["127.0.0.1", "::1"]
    assert choose_published_addresses(["127.0.0.1", "10.0.0.1"]) == ["127.0.0.1"]


def test_a_loopback_address_is_not_published_beside_an_address_of_the_network() -> None:
    assert choose_published_addresses(["192.0.2.7", "127.0.0.1", "::1", "fd00::1"]) == ["192.0.2.7"]
