"""Which listeners, routes and rules serve a request."""

from types import SimpleNamespace
from typing import Any

import pytest
from multidict import CIMultiDict

from orchestrator.apimachinery.encoded import Object
from orchestrator.network.gateway_api.attachment import RouteAttachment, attach_route, find_unresolved_backend
from orchestrator.network.gateway_api.cluster_info import ClusterInfo, ReferenceGrants
from orchestrator.network.gateway_api.filters import build_redirect, change_headers, rewrite_url
from orchestrator.network.gateway_api.listeners import validate_listeners
from orchestrator.network.gateway_api.matching import (
    ListenerTable,
    RequestAttributes,
    RouteTable,
    build_route_entries,
    grpc_match_to_http,
)
from orchestrator.network.gateway_api.routes import AttachedRoutes, ValidatedGateway, read_route
from orchestrator.network.gateway_api.servers import build_service_and_slices, service_name
from orchestrator.network.gateway_api.status import build_gateway_status, build_route_status

SERVICES = {"apps/web": [80], "apps/api": [80], "other/web": [80]}
LABELS = {"apps": {"team": "a"}, "other": {"team": "b"}}
NOW = 1_767_225_600.0


def cluster_info(*grants: Object) -> ClusterInfo:
    def service(namespace: str, name: str) -> Object | None:
        ports = SERVICES.get(f"{namespace}/{name}")
        return None if ports is None else {"spec": {"ports": [{"port": port} for port in ports]}}

    def secret(_: str, name: str) -> str:
        return "" if name == "good" else "it does not exist"

    def list_grant_specs(namespace):
        return [grant["spec"] for grant in grants if grant["metadata"]["namespace"] == namespace]

    return ClusterInfo(ReferenceGrants(list_grant_specs), service, secret, lambda namespace: LABELS[namespace])


def grant(kind: str, to: str) -> Object:
    """Objects of ``kind`` in apps may refer to any ``to`` in other."""
    source = {"group": "gateway.networking.k8s.io", "kind": kind, "namespace": "apps"}
    return {"metadata": {"namespace": "other"}, "spec": {"from": [source], "to": [{"group": "", "kind": to}]}}


def listener(name: str = "http", port: int = 80, protocol: str = "HTTP", **fields: Any) -> Object:
    return {"name": name, "port": port, "protocol": protocol, **fields}


def gateway(*listeners: Object, **spec: Any) -> Object:
    metadata = {"name": "front", "namespace": "apps", "generation": 3, "uid": "u"}
    return {"metadata": metadata, "spec": {"listeners": list(listeners), **spec}}


def route(*rules: Object, name: str = "shop", namespace: str = "apps", hosts: tuple[str, ...] = ()) -> Object:
    metadata = {"name": name, "namespace": namespace, "creationTimestamp": "2026-01-01T00:00:00Z", "generation": 2}
    return {"kind": "HTTPRoute", "metadata": metadata, "spec": {"hostnames": list(hosts), "rules": list(rules)}}


def rule_to(name: str, **match: Any) -> Object:
    """A rule that leads everything that matches to a Service."""
    matches = {"matches": [match]} if match else {}
    return {"backendRefs": [{"name": name, "port": 80}], **matches}


def attach(
    http_route: Object, parent_gateway: Object, parent: Object | None = None, info: ClusterInfo | None = None
) -> RouteAttachment:
    info = info or cluster_info()
    return attach_route(
        http_route, parent or {"name": "front"}, parent_gateway, validate_listeners(parent_gateway, info), info
    )


def conditions_by_type(conditions: list[Object]) -> dict[str, tuple[str, str]]:
    return {condition["type"]: (condition["status"], condition["reason"]) for condition in conditions}


def listener_conditions(parent_gateway: Object, info: ClusterInfo | None = None) -> dict[str, tuple[str, str]]:
    """The conditions of the first listener."""
    status = build_gateway_status(
        parent_gateway, validate_listeners(parent_gateway, info or cluster_info()), {}, ["10.0.0.1"], NOW
    )
    return conditions_by_type(status["listeners"][0]["conditions"])


def tls(name: str, **fields: str) -> Object:
    return {"tls": {"certificateRefs": [{"name": name, **fields}]}}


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
    assert listener_conditions(gateway(one))[type] == wanted


def test_a_grant_opens_the_secrets_of_another_namespace() -> None:
    secure = listener(protocol="HTTPS", **tls("good", namespace="other"))
    assert listener_conditions(gateway(secure), cluster_info(grant("Gateway", "Secret")))["ResolvedRefs"][0] == "True"
    assert (
        listener_conditions(gateway(secure), cluster_info(grant("HTTPRoute", "Secret")))["ResolvedRefs"][0] == "False"
    )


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
    assert listener_conditions(gateway(listener("a"), other))["Conflicted"][1] == reason


