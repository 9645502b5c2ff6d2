import pytest

from orchestrator.api.rules import find_rules
from orchestrator.apimachinery.encoded import Object
from tests.apiserver.harness import body_of, config_map, start_api_server


def with_metadata(**metadata: object) -> Object:
    body = config_map("a")
    body["metadata"] |= metadata
    return body


def cause_fields(status: Object) -> list[str]:
    return [cause["field"] for cause in status["details"]["causes"]]


@pytest.mark.parametrize(
    ("change", "field"),
    [
        ({"deletionTimestamp": "2026-01-01T00:00:00Z"}, "deletionTimestamp"),
        ({"deletionGracePeriodSeconds": 0}, "deletionGracePeriodSeconds"),
        ({"generateName": "Not Valid"}, "generateName"),
        ({"finalizers": ["hold"]}, "finalizers[0]"),
        ({"finalizers": ["example.com/not valid"]}, "finalizers"),
        ({"finalizers": ["orphan", "foregroundDeletion"]}, "finalizers"),
    ],
)
async def test_a_patch_with_invalid_metadata_is_refused(change: Object, field: str) -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        assert cause_fields(body_of(await api.patch("configmaps", "a", {"metadata": change}))) == [f"metadata.{field}"]


@pytest.mark.parametrize(("version", "created"), [("abc", True), ("0", True), ("9" * 20, True), ("7", False)])
async def test_a_create_ignores_a_resource_version_that_is_no_revision(version: str, created: bool) -> None:
    async with start_api_server() as api:
        await api.create("configmaps", with_metadata(resourceVersion=version))
        assert ((await api.get("configmaps", "a"))["kind"] == "ConfigMap") is created


async def test_a_kind_that_counts_no_generation_keeps_that_of_its_creator() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", with_metadata(generation=5))
        await api.patch("configmaps", "a", {"metadata": {"generation": 9}, "data": {"k": "new"}})
        assert (await api.get("configmaps", "a"))["metadata"]["generation"] == 5


def test_a_stored_finalizer_without_a_domain_may_stay() -> None:
    old = with_metadata(finalizers=["not valid"], resourceVersion="1")
    new = with_metadata(finalizers=["not valid", "example.com/hold"], resourceVersion="1")
    assert find_rules("", "ConfigMap").validate_update(new, old) == []
