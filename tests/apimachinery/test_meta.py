"""ObjectMeta is validated as in Kubernetes."""

from random import Random

from orchestrator.apimachinery.field import Path
from orchestrator.apimachinery.meta import (
    controller_of,
    generate_name,
    validate_annotations,
    validate_object_meta,
    validate_object_meta_update,
)

GOOD = {"name": "a", "namespace": "b", "uid": "1", "resourceVersion": "1"}


def error_texts(errors: list[object]) -> list[str]:
    return [str(error) for error in errors]


def test_a_valid_object_has_no_errors() -> None:
    assert validate_object_meta(GOOD, True) == []


def test_a_name_is_required() -> None:
    errors = error_texts([*validate_object_meta({"namespace": "b"}, True)])
    assert errors == ["metadata.name: Required value: name or generateName is required"]


def test_a_cluster_object_has_no_namespace() -> None:
    errors = error_texts([*validate_object_meta(GOOD, False)])
    assert errors == ["metadata.namespace: Forbidden: not allowed on this type"]


def test_a_prefix_may_end_in_a_dash() -> None:
    assert validate_object_meta({**GOOD, "generateName": "a-"}, True) == []


def test_the_uid_never_changes() -> None:
    errors = error_texts([*validate_object_meta_update({**GOOD, "uid": "2"}, GOOD)])
    assert errors == ['metadata.uid: Invalid value: "2": field is immutable']


def test_an_object_being_deleted_gets_no_new_finalizer() -> None:
    old = {**GOOD, "deletionTimestamp": "t", "finalizers": ["a/b"]}
    errors = error_texts([*validate_object_meta_update({**old, "finalizers": ["a/b", "a/c"]}, old)])
    assert errors == [
        "metadata.finalizers: Forbidden: no new finalizers can be added if the object is being deleted, "
        'found new finalizers []string{"a/c"}'
    ]


def test_the_total_size_of_annotations_is_limited() -> None:
    errors = validate_annotations({"a": "x" * 256 * 1024}, Path("metadata", "annotations"))
    assert error_texts([*errors]) == ["metadata.annotations: Too long: may not be more than 262144 bytes"]


def test_only_one_owner_may_be_the_controller() -> None:
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "1", "controller": True}
    errors = validate_object_meta({**GOOD, "ownerReferences": [owner, {**owner, "uid": "2"}]}, True)
    assert "Only one reference can have Controller set to true" in errors[0].detail
    assert controller_of({"ownerReferences": [owner]}) == owner


def test_generated_names_use_the_given_random_source_and_fit_the_limit() -> None:
    assert generate_name("a-", Random(1)) == generate_name("a-", Random(1))
    assert len(generate_name("a" * 100, Random(1))) == 63
