"""Which listeners, routes and rules serve a request."""

from __future__ import annotations

from typing import Any

import pytest
from multidict import CIMultiDict

from orchestrator.apimachinery.encoded import Object
from orchestrator.network.gateway_api.attachment import RouteAttachment, attach_route, find_unresolved_backend
from orchestrator.network.gateway_api.cluster_info import ClusterInfo, ReferenceGrants
from orchestrator.network.gateway_api.filters import build_redirect, change_headers, rewrite_url
from orchestrator.network.gateway_api.listeners import validate_listeners
from orchestrator.network.gateway_api.matching import (
    RequestAttributes,
    RouteTable,
    build_route_entries,
    grpc_match_to_http,
)
from orchestrator.network.gateway_api.servers import build_service_and_slices, service_name
from orchestrator.network.gateway_api.status import gateway_status, route_status

SERVICES = {"apps/web": [80], "apps/api": [80], "other/web": [80]}
LABELS = {"apps": {"team": "a"}, "other": {"team": "b"}}
NOW = 1_767_225_600.0


def facts(*grants: Object) -> ClusterInfo:
    def service(namespace: str, name: str) -> Object | None:
        ports = SERVICES.get(f"{namespace}/{name}")
        return None if ports is None else {"spec": {"ports": [{"port": port} for port in ports]}}

    def secret(_: str, name: str) -> str:
        return "" if name == "good" else "it does not exist"

    return ClusterInfo(ReferenceGrants(grants), service, secret, lambda namespace: LABELS[namespace])


def grant(kind: str, to: str) -> Object:
    """Objects of ``kind`` in apps may refer to any ``to`` in other."""
    source = {"group": "gateway.networking.k8s.io", "kind": kind, "namespace": "apps"}
    return {"metadata": {"namespace": "other"}, "spec": {"from": [source], "to": [{"group": "", "kind": to}]}}


def listener(name: str = "http", port: int = 80, protocol: str = "HTTP", **more: Any) -> Object:
    return {"name": name, "port": port, "protocol": protocol, **more}


def gateway(*listeners: Object, **spec: Any) -> Object:
    metadata = {"name": "front", "namespace": "apps", "generation": 3, "uid": "u"}
    return {"metadata": metadata, "spec": {"listeners": list(listeners), **spec}}


def route(*rules: Object, name: str = "shop", namespace: str = "apps", hosts: tuple[str, ...] = ()) -> Object:
    metadata = {"name": name, "namespace": namespace, "creationTimestamp": "2026-01-01T00:00:00Z", "generation": 2}
    return {"kind": "HTTPRoute", "metadata": metadata, "spec": {"hostnames": list(hosts), "rules": list(rules)}}


def to(name: str, **more: Any) -> Object:
    """A rule that leads everything that matches to a Service."""
    matches = {"matches": [more]} if more else {}
    return {"backendRefs": [{"name": name, "port": 80}], **matches}


def joined(of: Object, into: Object, parent: Object | None = None, known: ClusterInfo | None = None) -> RouteAttachment:
    known = known or facts()
    return attach_route(of, parent or {"name": "front"}, into, validate_listeners(into, known), known)


def conditions(found: list[Object]) -> dict[str, tuple[str, str]]:
    return {one["type"]: (one["status"], one["reason"]) for one in found}


def reasons(into: Object, known: ClusterInfo | None = None) -> dict[str, tuple[str, str]]:
    """The conditions of the first listener."""
    status = gateway_status(into, validate_listeners(into, known or facts()), {}, ["10.0.0.1"], NOW)
    return conditions(status["listeners"][0]["conditions"])


def tls(name: str, **more: str) -> Object:
    return {"tls": {"certificateRefs": [{"name": name, **more}]}}


