"""Every kind has rules, and immutable fields are reported."""

from typing import Any

import pytest

from orchestrator.api.rules import build_generic_rules, find_rules
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.copying import deep_copy


@pytest.mark.parametrize(
    "resource", load_schema().resources, ids=lambda resource: f"{resource.kind}.{resource.group}/{resource.version}"
)
def test_every_kind_has_rules_of_its_scope(resource: Any) -> None:
    rules = find_rules(resource.group, resource.kind)
    assert (rules.group, rules.kind, rules.namespaced) == (resource.group, resource.kind, resource.namespaced)


def test_a_kind_without_a_module_is_created_updated_and_printed() -> None:
    rules = build_generic_rules("example.com", "Widget", has_status=True, has_generation=True)
    old: dict[str, Any] = {
        "apiVersion": "example.com/v1",
        "kind": "Widget",
        "metadata": {"name": "a", "namespace": "b", "resourceVersion": "1", "creationTimestamp": "t"},
        "spec": {"a": 1},
        "status": {"b": 2},
    }
    rules.prepare_create(old)
    assert "status" not in old
    assert rules.validate(old) == []
    new = {**deep_copy(old), "spec": {"a": 2}}
    rules.prepare_update(new, old)
    assert rules.validate_update(new, old) == []
    assert new["metadata"]["generation"] == 2
    assert rules.row(new, 0.0) == ["a", "t"]


def update_errors(group: str, kind: str, old: dict[str, Any], **changes: Any) -> list[str]:
    rules = find_rules(group, kind)
    old = {"apiVersion": "v1", "kind": kind, "metadata": {"name": "a", "namespace": "b", "resourceVersion": "1"}, **old}
    rules.default(old)
    new = {**deep_copy(old), **changes}
    rules.default(new)
    rules.prepare_update(new, old)
    return [str(error) for error in rules.validate_update(new, old)]


def test_an_immutable_map_stays() -> None:
    assert update_errors("", "ConfigMap", {"immutable": True, "data": {"a": "1"}}, data={"a": "2"}) == [
        "data: Forbidden: field is immutable when `immutable` is set"
    ]


def test_a_secret_keeps_its_type() -> None:
    errors = update_errors("", "Secret", {"type": "a/b"}, type="c/d")
    assert errors == ['type: Invalid value: "c/d": field is immutable']


def test_a_service_keeps_its_address() -> None:
    spec = {"clusterIP": "10.0.0.1", "clusterIPs": ["10.0.0.1"], "ports": [{"port": 80}]}
    assert update_errors("", "Service", {"spec": deep_copy(spec)}, spec={"ports": [{"port": 81}]}) == []
    changed = {**deep_copy(spec), "clusterIP": "10.0.0.2", "clusterIPs": ["10.0.0.2"]}
    assert update_errors("", "Service", {"spec": deep_copy(spec)}, spec=changed) == [
        'spec.clusterIPs[0]: Invalid value: ["10.0.0.2"]: may not change once set'
    ]


def test_a_binding_keeps_its_role() -> None:
    reference = {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "r"}
    errors = update_errors(
        reference["apiGroup"], "RoleBinding", {"roleRef": reference}, roleRef={**reference, "name": "s"}
    )
    assert len(errors) == 1
    assert errors[0].endswith("field is immutable")


def test_a_class_of_priority_keeps_its_value() -> None:
    errors = update_errors("scheduling.k8s.io", "PriorityClass", {"value": 1}, value=2)
    assert "value: Forbidden: may not be changed in an update." in errors


def test_a_stateful_set_keeps_its_service() -> None:
    template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    spec = {"selector": {"matchLabels": {"a": "b"}}, "template": template, "serviceName": "s"}
    assert (
        update_errors("apps", "StatefulSet", {"spec": deep_copy(spec)}, spec={**deep_copy(spec), "replicas": 3}) == []
    )
    errors = update_errors(
        "apps", "StatefulSet", {"spec": deep_copy(spec)}, spec={**deep_copy(spec), "serviceName": "t"}
    )
    assert errors == ['spec.serviceName: Invalid value: "t": field is immutable']


def test_an_event_of_its_own_group_keeps_what_it_is_about() -> None:
    event = {"regarding": {"kind": "Pod", "name": "a", "namespace": "b"}, "reason": "r"}
    errors = update_errors("events.k8s.io", "Event", event, regarding={**event["regarding"], "fieldPath": "x"})
    assert any(error.startswith("involvedObject: Invalid value:") for error in errors)
    assert not update_errors("", "Event", event, regarding={**event["regarding"], "fieldPath": "x"})
