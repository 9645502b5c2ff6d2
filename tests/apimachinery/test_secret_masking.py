"""Differences name the keys of a Secret and hide the values."""

from orchestrator.apimachinery.differences import describe_differences
from orchestrator.apimachinery.display.secret_masking import mask_secret_versions
from orchestrator.apimachinery.managed_fields.apply import LAST_APPLIED


def make_secret(**fields):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {}, **fields}


def test_changed_added_and_removed_keys_are_named():
    before = make_secret(data={"same": "a", "changed": "b", "removed": "c"})
    after = make_secret(data={"same": "a", "changed": "d", "added": ""})
    assert list(describe_differences(before, after)) == [
        "data.changed: *** (before) -> *** (after)",
        "data.removed: *** -> none",
        "data.added: none -> ***",
    ]
    assert next(describe_differences(before, after, show_secrets=True)) == "data.changed: b -> d"


def test_a_map_that_appears_is_masked():
    after = make_secret(stringData={"key": "value"}, metadata={"annotations": {LAST_APPLIED: "value", "a": "b"}})
    assert list(describe_differences(make_secret(), after)) == [
        f"metadata.annotations: none -> {{'{LAST_APPLIED}': '***', 'a': 'b'}}",
        "stringData: none -> {'key': '***'}",
    ]


def test_the_data_of_other_kinds_is_shown():
    before, after = ({"kind": "ConfigMap", "data": {"key": value}} for value in "ab")
    assert list(describe_differences(before, after)) == ["data.key: a -> b"]


def test_equal_values_get_equal_masks():
    versions = {str(number): make_secret(data={"key": value}) for number, value in enumerate("aba")}
    assert [secret["data"]["key"] for secret in mask_secret_versions(versions)] == ["*** (0)", "*** (1)", "*** (0)"]