@pytest.mark.parametrize(
    ("one", "type", "wanted"),
    [
        (listener(), "Programmed", ("True", "Programmed")),
        (listener(protocol="TCP"), "Accepted", ("False", "UnsupportedProtocol")),
        (listener(protocol="HTTPS", **tls("good")), "ResolvedRefs", ("True", "ResolvedRefs")),
        (listener(protocol="HTTPS", **tls("gone")), "ResolvedRefs", ("False", "InvalidCertificateRef")),
        (listener(protocol="HTTPS"), "ResolvedRefs", ("False", "InvalidCertificateRef")),
        (listener(protocol="HTTPS", **tls("good", kind="Map")), "ResolvedRefs", ("False", "InvalidCertificateRef")),
        (listener(protocol="HTTPS", **tls("good", namespace="other")), "ResolvedRefs", ("False", "RefNotPermitted")),
        (listener(allowedRoutes={"kinds": [{"kind": "TCPRoute"}]}), "ResolvedRefs", ("False", "InvalidRouteKinds")),
    ],
)
def test_a_listener_says_what_is_wrong(one: Object, type: str, wanted: tuple[str, str]) -> None:
    assert reasons(gateway(one))[type] == wanted


def test_a_grant_opens_the_secrets_of_another_namespace() -> None:
    secure = listener(protocol="HTTPS", **tls("good", namespace="other"))
    assert reasons(gateway(secure), facts(grant("Gateway", "Secret")))["ResolvedRefs"][0] == "True"
    assert reasons(gateway(secure), facts(grant("HTTPRoute", "Secret")))["ResolvedRefs"][0] == "False"


@pytest.mark.parametrize(
    ("other", "reason"),
    [
        (listener("b"), "HostnameConflict"),
        (listener("b", protocol="HTTPS", **tls("good")), "ProtocolConflict"),
        (listener("b", hostname="a.test"), "NoConflicts"),
        (listener("b", 81), "NoConflicts"),
    ],
)
def test_two_listeners_of_a_port_need_different_hostnames(other: Object, reason: str) -> None:
    assert reasons(gateway(listener("a"), other))["Conflicted"][1] == reason


def test_a_gateway_is_accepted_while_one_listener_is() -> None:
    def of(*listeners: Object, **spec: Any) -> dict[str, tuple[str, str]]:
        one = gateway(*listeners, **spec)
        return conditions(gateway_status(one, validate_listeners(one, facts()), {}, ["10.0.0.1"], NOW)["conditions"])

    bad = listener("bad", 90, "TCP")
    assert of(listener()) == {"Accepted": ("True", "Accepted"), "Programmed": ("True", "Programmed")}
    assert of(listener(), bad)["Accepted"] == ("True", "ListenersNotValid")
    assert of(bad) == {"Accepted": ("False", "ListenersNotValid"), "Programmed": ("False", "Invalid")}
    assert of(listener(), addresses=[{"value": "10.0.0.9"}])["Accepted"] == ("False", "UnsupportedAddress")


def test_a_gateway_in_a_cluster_with_two_ip_families_has_an_address_of_each() -> None:
    front = {"apiVersion": "gateway.networking.k8s.io/v1", **gateway(listener())}
    service, slices = build_service_and_slices(front, ["10.0.0.1", "fd00::1"], {80: (4001, 4002)})
    assert service["spec"]["ipFamilyPolicy"] == "PreferDualStack"
    found = [(one["metadata"]["name"], one["addressType"], one["ports"][0]["port"]) for one in slices]
    assert found == [("front-podium", "IPv4", 4001), ("front-podium-2", "IPv6", 4002)]
    status = gateway_status(front, validate_listeners(front, facts()), {}, ["10.96.0.7", "fd00:10:96::7"], NOW)
    assert [one["value"] for one in status["addresses"]] == ["10.96.0.7", "fd00:10:96::7"]


SELECTED = {"allowedRoutes": {"namespaces": {"from": "Selector", "selector": {"matchLabels": {"team": "b"}}}}}


@pytest.mark.parametrize(
    ("one", "of", "parent", "reason"),
    [
        (listener(), route(), {"name": "front"}, None),
        (listener(), route(), {"name": "front", "sectionName": "https"}, "NoMatchingParent"),
        (listener(), route(), {"name": "front", "port": 81}, "NoMatchingParent"),
        (listener(), route(namespace="other"), {"name": "front"}, "NotAllowedByListeners"),
        (listener(**SELECTED), route(namespace="other"), {"name": "front"}, None),
        (listener(**SELECTED), route(), {"name": "front"}, "NotAllowedByListeners"),
        (listener(hostname="a.test"), route(hosts=("b.test",)), {"name": "front"}, "NoMatchingListenerHostname"),
        (listener(), route({"filters": [{"type": "ExtensionRef"}]}), {"name": "front"}, "UnsupportedValue"),
    ],
)
def test_a_route_says_why_it_does_not_attach(one: Object, of: Object, parent: Object, reason: str | None) -> None:
    fault = joined(of, gateway(one), parent).unaccepted
    assert (fault and fault.reason) == reason


