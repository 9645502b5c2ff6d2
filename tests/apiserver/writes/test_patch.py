"""What a patch is answered with, besides the object."""

import pytest

from orchestrator.apimachinery.managed_fields.apply import LAST_APPLIED
from orchestrator.client.protocol import Options, PatchType
from tests.apiserver.harness import body_of, config_map, pod, start_api_server


@pytest.mark.parametrize(("revision", "code"), [("abc", 400), ("999999", 409)])
async def test_an_apply_reports_conflicts_of_managers_before_a_bad_revision(revision: str, code: int) -> None:
    metadata = {"name": "a", "resourceVersion": revision}
    applied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"color": "red"}}
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", color="blue"))
        plain, forced = [
            await api.patch(
                "configmaps", "a", applied, PatchType.APPLY, options=Options(field_manager="me", force=force)
            )
            for force in (False, True)
        ]
        assert body_of(plain)["message"].startswith("Apply failed with 1 conflict")
        assert forced.code == code
        assert (await api.get("configmaps", "a"))["data"] == {"color": "blue"}


async def test_scaling_repeats_the_warnings_of_the_workload() -> None:
    labels = {"app": "web"}
    template = {"metadata": {"labels": labels}, "spec": pod(imagePullSecrets=[{"name": ""}])["spec"]}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    async with start_api_server() as api:
        created = await api.create("deployments", {"metadata": {"name": "web"}, "spec": spec})
        scaled, same = [
            await api.patch("deployments", "web", {"spec": {"replicas": 2}}, subresource="scale") for _ in range(2)
        ]
        assert len(created.warnings) == 1
        assert scaled.warnings == created.warnings
        assert not same.warnings


@pytest.mark.parametrize("version", [None, "", "0"])
async def test_an_apply_cannot_empty_the_revision_of_a_kind_that_requires_one(version: str | None) -> None:
    metadata, options = {"name": "a", "resourceVersion": version}, Options(field_manager="me")
    kinds = (("leases", "coordination.k8s.io/v1", "Lease", 422), ("configmaps", "v1", "ConfigMap", 200))
    async with start_api_server() as api:
        for resource, api_version, kind, code in kinds:
            await api.create(resource, {"metadata": {"name": "a"}})
            body = {"apiVersion": api_version, "kind": kind, "metadata": metadata}
            assert (await api.patch(resource, "a", body, PatchType.APPLY, options=options)).code == code


async def test_a_strategic_patch_cannot_merge_into_a_list_with_an_item_without_its_key() -> None:
    async with start_api_server() as api:
        await api.create("serviceaccounts", {"metadata": {"name": "a"}, "secrets": [{}]})
        refused = await api.patch("serviceaccounts", "a", {"secrets": [{"name": "b"}]}, PatchType.STRATEGIC)
        assert body_of(refused)["message"] == "map: map[] does not contain declared merge key: name"
        for change in ({"automountServiceAccountToken": True}, {"secrets": [{"$patch": "replace"}, {"name": "b"}]}):
            assert (await api.patch("serviceaccounts", "a", change, PatchType.STRATEGIC)).code == 200


async def test_an_object_with_an_item_without_its_key_refuses_applies_until_the_item_is_removed() -> None:
    body = {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": "a", "labels": {"a": "b"}}}
    async with start_api_server() as api:
        await api.create("serviceaccounts", {"metadata": {"name": "a"}, "secrets": [{}]})
        response = await api.patch("serviceaccounts", "a", body, PatchType.APPLY, options=Options(field_manager="me"))
        assert "omits all key fields" in body_of(response)["message"]
        await api.patch("serviceaccounts", "a", {"secrets": None}, PatchType.MERGE)
        response = await api.patch("serviceaccounts", "a", body, PatchType.APPLY, options=Options(field_manager="me"))
        assert response.code == 200


@pytest.mark.parametrize(
    ("manager", "value", "expected"),
    [
        (
            "kubectl",
            "<b>",
            '{"apiVersion":"v1","data":{"a":"\\u003cb\\u003e"},"kind":"ConfigMap","metadata":{"name":"a"}}\n',
        ),
        ("kubectl", "b" * 300_000, None),
        ("other", "b", "{}"),
    ],
    ids=["kubectl", "too-large", "other-manager"],
)
async def test_an_apply_by_kubectl_updates_the_last_applied_annotation(manager, value, expected):
    applied = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}, "data": {"a": value}}
    async with start_api_server() as api:
        await api.create("configmaps", {"metadata": {"name": "a", "annotations": {LAST_APPLIED: "{}"}}})
        response = await api.patch("configmaps", "a", applied, PatchType.APPLY, options=Options(field_manager=manager))
        assert body_of(response)["metadata"].get("annotations", {}).get(LAST_APPLIED) == expected