def test_a_gateway_is_accepted_while_one_listener_is() -> None:
    def gateway_conditions(*listeners: Object, **spec: Any) -> dict[str, tuple[str, str]]:
        obj = gateway(*listeners, **spec)
        return conditions_by_type(
            build_gateway_status(obj, validate_listeners(obj, cluster_info()), {}, ["10.0.0.1"], NOW)["conditions"]
        )

    bad = listener("bad", 90, "TCP")
    assert gateway_conditions(listener()) == {"Accepted": ("True", "Accepted"), "Programmed": ("True", "Programmed")}
    assert gateway_conditions(listener(), bad)["Accepted"] == ("True", "ListenersNotValid")
    assert gateway_conditions(bad) == {"Accepted": ("False", "ListenersNotValid"), "Programmed": ("False", "Invalid")}
    assert gateway_conditions(listener(), addresses=[{"value": "10.0.0.9"}])["Accepted"] == (
        "False",
        "UnsupportedAddress",
    )


def test_a_gateway_in_a_cluster_with_two_ip_families_has_an_address_of_each() -> None:
    front_gateway = {"apiVersion": "gateway.networking.k8s.io/v1", **gateway(listener())}
    service, slices = build_service_and_slices(front_gateway, ["10.0.0.1", "fd00::1"], {80: (4001, 4002)})
    assert service["spec"]["ipFamilyPolicy"] == "PreferDualStack"
    summaries = [
        (endpoint_slice["metadata"]["name"], endpoint_slice["addressType"], endpoint_slice["ports"][0]["port"])
        for endpoint_slice in slices
    ]
    assert summaries == [("front-podium", "IPv4", 4001), ("front-podium-2", "IPv6", 4002)]
    status = build_gateway_status(
        front_gateway, validate_listeners(front_gateway, cluster_info()), {}, ["10.96.0.7", "fd00:10:96::7"], NOW
    )
    assert [address["value"] for address in status["addresses"]] == ["10.96.0.7", "fd00:10:96::7"]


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
    error = attach(of, gateway(one), parent).rejection
    assert (error and error.reason) == reason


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
    [(_, hostnames)] = attach(route(hosts=stated), gateway(listener(hostname=listens))).listeners
    assert list(hostnames) == common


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
    http_route = route({"backendRefs": [backend]})
    error = find_unresolved_backend(http_route, cluster_info())
    assert (error and error.reason) == reason
    status = build_route_status(http_route, [RouteAttachment({"name": "front"}, (), None)], error, NOW)
    assert conditions_by_type(status["parents"][0]["conditions"])["ResolvedRefs"][1] == (reason or "ResolvedRefs")
    assert (
        find_unresolved_backend(http_route, cluster_info(grant("HTTPRoute", "Service"))) is None
        or reason != "RefNotPermitted"
    )


def build_port_table(entries_by_hostname):
    tables = {hostname: ListenerTable() for hostname in entries_by_hostname}
    for hostname, entries in entries_by_hostname.items():
        tables[hostname].add_route(entries)
    return RouteTable(tables)


def find_service(
    table: RouteTable, path: str = "/", host: str = "a.test", method: str = "GET", **headers: str
) -> str | None:
    """The name of the Service for a request."""
    request_headers = CIMultiDict({name.replace("_", "-"): value for name, value in headers.items()})
    entry = table.find(
        RequestAttributes(
            host, path.partition("?")[0], method, request_headers, dict([("q", path[-1])] if "?" in path else [])
        )
    )
    share = entry and entry.rule.choose_backend(0.5)
    return share.backend.service if share and share.backend else None


def path_match(kind: str, value: str) -> Object:
    return {"path": {"type": kind, "value": value}}


def test_the_most_specific_match_serves_a_request() -> None:
    SERVICES.update({f"apps/{name}": [80] for name in ("exact", "long", "method", "header", "query", "pattern")})
    http_route = route(
        rule_to("web"),
        rule_to("long", **path_match("PathPrefix", "/a/b")),
        rule_to("exact", **path_match("Exact", "/a")),
        rule_to("method", method="POST"),
        rule_to("header", headers=[{"name": "Version", "value": "2"}]),
        rule_to("query", queryParams=[{"name": "q", "value": "1"}]),
        rule_to("pattern", **path_match("RegularExpression", "/x[0-9]+")),
    )
    table = build_port_table({"": build_route_entries(http_route, ("",), cluster_info())})
    assert find_service(table, "/a") == "exact"
    assert find_service(table, "/a/b/c") == "long"
    assert find_service(table, "/a/bc") == "web"
    assert find_service(table, method="POST", version="2") == "method"
    assert find_service(table, version="2") == "header"
    assert find_service(table, "/?q=1") == "query"
    assert find_service(table, "/x12") == "pattern"
    assert find_service(table, "/x12y") == "web"


def test_the_listener_with_the_most_specific_hostname_decides_alone() -> None:
    everywhere, special = route(rule_to("web")), route(rule_to("api", **path_match("Exact", "/only")), name="special")
    table = build_port_table(
        {
            "": build_route_entries(everywhere, ("",), cluster_info()),
            "*.test": build_route_entries(special, ("*.test",), cluster_info()),
        }
    )
    assert find_service(table, "/only") == "api"
    assert find_service(table, "/") is None
    assert find_service(table, "/", host="b.org") == "web"


