"""Defaults, errors, warnings and table cells of the kinds other than pods and workloads, as in Kubernetes 1.37."""

from typing import Any

import pytest

from orchestrator.api.rules import find_rules
from orchestrator.api.schema import load_schema
from orchestrator.api.strategy import Rules
from orchestrator.apimachinery.copying import deep_copy
from orchestrator.apimachinery.field import FieldError
from tests.api.create_steps import NOW, simulate_create

Body = dict[str, Any]
VOLUME = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"]}
CLAIM = {"resources": {"requests": {"storage": "1Gi"}}, "accessModes": ["ReadWriteOnce"]}
EXTERNAL = {"type": "ExternalName", "externalName": "example.com"}
TOKENS = {"spec": {"tokenRequests": [{"audience": "a"}]}}


def create_object(kind: str, body: Body) -> tuple[Rules, Body, list[FieldError]]:
    resource = next(candidate for candidate in load_schema().resources if candidate.kind == kind)
    return find_rules(resource.group, kind), *simulate_create(
        {"metadata": {"name": "a"}, **body}, resource.api_version, kind
    )


def dockercfg_secret(text: str) -> Body:
    return {"type": "kubernetes.io/dockercfg", "stringData": {".dockercfg": text}}


def endpoint_slice(**endpoint: Any) -> Body:
    return {"addressType": "IPv4", "endpoints": [{"addresses": ["192.0.2.1"], **endpoint}]}


@pytest.mark.parametrize(
    ("kind", "body", "fields"),
    [
        ("Lease", {"spec": {"holderIdentity": ""}}, []),
        ("Secret", {"type": "kubernetes.io/ssh-auth", "data": {"ssh-privatekey": ""}}, ["data[ssh-privatekey]"]),
        ("Secret", dockercfg_secret("{}"), []),
        *(("Secret", dockercfg_secret(text), ["data[.dockercfg]"]) for text in ("", "x", "[]", "{} 1")),
        ("Service", {"spec": {"ports": [{"port": 80, "appProtocol": "-x"}]}}, ["spec.ports[0].appProtocol"]),
        ("Service", {"spec": EXTERNAL | {"trafficDistribution": ""}}, ["spec.trafficDistribution"]),
        ("ClusterRole", {"aggregationRule": {}}, ["aggregationRule.clusterRoleSelectors"]),
        (
            "StorageClass",
            {"provisioner": "a", "allowedTopologies": [{}]},
            ["allowedTopologies[0].matchLabelExpressions"],
        ),
        (
            "FlowSchema",
            {"spec": {"matchingPrecedence": 1, "priorityLevelConfiguration": {"name": "A"}}},
            ["spec.matchingPrecedence", "spec.priorityLevelConfiguration.name"],
        ),
        (
            "PersistentVolumeClaim",
            {"spec": CLAIM | {"dataSourceRef": {"kind": "Pod", "name": "b"}}},
            ["spec.dataSource", "spec.dataSourceRef"],
        ),
        ("Node", {"status": {"capacity": {"pods": "1500m"}}}, ["status.capacity.pods", "status.allocatable.pods"]),
        ("EndpointSlice", endpoint_slice(nodeName="A"), ["endpoints[0].nodeName"]),
        (
            "EndpointSlice",
            endpoint_slice(hints={"forZones": [{"name": "a"}] * 2}),
            ["endpoints[0].hints.forZones[1].name"],
        ),
        (
            "CSIDriver",
            {"spec": {"tokenRequests": [{"expirationSeconds": 5}]}},
            ["spec.tokenRequests[0].expirationSeconds"],
        ),
        ("PersistentVolume", {"spec": VOLUME | {"nfs": {"path": "x"}}}, ["spec.nfs.server", "spec.nfs.path"]),
        ("PersistentVolume", {"spec": VOLUME | {"csi": {"driver": "a"}}}, ["spec.csi.volumeHandle"]),
        ("PersistentVolume", {"spec": VOLUME | {"hostPath": {"path": "/a/../b"}}}, ["spec.hostPath.path"]),
        ("PersistentVolume", {"spec": VOLUME | {"fc": {"targetWWNs": ["a"]}}}, ["spec.fc.lun"]),
    ],
)
def test_a_new_object_is_refused_for_these_fields(kind: str, body: Body, fields: list[str]) -> None:
    assert [error.field for error in create_object(kind, body)[2]] == fields


@pytest.mark.parametrize(
    ("kind", "body", "start"),
    [
        ("Node", {"spec": {"externalID": "x"}}, "spec.externalID: this field is deprecated"),
        ("Node", {"spec": {"podCIDR": "2001:DB8::/64"}}, 'spec.podCIDRs[0]: IPv6 CIDR value "2001:DB8::/64" should'),
        ("CSIDriver", TOKENS, "spec.serviceAccountTokenInSecrets is unset"),
        ("ResourceQuota", {"spec": {"hard": {"cpu": "2", "limits.cpu": "1"}}}, "ResourceQuota cpu (2) should be less"),
        ("PersistentVolume", {"spec": {"persistentVolumeReclaimPolicy": "Recycle"}}, "spec.persistentVolumeReclaim"),
    ],
)
def test_a_new_object_has_this_warning(kind: str, body: Body, start: str) -> None:
    rules, obj, _ = create_object(kind, body)
    assert [warning[: len(start)] for warning in rules.warnings(obj, None)] == [start]


def test_unchanged_token_requests_cause_no_warning() -> None:
    rules, obj, _ = create_object("CSIDriver", TOKENS)
    assert rules.warnings(obj, obj) == []


