"""Strategic merge patch: lists merged by key, and directives."""

from typing import Any

import pytest

from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.patch import strategic_patch
from orchestrator.apimachinery.patch.json_patch import PatchError

POD = load_schema().type("", "v1", "Pod")


def pod(*containers: dict[str, Any], **metadata: Any) -> dict[str, Any]:
    return {"metadata": metadata, "spec": {"containers": list(containers)}}


def apply_patch(doc: dict[str, Any], patch: dict[str, Any]) -> Any:
    return strategic_patch.apply(doc, patch, POD)


def test_containers_merge_by_name() -> None:
    doc = pod({"name": "a", "image": "1", "args": ["x"]}, {"name": "b"})
    result = apply_patch(doc, pod({"name": "a", "image": "2", "args": ["y"]}))
    assert result["spec"]["containers"] == [{"name": "a", "image": "2", "args": ["y"]}, {"name": "b"}]
    assert doc["spec"]["containers"][0]["image"] == "1"


def test_a_new_element_comes_before_those_the_patch_does_not_name() -> None:
    result = apply_patch(pod({"name": "a"}), pod({"name": "z"}))
    assert [container["name"] for container in result["spec"]["containers"]] == ["z", "a"]


def test_an_element_is_deleted_by_its_key() -> None:
    result = apply_patch(pod({"name": "a"}, {"name": "b"}), pod({"name": "a", "$patch": "delete"}))
    assert result["spec"]["containers"] == [{"name": "b"}]


def test_a_list_is_replaced() -> None:
    result = apply_patch(pod({"name": "a"}), pod({"name": "b"}, {"$patch": "replace"}))
    assert result["spec"]["containers"] == [{"name": "b"}]


def test_the_order_can_be_set() -> None:
    patch = {"spec": {"$setElementOrder/containers": [{"name": "b"}, {"name": "a"}]}}
    result = apply_patch(pod({"name": "a"}, {"name": "b"}), patch)
    assert [container["name"] for container in result["spec"]["containers"]] == ["b", "a"]


def test_scalars_are_a_set_and_can_be_deleted_from() -> None:
    doc = pod(finalizers=["a", "b"])
    assert apply_patch(doc, {"metadata": {"finalizers": ["b", "c"]}})["metadata"]["finalizers"] == ["a", "b", "c"]
    patch = {"metadata": {"$deleteFromPrimitiveList/finalizers": ["a"]}}
    assert apply_patch(doc, patch)["metadata"]["finalizers"] == ["b"]


def test_only_retained_keys_stay() -> None:
    doc = {"spec": {"volumes": [{"name": "v", "emptyDir": {}}]}}
    patch = {"spec": {"volumes": [{"name": "v", "$retainKeys": ["name", "hostPath"], "hostPath": {"path": "/"}}]}}
    assert apply_patch(doc, patch)["spec"]["volumes"] == [{"name": "v", "hostPath": {"path": "/"}}]


def test_a_map_is_replaced_or_emptied_by_directive() -> None:
    doc = pod(labels={"a": "1"})
    assert apply_patch(doc, {"metadata": {"labels": {"$patch": "replace", "b": "2"}}})["metadata"]["labels"] == {
        "b": "2"
    }
    assert apply_patch(doc, {"metadata": {"labels": {"$patch": "delete"}}})["metadata"]["labels"] == {}


def test_an_element_without_its_key_is_refused() -> None:
    with pytest.raises(PatchError, match="does not contain declared merge key: name"):
        apply_patch(pod({"name": "a"}), pod({"image": "x"}))


def test_a_null_key_adds_an_element_for_validation_to_refuse() -> None:
    assert apply_patch(pod({"name": "a"}), pod({"name": None, "image": "x"})) == pod({"image": "x"}, {"name": "a"})


def test_nulls_of_a_patch_are_not_stored() -> None:
    assert apply_patch({}, {"spec": {"a": None, "nodeName": "n"}}) == {"spec": {"nodeName": "n"}}


def test_a_merge_key_that_is_no_text_is_merged_for_the_decoder_to_refuse() -> None:
    element = {"name": ["a"], "image": "x"}
    assert apply_patch(pod({"name": "a"}), {"spec": {"containers": [element]}})["spec"]["containers"] == [
        element,
        {"name": "a"},
    ]


def test_a_merged_list_of_strings_takes_no_other_type():
    with pytest.raises(PatchError, match="list element types are not identical"):
        apply_patch(pod(finalizers=["a"]), {"metadata": {"finalizers": [["b"]]}})