def test_requests_are_shared_by_weight_and_fail_for_a_missing_backend() -> None:
    shares = [("web", 3), ("gone", 1), ("api", 0)]
    refs = [{"name": name, "port": 80, "weight": weight} for name, weight in shares]
    [entry] = build_route_entries(route({"backendRefs": refs}), ("",), cluster_info())
    chosen = [entry.rule.choose_backend(point / 100) for point in range(100)]
    names = [share.backend.service if share and share.backend else None for share in chosen]
    assert (names.count("web"), names.count(None), names.count("api")) == (75, 25, 0)
    assert build_route_entries(route({}), ("",), cluster_info())[0].rule.choose_backend(0.0) is None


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
    redirect = build_redirect(
        [{"type": "RequestRedirect", "requestRedirect": wanted}], "http", 8080, "a.test", "/a/b?q=1", "/a"
    )
    assert redirect == (302, location)


def test_a_path_and_headers_are_rewritten() -> None:
    path = {"type": "ReplacePrefixMatch", "replacePrefixMatch": "/new"}
    rewritten = rewrite_url([{"type": "URLRewrite", "urlRewrite": {"hostname": "b.test", "path": path}}], "/a", "/a")
    assert rewritten == ("/new", "b.test")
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
    match = grpc_match_to_http({} if method is None else {"method": method})["path"]
    assert (match["type"], match["value"]) == path


def test_a_listener_allows_the_routes_of_its_protocol() -> None:
    info = cluster_info()._replace(kinds=("HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute"))
    passthrough = listener(protocol="TLS", tls={"mode": "Passthrough"})
    kinds = [
        validate_listeners(gateway(spec), info)[0].kinds for spec in (listener(), passthrough, listener(protocol="TCP"))
    ]
    assert kinds == [("HTTPRoute", "GRPCRoute"), ("TLSRoute",), ("TCPRoute",)]
    mixed = validate_listeners(gateway(passthrough, listener("b", protocol="TLS", **tls("good"))), info)
    assert [validated.rejection and validated.rejection.reason for validated in mixed] == ["ProtocolConflict"] * 2


def test_the_status_of_a_route_keeps_the_entry_of_an_installed_controller():
    other = {"controllerName": "traefik.io/gateway-controller", "parentRef": {"name": "other"}, "conditions": []}
    shared = {"metadata": {"generation": 1, "namespace": "default"}, "status": {"parents": [other]}}
    shared["status"] = build_route_status(shared, [RouteAttachment({"name": "front"}, (), None)], None, NOW)
    assert [parent["parentRef"]["name"] for parent in shared["status"]["parents"]] == ["other", "front"]
    assert build_route_status(shared, [], None, NOW) == {"parents": [other]}


@pytest.mark.parametrize("on_backend", [False, True])
def test_the_requests_of_a_rule_with_an_unsupported_filter_reach_no_other_route(on_backend):
    front, info, attached = gateway(listener()), cluster_info(), AttachedRoutes()
    validated = ValidatedGateway(SimpleNamespace(object=front), validate_listeners(front, info))
    protected = rule_to("web", path={"value": "/admin"})
    (protected["backendRefs"][0] if on_backend else protected)["filters"] = [{"type": "ExternalAuth"}]
    for name, rule in (("open", rule_to("web")), ("admin", protected)):
        http_route = route(rule, name=name)
        http_route["spec"]["parentRefs"] = [{"name": "front"}]
        attached.replace_route(name, read_route(http_route, lambda key: validated, info, NOW)[0])

    def is_denied(path):
        table = attached.build_port_tables("apps/front", validated.listeners)[80]
        return table.find(RequestAttributes("a.test", path, "GET", {}, {})).rule.is_denied

    assert [is_denied(path) for path in ("/admin/users", "//admin", "/a/../admin", "/shop")] == [
        True,
        True,
        True,
        False,
    ]
    assert attached.count_routes("apps/front", validated.listeners) == {"http": 1}
    attached.replace_route("admin", ())
    assert not is_denied("/admin")


VALIDATION = {"caCertificateRefs": [{"kind": "ConfigMap", "name": "ca"}]}


@pytest.mark.parametrize(
    ("frontend", "own", "is_served"),
    [
        ({"default": {"validation": VALIDATION}}, {}, False),
        ({"default": {}, "perPort": [{"port": 443, "tls": {"validation": VALIDATION}}]}, {}, False),
        ({}, {"frontendValidation": VALIDATION}, False),
        ({"default": {"validation": VALIDATION}, "perPort": [{"port": 443, "tls": {}}]}, {}, True),
        ({"default": {"validation": VALIDATION | {"mode": "AllowInsecureFallback"}}}, {}, True),
    ],
)
def test_a_listener_that_requires_client_certificates_is_not_served(frontend, own, is_served):
    secure = listener("https", 443, "HTTPS", tls={"certificateRefs": [{"name": "good"}]} | own)
    listeners = validate_listeners(gateway(listener(), secure, tls={"frontend": frontend}), cluster_info())
    assert [entry.is_served for entry in listeners] == [True, is_served]