@pytest.mark.parametrize(
    ("kind", "spec", "key"),
    [
        ("Service", EXTERNAL | {"internalTrafficPolicy": "Local"}, "internalTrafficPolicy"),
        ("Node", {"podPreemptionPolicy": {"disableResizePreemption": ["a"]}}, "podPreemptionPolicy"),
        ("ResourceSlice", {"skipNodeOperations": ["*"]}, "skipNodeOperations"),
    ],
)
def test_a_field_without_effect_is_dropped(kind: str, spec: Body, key: str) -> None:
    assert key not in create_object(kind, {"spec": spec})[1]["spec"]


@pytest.mark.parametrize(
    ("kind", "spec"),
    [
        ("PersistentVolume", VOLUME | {"rbd": {"image": "without-monitors"}}),
        (
            "PersistentVolumeClaim",
            CLAIM | {key: {"kind": "PersistentVolumeClaim", "name": "b"} for key in ("dataSource", "dataSourceRef")},
        ),
    ],
)
def test_an_object_stored_without_todays_defaults_can_be_updated(kind: str, spec: Body) -> None:
    rules, new, _ = create_object(kind, {"spec": spec})
    old = deep_copy(new) | {"spec": new["spec"] | spec}
    assert old["spec"] != new["spec"]
    assert rules.validate_update(new, old) == []


@pytest.mark.parametrize(
    ("kind", "body"),
    [
        ("Secret", dockercfg_secret("x")),
        ("ClusterRole", {"aggregationRule": {}}),
        ("StorageClass", {"provisioner": "a", "allowedTopologies": [{}]}),
    ],
)
def test_an_object_stored_before_a_rule_existed_can_be_updated(kind: str, body: Body) -> None:
    rules, old, errors = create_object(kind, body)
    old["metadata"]["resourceVersion"] = "1"
    assert errors
    assert rules.validate_update(deep_copy(old), old) == []


def test_a_namespace_status_gets_its_phase_and_the_name_label() -> None:
    sent: Body = {"metadata": {"name": "a"}}
    find_rules("", "Namespace").complete_status("v1", sent)
    assert (sent["status"], sent["metadata"]["labels"]) == ({"phase": "Active"}, {"kubernetes.io/metadata.name": "a"})


def test_a_lease_without_spec_gets_an_empty_one() -> None:
    assert create_object("Lease", {})[1]["spec"] == {}


def test_a_service_that_is_no_load_balancer_any_more_loses_its_address() -> None:
    rules, old, _ = create_object("Service", {"spec": {"type": "LoadBalancer", "ports": [{"port": 80}]}})
    old["status"] = {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}
    new = create_object("Service", {"spec": {"ports": [{"port": 80}]}})[1]
    rules.prepare_update(new, old)
    assert (new["status"], len(old["status"]["loadBalancer"]["ingress"])) == ({"loadBalancer": {}}, 1)


@pytest.mark.parametrize(
    ("kind", "body", "cells"),
    [
        ("IPAddress", {"spec": {"parentRef": {"group": "g", "resource": "Rs", "name": "n"}}}, ["rs.g/n"]),
        ("EndpointSlice", endpoint_slice() | {"ports": [{"name": "web"}]}, ["IPv4", "web"]),
        ("DeviceTaintRule", {"spec": {"taint": {"key": "k", "effect": "NoExecute"}}}, ["k", "", "NoExecute"]),
    ],
)
def test_a_row_has_these_cells_after_the_name(kind: str, body: Body, cells: list[str]) -> None:
    rules, obj, _ = create_object(kind, body)
    assert rules.row(obj, NOW)[1 : 1 + len(cells)] == cells


@pytest.mark.parametrize(("group", "kind"), [("", "Service"), ("networking.k8s.io", "Ingress")])
def test_an_unusual_address_of_a_load_balancer_gets_a_warning(group: str, kind: str) -> None:
    ingress = [{"hostname": "example.com"}, {"ip": "2001:db8:0:0::1"}]
    assert find_rules(group, kind).warn_status({"status": {"loadBalancer": {"ingress": ingress}}}) == [
        'status.loadBalancer.ingress[1]: IPv6 address "2001:db8:0:0::1" should be in RFC 5952 canonical format '
        '("2001:db8::1")'
    ]


def test_the_ratio_of_a_limit_range_fits_its_minimum_and_maximum() -> None:
    def errors(ratio: str) -> list[str]:
        limit = {"type": "Pod", "min": {"cpu": "500m"}, "max": {"cpu": "2"}, "maxLimitRequestRatio": {"cpu": ratio}}
        return [error.detail for error in find_rules("", "LimitRange").check({"spec": {"limits": [limit]}})]

    assert errors("4") == []
    assert errors("4100m") == ["ratio 4100m is greater than max/min = 4.000000"]


def test_addresses_of_pods_and_endpoints_get_a_warning_if_they_are_not_canonical():
    addresses = [{"ip": "fd00::1"}, {"ip": "fd00:0::2"}]
    warnings = find_rules("", "Pod").warn_status({"status": {"podIPs": addresses}})
    warnings += find_rules("", "Endpoints").warnings({"subsets": [{"addresses": addresses}]}, None)
    assert [warning.partition(":")[0] for warning in warnings] == ["status.podIPs[1].ip", "subsets[0].addresses[1].ip"]


def test_a_webhook_rule_that_names_a_review_gets_a_warning():
    rules = [{"apiGroups": ["authentication.k8s.io"], "resources": [name]} for name in ("*", "tokenreviews")]
    kind = find_rules("admissionregistration.k8s.io", "ValidatingWebhookConfiguration")
    [warning] = kind.warnings({"webhooks": [{"rules": rules}]}, None)
    assert warning.startswith("webhooks[0].rules[1]: tokenreviews.authentication.k8s.io is excluded")