@pytest.mark.parametrize(
    ("listens", "stated", "common"),
    [
        ("", ("a.test",), ["a.test"]),
        ("a.test", (), ["a.test"]),
        ("*.test", ("a.b.test", "test", "x.org"), ["a.b.test"]),
        ("a.test", ("*.test",), ["a.test"]),
        ("*.test", ("*.b.test",), ["*.b.test"]),
        ("", (), [""]),
    ],
)
def test_hostnames_in_common(listens: str, stated: tuple[str, ...], common: list[str]) -> None:
    [(_, found)] = joined(route(hosts=stated), gateway(listener(hostname=listens))).listeners
    assert list(found) == common


@pytest.mark.parametrize(
    ("backend", "reason"),
    [
        ({"name": "web", "port": 80}, None),
        ({"name": "gone", "port": 80}, "BackendNotFound"),
        ({"name": "web", "port": 81}, "BackendNotFound"),
        ({"name": "web", "kind": "Pod"}, "InvalidKind"),
        ({"name": "web", "port": 80, "namespace": "other"}, "RefNotPermitted"),
    ],
)
def test_a_route_says_which_backend_is_wrong(backend: Object, reason: str | None) -> None:
    one = route({"backendRefs": [backend]})
    fault = find_unresolved_backend(one, facts())
    assert (fault and fault.reason) == reason
    status = route_status(one, [RouteAttachment({"name": "front"}, (), None)], fault, NOW)
    assert conditions(status["parents"][0]["conditions"])["ResolvedRefs"][1] == (reason or "ResolvedRefs")
    assert find_unresolved_backend(one, facts(grant("HTTPRoute", "Service"))) is None or reason != "RefNotPermitted"


def served(table: RouteTable, path: str = "/", host: str = "a.test", method: str = "GET", **headers: str) -> str | None:
    """The name of the Service for a request."""
    texts = CIMultiDict({name.replace("_", "-"): value for name, value in headers.items()})
    found = table.find(
        RequestAttributes(host, path.partition("?")[0], method, texts, dict([("q", path[-1])] if "?" in path else []))
    )
    share = found and found.rule.choose_backend(0.5)
    return share.backend.service if share and share.backend else None


def path(kind: str, value: str) -> Object:
    return {"path": {"type": kind, "value": value}}


def test_the_most_specific_match_serves_a_request() -> None:
    SERVICES.update({f"apps/{name}": [80] for name in ("exact", "long", "method", "header", "query", "pattern")})
    one = route(
        to("web"),
        to("long", **path("PathPrefix", "/a/b")),
        to("exact", **path("Exact", "/a")),
        to("method", method="POST"),
        to("header", headers=[{"name": "Version", "value": "2"}]),
        to("query", queryParams=[{"name": "q", "value": "1"}]),
        to("pattern", **path("RegularExpression", "/x[0-9]+")),
    )
    table = RouteTable({"": build_route_entries(one, ("",), facts())})
    assert served(table, "/a") == "exact"
    assert served(table, "/a/b/c") == "long"
    assert served(table, "/a/bc") == "web"
    assert served(table, method="POST", version="2") == "method"
    assert served(table, version="2") == "header"
    assert served(table, "/?q=1") == "query"
    assert served(table, "/x12") == "pattern"
    assert served(table, "/x12y") == "web"


def test_the_listener_with_the_most_specific_hostname_decides_alone() -> None:
    everywhere, special = route(to("web")), route(to("api", **path("Exact", "/only")), name="special")
    table = RouteTable(
        {
            "": build_route_entries(everywhere, ("",), facts()),
            "*.test": build_route_entries(special, ("*.test",), facts()),
        }
    )
    assert served(table, "/only") == "api"
    assert served(table, "/") is None
    assert served(table, "/", host="b.org") == "web"


