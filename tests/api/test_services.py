"""Validation of Services and Endpoints, with the messages of Kubernetes."""

from typing import Any

import pytest

from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.copying import deep_copy
from tests.api.create_steps import simulate_create

ONLY_BALANCED = "may only be used when `type` is 'LoadBalancer'"


def service_errors(**spec: Any) -> list[str]:
    body = {"metadata": {"name": "x"}, "spec": {"ports": [{"port": 80}], **spec}}
    return [str(error) for error in simulate_create(body, "v1", "Service")[1]]


@pytest.mark.parametrize(
    ("spec", "text"),
    [
        (
            {"externalTrafficPolicy": "Local"},
            'spec.externalTrafficPolicy: Invalid value: "Local": may only be set for externally-accessible services',
        ),
        (
            {"type": "NodePort", "clusterIP": "None"},
            "spec.clusterIPs[0]: Invalid value: \"None\": may not be set to 'None' for NodePort services",
        ),
        ({"loadBalancerSourceRanges": ["10.0.0.0/8"]}, f"spec.LoadBalancerSourceRanges: Forbidden: {ONLY_BALANCED}"),
        ({"loadBalancerClass": "a.b/c"}, f"spec.loadBalancerClass: Forbidden: {ONLY_BALANCED}"),
        (
            {"type": "LoadBalancer", "loadBalancerSourceRanges": [" 10.0.0.0/8", "10.0.0.1"]},
            'spec.LoadBalancerSourceRanges[1]: Invalid value: "10.0.0.1": '
            "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)",
        ),
        (
            {"sessionAffinity": "ClientIP", "sessionAffinityConfig": {"clientIP": {"timeoutSeconds": 90_000}}},
            "spec.sessionAffinityConfig.clientIP.timeoutSeconds: Invalid value: 90000: "
            "must be greater than 0 and less than 86400",
        ),
        (
            {"trafficDistribution": "Far"},
            'spec.trafficDistribution: Unsupported value: "Far": '
            'supported values: "PreferClose", "PreferSameZone", "PreferSameNode"',
        ),
        ({"externalIPs": ["010.0.0.1"]}, 'spec.externalIPs[0]: Invalid value: "010.0.0.1": must not have leading 0s'),
    ],
)
def test_a_service(spec: dict[str, Any], text: str) -> None:
    assert service_errors(**spec) == [text]


def test_a_traffic_policy_goes_with_the_external_addresses() -> None:
    body = {"metadata": {"name": "x"}, "spec": {"ports": [{"port": 80}], "externalIPs": ["10.1.2.3"]}}
    old, errors = simulate_create(body, "v1", "Service")
    assert not errors
    assert old["spec"]["externalTrafficPolicy"] == "Cluster"
    new = deep_copy(old)
    del new["spec"]["externalIPs"]
    rules = find_rules("", "Service")
    rules.prepare_update(new, old)
    assert "externalTrafficPolicy" not in new["spec"]
    assert not rules.validate_update(new, old)


@pytest.mark.parametrize(
    ("subset", "text"),
    [
        ({"ports": [{"port": 80}]}, "subsets[0]: Required value: must specify `addresses` or `notReadyAddresses`"),
        (
            {"addresses": [{"ip": "x"}]},
            'subsets[0].addresses[0].ip: Invalid value: "x": '
            "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)",
        ),
        (
            {"addresses": [{"ip": "10.0.0.1"}], "ports": [{"port": 80, "name": "a"}, {"port": 81}]},
            "subsets[0].ports[1].name: Required value",
        ),
    ],
)
def test_endpoints(subset: dict[str, Any], text: str) -> None:
    body = {"metadata": {"name": "x"}, "subsets": [subset]}
    repeated = [text.partition(", (e.g.")[0]] if "valid IP address" in text else []  # upstream parses an address twice
    assert [str(error) for error in simulate_create(body, "v1", "Endpoints")[1]] == [text, *repeated]


def test_an_address_of_a_load_balancer_gets_its_mode_with_the_status() -> None:
    old, _ = simulate_create(
        {"metadata": {"name": "x"}, "spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}}, "v1", "Service"
    )
    new = deep_copy(old) | {"status": {"loadBalancer": {"ingress": [{"ip": "1.2.3.4"}, {"hostname": "a.b"}]}}}
    find_rules("", "Service").prepare_status(new, old)
    assert new["status"]["loadBalancer"]["ingress"] == [{"ip": "1.2.3.4", "ipMode": "VIP"}, {"hostname": "a.b"}]
