"""Validation of the networking kinds, with the messages of Kubernetes."""

from typing import Any

import pytest

from orchestrator.api.groups.networking import _build_ingress_row
from tests.api.create_steps import simulate_create

NETWORKING = "networking.k8s.io/v1"
LABEL = "a lowercase RFC 1123 subdomain must consist of"
BACKEND = {"service": {"name": "s", "port": {"number": 80}}}


def validation_errors(kind: str, spec: dict[str, Any], api_version: str = NETWORKING, **metadata: Any) -> list[str]:
    _, errors = simulate_create({"metadata": {"name": "x", **metadata}, "spec": spec}, api_version, kind)
    return [str(error) for error in errors]


def ingress_errors(**spec: Any) -> list[str]:
    return validation_errors("Ingress", {"defaultBackend": BACKEND, **spec})


def spec_with_path(path: str = "/", kind: str = "Prefix", **backend: Any) -> dict[str, Any]:
    return {"rules": [{"http": {"paths": [{"path": path, "pathType": kind, "backend": backend or BACKEND}]}}]}


def test_hosts_and_secrets_of_tls_are_names() -> None:
    errors = ingress_errors(tls=[{"hosts": ["ok.example.com", "*.example.com", "Bad_Host!"], "secretName": "bad name"}])
    assert [text.partition(LABEL)[0] for text in errors] == [
        'spec.tls[0].hosts[2]: Invalid value: "Bad_Host!": ',
        'spec.tls[0].secretName: Invalid value: "bad name": ',
    ]


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        (
            {"rules": [{"host": "10.0.0.1"}]},
            '[0].host: Invalid value: "10.0.0.1": must be a DNS name, not an IP address',
        ),
        (spec_with_path("/a//b"), ".http.paths[0].path: Invalid value: \"/a//b\": must not contain '//'"),
        (spec_with_path("/a/.."), ".http.paths[0].path: Invalid value: \"/a/..\": cannot end with '/..'"),
        (spec_with_path("a"), '.http.paths[0].path: Invalid value: "a": must be an absolute path'),
        (
            spec_with_path(service=BACKEND["service"], resource={"kind": "K", "name": "n"}),
            '.http.paths[0].backend: Invalid value: "": cannot set both resource and service backends',
        ),
        (
            spec_with_path(service={"name": "s", "port": {"name": "web", "number": 80}}),
            '.http.paths[0].backend: Invalid value: "": cannot set both port name & port number',
        ),
        (spec_with_path(resource={"name": "n"}), ".http.paths[0].backend.resource.kind: Required value"),
    ],
)
def test_rules_of_an_ingress(spec: dict[str, Any], text: str) -> None:
    assert (
        ingress_errors(**spec)[0]
        .removeprefix("spec.rules")
        .removeprefix("[0].http")
        .endswith(text.removeprefix(".http"))
    )


def test_a_backend_needs_a_service_or_a_resource() -> None:
    assert validation_errors("Ingress", {"defaultBackend": {}}) == [
        'spec.defaultBackend: Invalid value: "": resource or service backend is required'
    ]


def test_a_new_ingress_names_one_class() -> None:
    annotations = {"kubernetes.io/ingress.class": "a"}
    errors = validation_errors("Ingress", {"defaultBackend": BACKEND, "ingressClassName": "b"}, annotations=annotations)
    assert errors == [
        'annotations.kubernetes.io/ingress.class: Invalid value: "a": '
        "must match `ingressClassName` when both are specified"
    ]


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        ({}, "spec.controller: Required value"),
        (
            {"controller": "nginx"},
            'spec.controller: Invalid value: "nginx": must be a domain-prefixed path (such as "acme.io/foo")',
        ),
        (
            {"controller": "a.b/c", "parameters": {"kind": "K", "name": "n", "scope": "Namespace"}},
            "spec.parameters.namespace: Required value: `parameters.scope` is set to 'Namespace'",
        ),
        (
            {"controller": "a.b/c", "parameters": {"kind": "K", "name": "n", "namespace": "x"}},
            "spec.parameters.namespace: Forbidden: `parameters.scope` is set to 'Cluster'",
        ),
    ],
)
def test_an_ingress_class(spec: dict[str, Any], text: str) -> None:
    assert validation_errors("IngressClass", spec) == [text]


