"""Server-side apply and the tracking of field managers."""

import pytest

from orchestrator.api.openapi.custom_types import build_type_from_openapi
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.managed_fields.apply import (
    MAX_UPDATE_MANAGERS,
    RESET_STATUS,
    update_managed_fields,
)
from tests.apimachinery.managed_fields.managers import NOW, TYPE, apply_as, deployment, fields_by_manager, update_as


def test_an_apply_creates_and_owns_its_fields() -> None:
    obj = apply_as(None, deployment(replicas=2), "me")
    assert obj["spec"]["replicas"] == 2
    assert fields_by_manager(obj)["me"]["f:spec"]["f:replicas"] == {}
    container = fields_by_manager(obj)["me"]["f:spec"]["f:template"]["f:spec"]["f:containers"]['k:{"name":"c"}']
    assert container == {".": {}, "f:name": {}, "f:image": {}}


def test_another_value_by_another_manager_is_a_conflict() -> None:
    live = apply_as(None, deployment(replicas=2), "me")
    with pytest.raises(StatusError) as caught:
        apply_as(live, deployment(replicas=3), "you")
    assert caught.value.message == 'Apply failed with 1 conflict: conflict with "me": .spec.replicas'
    assert caught.value.status["details"]["causes"] == [
        {"reason": "FieldManagerConflict", "message": 'conflict with "me"', "field": ".spec.replicas"}
    ]


def test_a_conflict_with_an_update_names_its_version() -> None:
    live = update_as(None, deployment(replicas=2), "kubectl-scale")
    with pytest.raises(StatusError, match=r'conflict with "kubectl-scale" using apps/v1: \.spec\.replicas'):
        apply_as(live, deployment(replicas=3), "you")


def test_force_takes_the_field() -> None:
    live = apply_as(None, deployment(replicas=2), "me")
    obj = apply_as(live, deployment(replicas=3), "you", force=True)
    assert obj["spec"]["replicas"] == 3
    assert "f:replicas" not in fields_by_manager(obj)["me"]["f:spec"]


def test_the_same_value_is_shared() -> None:
    live = apply_as(None, deployment(replicas=2), "me")
    obj = apply_as(live, deployment(replicas=2), "you")
    assert "f:replicas" in fields_by_manager(obj)["me"]["f:spec"]
    assert "f:replicas" in fields_by_manager(obj)["you"]["f:spec"]


def test_a_field_that_is_no_longer_applied_is_removed() -> None:
    live = apply_as(None, deployment(replicas=2, minReadySeconds=5), "me")
    obj = apply_as(live, deployment(replicas=2), "me")
    assert "minReadySeconds" not in obj["spec"]


def test_a_field_with_another_owner_stays_when_one_manager_omits_it() -> None:
    live = apply_as(None, deployment(replicas=2), "me")
    live = apply_as(live, deployment(replicas=2), "you")
    obj = apply_as(live, deployment(), "me")
    assert obj["spec"]["replicas"] == 2
    assert "f:replicas" not in fields_by_manager(obj)["me"]["f:spec"]


def test_a_port_without_protocol_is_the_tcp_port() -> None:
    body = deployment()
    body["spec"]["template"]["spec"]["containers"][0]["ports"] = [{"containerPort": 80}]
    owned = fields_by_manager(apply_as(None, body, "me"))["me"]["f:spec"]["f:template"]["f:spec"]["f:containers"]
    assert 'k:{"containerPort":80,"protocol":"TCP"}' in owned['k:{"name":"c"}']["f:ports"]


def test_an_apply_that_changes_nothing_keeps_its_time() -> None:
    live = apply_as(None, deployment(replicas=2), "me")
    assert apply_as(live, deployment(replicas=2), "me", now=NOW + 60) == live


def test_fields_of_an_object_without_managers_belong_to_before_first_apply() -> None:
    obj = apply_as(deployment(replicas=2), deployment(minReadySeconds=1), "me")
    assert "f:replicas" in fields_by_manager(obj)["before-first-apply"]["f:spec"]


