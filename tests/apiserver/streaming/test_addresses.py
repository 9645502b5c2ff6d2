from typing import Any

import pytest

from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.streaming.addresses import (
    METADATA_SERVERS,
    EndpointCandidate,
    ProxyTarget,
    find_service_port_name,
    is_allowed_address,
    iter_endpoint_candidates,
    parse_proxy_target,
    select_pod_port,
)

SERVICE: dict[str, Any] = {"spec": {"ports": [{"port": 80, "name": "web"}, {"port": 81, "name": "admin"}]}}


@pytest.mark.parametrize(
    ("text", "parts"),
    [
        ("web", ProxyTarget("", "web", "")),
        ("web:80", ProxyTarget("", "web", "80")),
        ("https:web:", ProxyTarget("https", "web", "")),
        ("http:web:admin", ProxyTarget("http", "web", "admin")),
    ],
)
def test_a_name_may_have_a_scheme_and_a_port(text: str, parts: ProxyTarget) -> None:
    assert parse_proxy_target("pods", text) == parts


@pytest.mark.parametrize("text", ["ftp:web:21", ":80", "a:b:c:d"])
def test_another_form_of_name_is_refused(text: str) -> None:
    with pytest.raises(StatusError, match=f'invalid service request "{text}"'):
        parse_proxy_target("services", text)


def test_a_pod_is_reached_at_its_first_declared_port() -> None:
    pod = {"spec": {"containers": [{"name": "a"}, {"name": "b", "ports": [{"containerPort": 8080}]}]}}
    assert select_pod_port(pod, ProxyTarget("", "p", "")) == 8080
    assert select_pod_port(pod, ProxyTarget("", "p", "9090")) == 9090
    assert select_pod_port({"spec": {"containers": [{}]}}, ProxyTarget("https", "p", "")) == 443


@pytest.mark.parametrize(("port", "why"), [("web", "lookup tcp/web: unknown port"), ("70000", "invalid port")])
def test_a_pod_has_no_named_ports(port: str, why: str) -> None:
    with pytest.raises(StatusError, match=why):
        select_pod_port({}, ProxyTarget("", "p", port))


def test_a_service_port_is_selected_by_number() -> None:
    assert find_service_port_name(SERVICE, ProxyTarget("", "s", "81")) == "admin"
    with pytest.raises(StatusError, match='no service port 82 found for service "s"'):
        find_service_port_name(SERVICE, ProxyTarget("", "s", "82"))


def test_only_ready_endpoints_of_pods_in_the_namespace_count() -> None:
    def endpoint(number: int, namespace: str = "n", **fields: Any) -> dict[str, Any]:
        target = {"kind": "Pod", "namespace": namespace, "name": f"p{number}"}
        return {"addresses": [f"10.0.0.{number}"], "targetRef": target, **fields}

    endpoint_slice = {
        "metadata": {"namespace": "n", "labels": {"kubernetes.io/service-name": "s"}},
        "ports": [{"name": "web", "port": 8080}, {"name": "admin", "port": 8081}],
        "endpoints": [
            endpoint(1),
            endpoint(2, conditions={"ready": False}),
            endpoint(3, namespace="other"),
            endpoint(4, targetRef=None),
        ],
    }
    assert list(iter_endpoint_candidates([endpoint_slice], "s", "web")) == [EndpointCandidate("10.0.0.1", 8080, "p1")]
    assert not list(iter_endpoint_candidates([endpoint_slice], "other", "web"))


@pytest.mark.parametrize("address", ["10.64.0.1", "192.0.2.1", "2001:db8::1"])
def test_global_unicast_addresses_are_allowed(address: str) -> None:
    assert is_allowed_address(address, [])


@pytest.mark.parametrize(
    "address",
    ["", "localhost", "0.0.0.0", "169.254.1.1", "::ffff:169.254.1.1", "fe80::1", "224.0.0.1", "255.255.255.255"],
)
def test_other_addresses_are_not_allowed(address: str) -> None:
    assert not is_allowed_address(address, ["127.0.0.1"])


def test_metadata_servers_are_not_allowed() -> None:
    assert not any(is_allowed_address(str(address), ["127.0.0.1"]) for address in METADATA_SERVERS)


def test_a_loopback_address_is_allowed_on_a_node_of_this_machine() -> None:
    assert is_allowed_address("127.64.0.2", ["127.0.0.1", "node-1"])
    assert not is_allowed_address("127.64.0.2", ["192.0.2.1"])