@pytest.mark.parametrize(
    ("rule", "text"),
    [
        ({"from": [{}]}, "from[0]: Required value: must specify a peer"),
        (
            {"from": [{"ipBlock": {"cidr": "10.0.0.0/8"}, "podSelector": {}}]},
            "from[0]: Forbidden: may not specify both ipBlock and another peer",
        ),
        (
            {"from": [{"ipBlock": {"cidr": "10.0.0.0/8", "except": ["11.0.0.0/16"]}}]},
            'from[0].ipBlock.except[0]: Invalid value: "11.0.0.0/16": must be a strict subset of `cidr`',
        ),
        (
            {"from": [{"ipBlock": {"cidr": "10.0.0.1/8"}}]},
            'from[0].ipBlock.cidr: Invalid value: "10.0.0.1/8": must not have bits set beyond the prefix length',
        ),
        (
            {"ports": [{"port": "web", "endPort": 90}]},
            "ports[0].endPort: Invalid value: 90: may not be specified when `port` is non-numeric",
        ),
        (
            {"ports": [{"endPort": 90}]},
            "ports[0].endPort: Invalid value: 90: may not be specified when `port` is not specified",
        ),
        (
            {"ports": [{"port": 90, "endPort": 80}]},
            "ports[0].endPort: Invalid value: 80: must be greater than or equal to `port`",
        ),
    ],
)
def test_a_rule_of_a_network_policy(rule: dict[str, Any], text: str) -> None:
    assert validation_errors("NetworkPolicy", {"podSelector": {}, "ingress": [rule]}) == [f"spec.ingress[0].{text}"]


@pytest.mark.parametrize(
    ("cidrs", "text"),
    [
        ([], "spec.cidrs: Required value: at least one CIDR required"),
        (["10.0.0.1/8"], "must not have bits set beyond the prefix length"),
        (["10.0.0.0/8", "11.0.0.0/8"], "may specify no more than one IP for each IP family"),
    ],
)
def test_a_service_range(cidrs: list[str], text: str) -> None:
    (error,) = validation_errors("ServiceCIDR", {"cidrs": cidrs})
    assert text in error


def test_an_address_object_is_named_after_its_address() -> None:
    parent = {"resource": "services", "namespace": "default", "name": "s"}
    assert not validation_errors("IPAddress", {"parentRef": parent}, name="10.0.0.1")
    assert "must be a valid IP address" in validation_errors("IPAddress", {"parentRef": parent}, name="x")[0]
    assert validation_errors("IPAddress", {}, name="10.0.0.1") == ["spec.parentRef: Required value"]


@pytest.mark.parametrize(
    ("fields", "text"),
    [
        ({"endpoints": [{"addresses": []}]}, "endpoints[0].addresses: Required value: must contain at least 1 address"),
        ({"endpoints": [{"addresses": ["fe::1"]}]}, "must be an IPv4 address"),
        ({"endpoints": [{"addresses": ["x"]}]}, 'endpoints[0].addresses[0]: Invalid value: "x": must be a valid IP'),
        ({"endpoints": [{"addresses": ["169.254.1.1"]}]}, "may not be in the link-local range"),
        ({"ports": [{"port": 1}, {"port": 2}]}, 'ports[1].name: Duplicate value: ""'),
        ({"ports": [{"port": 1, "name": "A"}]}, 'ports[0].name: Invalid value: "A"'),
    ],
)
def test_an_endpoint_slice(fields: dict[str, Any], text: str) -> None:
    body = {"metadata": {"name": "x"}, "addressType": "IPv4", "endpoints": [], **fields}
    (error,) = simulate_create(body, "discovery.k8s.io/v1", "EndpointSlice")[1]
    assert text in str(error)


@pytest.mark.parametrize(
    ("ports", "tls", "expected"),
    [([], [], "80"), ([], [{}], "80, 443"), ([8080, 8443], [], "8080"), ([8080, 8443], [{}], "8080, 8443")],
)
def test_the_table_of_ingresses_shows_the_ports_of_the_status(ports, tls, expected):
    entry = {"ip": "127.0.0.1", "ports": [{"port": port, "protocol": "TCP"} for port in ports]}
    ingress = {"metadata": {"name": "web"}, "spec": {"tls": tls}, "status": {"loadBalancer": {"ingress": [entry]}}}
    assert _build_ingress_row(ingress, 0)[3:5] == ["127.0.0.1", expected]
