"""Field management of list elements with repeated, omitted or null keys, and of configurations of the wrong shape."""

from typing import Any

import pytest

from orchestrator.api.openapi.custom_types import build_type_from_openapi
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.managed_fields.apply import update_managed_fields
from orchestrator.apimachinery.managed_fields.field_sets import sort_field_set
from orchestrator.apimachinery.managed_fields.type_mismatches import describe_type_mismatches
from tests.apimachinery.managed_fields.managers import NOW, TYPE, apply_as, deployment, fields_by_manager, update_as

A, B = {"name": "V", "value": "a"}, {"name": "V", "value": "b"}
WHOLE = {".": {}, "f:name": {}, "f:value": {}}
PROPERTIES = {
    "limits": {"type": "object", "additionalProperties": {"type": "integer"}},
    "when": {"type": "string", "format": "date-time"},
    "port": {"x-kubernetes-int-or-string": True},
    "free": {"x-kubernetes-preserve-unknown-fields": True},
    "bare": {"type": "object"},
}


def deployment_with_env(*env: Any) -> dict[str, Any]:
    return deployment(template={"spec": {"containers": [{"name": "c", "env": list(env)}]}})


def owned_variable(obj: Any, manager: str) -> Any:
    containers = fields_by_manager(obj)[manager]["f:spec"]["f:template"]["f:spec"]["f:containers"]
    return containers['k:{"name":"c"}']["f:env"].get('k:{"name":"V"}')


@pytest.mark.parametrize(("old", "new", "owned"), [([A], [A, B], {}), ([A, A], [A, B], {}), ([A, B], [A], WHOLE)])
def test_elements_with_one_key_change_their_owner_as_a_whole(old: Any, new: Any, owned: Any) -> None:
    obj = update_as(update_as(None, deployment_with_env(*old), "first"), deployment_with_env(*new), "second")
    assert (owned_variable(obj, "first"), owned_variable(obj, "second")) == (None, owned)


def test_an_apply_replaces_all_elements_with_its_key() -> None:
    obj = apply_as(
        update_as(None, deployment_with_env(A, B), "first"), deployment_with_env({"name": "V"}), "me", force=True
    )
    assert obj["spec"]["template"]["spec"]["containers"][0]["env"] == [{"name": "V"}]


@pytest.mark.parametrize(("element", "key"), [({"value": "a"}, 'k:{"name":""}'), ({"name": None}, 'k:{"name":null}')])
def test_an_omitted_key_is_its_zero_value_and_a_null_stays(element: Any, key: str) -> None:
    assert repr(key) in str(fields_by_manager(apply_as(None, deployment_with_env(element), "me")))


def test_null_keys_are_sorted_last() -> None:
    keys = ['k:{"port":9}', 'k:{"port":80}', 'k:{"port":"a"}', 'k:{"port":null}']
    assert list(sort_field_set({key: {} for key in reversed(keys)})) == keys


def test_a_list_with_a_keyless_element_leaves_the_managers_as_they_were() -> None:
    def entries(live: Any, secret: Any) -> Any:
        type = load_schema().type("", "v1", "ServiceAccount")
        return update_managed_fields(live, {"metadata": {}, "secrets": [secret]}, type, "me", version="v1", now=NOW)

    before = entries(None, {"name": "a"})
    assert entries(None, {}) == []
    assert entries({"metadata": {"managedFields": before}, "secrets": [{"name": "a"}]}, {}) == before


def test_null_over_an_empty_object_is_a_change() -> None:
    live = {**update_as(None, deployment(), "first"), "status": {}}
    assert apply_as(live, {**deployment(), "status": None}, "me")["metadata"]["managedFields"][0]["time"]


def test_a_conflict_names_the_entry_of_a_subresource_first() -> None:
    live = update_as(None, deployment(replicas=1, paused=True), "it")
    live = update_as(live, deployment(replicas=2, paused=True), "it", subresource="scale")
    with pytest.raises(StatusError, match=r"(?s)\.spec\.replicas.*\.spec\.paused"):
        apply_as(live, deployment(replicas=3, paused=False), "me")


def test_a_set_has_no_null_and_a_time_is_any_scalar() -> None:
    text = describe_type_mismatches({"metadata": {"finalizers": [None], "deletionTimestamp": 5}}, TYPE)
    assert text.startswith(".metadata.finalizers: element 0: ")
    assert text.endswith("explicit null")


@pytest.mark.parametrize(
    ("value", "text"),
    [
        ({"limits": []}, ".limits: expected map, got &{[]}"),
        ({"limits": {"a": "b"}}, ".limits.a: expected numeric (int or float), got string"),
        ({"when": ["a"]}, ".when: expected any scalar, got &{[a]}"),
        ({"when": 5, "port": [], "free": "x", "bare": {"a": 1}}, ""),
    ],
)
def test_the_shape_of_a_custom_object(value: Any, text: str) -> None:
    assert (
        describe_type_mismatches(value, build_type_from_openapi({"type": "object", "properties": PROPERTIES})) == text
    )