def test_an_unknown_field_is_refused() -> None:
    with pytest.raises(StatusError, match=r"\.spec\.colour: field not declared in schema"):
        apply_as(None, deployment(colour="red"), "me")


def test_managed_fields_may_not_be_applied() -> None:
    body = deployment()
    body["metadata"]["managedFields"] = []
    with pytest.raises(StatusError, match=r"metadata\.managedFields must be nil"):
        apply_as(None, body, "me")


def test_kubectl_takes_over_what_it_applied_client_side() -> None:
    last = '{"apiVersion":"apps/v1","kind":"Deployment","spec":{"replicas":2}}'
    body = deployment(replicas=2)
    body["metadata"]["annotations"] = {"kubectl.kubernetes.io/last-applied-configuration": last}
    live = update_as(None, body, "kubectl-client-side-apply")
    assert apply_as(live, deployment(replicas=3), "kubectl")["spec"]["replicas"] == 3


def test_a_status_write_owns_the_status_only() -> None:
    live = update_as(None, deployment(replicas=2), "me")
    new = {**live, "status": {"replicas": 1}}
    obj = update_as(live, new, "controller", subresource="status", reset=RESET_STATUS)
    assert fields_by_manager(obj)["controller"] == {"f:status": {"f:replicas": {}}}
    assert [entry.get("subresource") for entry in obj["metadata"]["managedFields"]] == ["status", None]


def test_nothing_changed_leaves_the_managers_as_they_are() -> None:
    live = update_as(None, deployment(replicas=2), "me")
    assert update_as(live, live, "you")["metadata"]["managedFields"] == live["metadata"]["managedFields"]


def test_a_removed_field_has_no_owner() -> None:
    live = update_as(None, deployment(replicas=2, paused=True), "me")
    spec = {key: value for key, value in live["spec"].items() if key != "paused"}
    assert "f:paused" not in fields_by_manager(update_as(live, {**live, "spec": spec}, "you"))["me"]["f:spec"]


def test_old_updates_are_merged_into_one() -> None:
    live = update_as(None, deployment(), "m0")
    for number in range(1, MAX_UPDATE_MANAGERS + 3):
        meta = {**live["metadata"], "labels": {**live["metadata"].get("labels", {}), f"l{number}": "x"}}
        live = update_as(live, {**live, "metadata": meta}, f"m{number}")
    assert len(live["metadata"]["managedFields"]) == MAX_UPDATE_MANAGERS
    assert "ancient-changes" in fields_by_manager(live)


def test_an_object_without_managed_fields_stays_untracked() -> None:
    live = deployment(replicas=1)
    assert update_managed_fields(live, deployment(replicas=2), TYPE, "me", version="apps/v1", now=NOW) == []


@pytest.mark.parametrize(
    ("schema", "empty_value", "wrong_value"),
    [
        ({"type": "object", "properties": {"a": {"type": "string"}}}, {}, ["a"]),
        ({"type": "object", "properties": {"a": {"type": "string"}}}, {}, "a"),
        ({"type": "object", "additionalProperties": {"type": "string"}}, {}, ["a"]),
        ({"type": "array", "x-kubernetes-list-type": "set", "items": {"type": "string"}}, [], 5),
    ],
)
def test_a_custom_value_of_the_wrong_type_is_tracked_so_that_validation_can_refuse_it(schema, empty_value, wrong_value):
    shape = build_type_from_openapi({"type": "object", "properties": {"spec": schema}})

    def write_spec(live, value, manager):
        entries = update_managed_fields(live, {"spec": value}, shape, manager, version="example.com/v1", now=NOW)
        return {"metadata": {"managedFields": entries}, "spec": value}

    for live in (None, write_spec(None, empty_value, "you")):
        assert fields_by_manager(write_spec(live, wrong_value, "me")) == {"me": {"f:spec": {}}}