def test_requests_are_shared_by_weight_and_fail_for_a_missing_backend() -> None:
    shares = [("web", 3), ("gone", 1), ("api", 0)]
    refs = [{"name": name, "port": 80, "weight": weight} for name, weight in shares]
    [entry] = build_route_entries(route({"backendRefs": refs}), ("",), facts())
    chosen = [entry.rule.choose_backend(point / 100) for point in range(100)]
    names = [one.backend.service if one and one.backend else None for one in chosen]
    assert (names.count("web"), names.count(None), names.count("api")) == (75, 25, 0)
    assert build_route_entries(route({}), ("",), facts())[0].rule.choose_backend(0.0) is None


@pytest.mark.parametrize(
    ("wanted", "location"),
    [
        ({"hostname": "b.test"}, "http://b.test:8080/a/b?q=1"),
        ({"scheme": "https"}, "https://a.test/a/b?q=1"),
        ({"port": 80}, "http://a.test/a/b?q=1"),
        ({"port": 80, "path": {"type": "ReplaceFullPath", "replaceFullPath": "/z"}}, "http://a.test/z?q=1"),
        ({"port": 80, "path": {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/"}}, "http://a.test/b?q=1"),
    ],
)
def test_a_redirect_keeps_what_it_does_not_name(wanted: Object, location: str) -> None:
    found = build_redirect(
        [{"type": "RequestRedirect", "requestRedirect": wanted}], "http", 8080, "a.test", "/a/b?q=1", "/a"
    )
    assert found == (302, location)


def test_a_path_and_headers_are_rewritten() -> None:
    path = {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/new"}
    found = rewrite_url([{"type": "URLRewrite", "urlRewrite": {"hostname": "b.test", "path": path}}], "/a", "/a")
    assert found == ("/new", "b.test")
    headers = CIMultiDict({"One": "1", "Two": "2", "Gone": "x"})
    change = {"set": [{"name": "one", "value": "9"}], "add": [{"name": "two", "value": "3"}], "remove": ["gone"]}
    change_headers(
        "RequestHeaderModifier", [{"type": "RequestHeaderModifier", "requestHeaderModifier": change}], headers
    )
    assert {name.lower(): value for name, value in headers.items()} == {"one": "9", "two": "2,3"}


def test_long_gateways_have_services_with_names_of_their_own() -> None:
    assert service_name("front") == "front-podium"
    names = {service_name("x" * 70 + end) for end in "ab"}
    assert len(names) == 2
    assert all(len(name) <= 63 for name in names)


@pytest.mark.parametrize(
    ("method", "path"),
    [
        ({"service": "shop.Cart", "method": "Add"}, ("Exact", "/shop.Cart/Add")),
        ({"service": "shop.Cart"}, ("PathPrefix", "/shop.Cart")),
        ({"method": "Add"}, ("RegularExpression", "/[^/]+/Add")),
        ({"type": "RegularExpression", "service": "shop.*"}, ("RegularExpression", "/shop.*/[^/]+")),
        (None, ("PathPrefix", "/")),
    ],
)
def test_the_method_of_a_grpc_route_is_a_path(method: Object | None, path: tuple[str, str]) -> None:
    found = grpc_match_to_http({} if method is None else {"method": method})["path"]
    assert (found["type"], found["value"]) == path


def test_a_listener_allows_the_routes_of_its_protocol() -> None:
    known = facts()._replace(kinds=("HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute"))
    passed = listener(protocol="TLS", tls={"mode": "Passthrough"})
    found = [validate_listeners(gateway(one), known)[0].kinds for one in (listener(), passed, listener(protocol="TCP"))]
    assert found == [("HTTPRoute", "GRPCRoute"), ("TLSRoute",), ("TCPRoute",)]
    mixed = validate_listeners(gateway(passed, listener("b", protocol="TLS", **tls("good"))), known)
    assert [one.unaccepted and one.unaccepted.reason for one in mixed] == ["ProtocolConflict"] * 2
