"""Writes whose body, options or target are unusual."""

from msgspec.structs import replace

from orchestrator.client.protocol import Options, PatchType, Verb
from tests.apiserver.authorization.callers import as_remote_user
from tests.apiserver.harness import body_of, config_map, encode, install_crd, pod, request
from tests.apiserver.writes.changing_settings import build_widget_definition
from tests.apiserver.writes.objects import JOB, apply, create

MAP = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}
MANAGED, STRICT = Options(field_manager="me"), Options(field_validation="Strict")


def describe(response):
    return f"{response.code} {body_of(response).get('message', '')}"


async def test_a_malformed_patch_is_refused_and_changes_nothing(api):
    created = body_of(await api.create("configmaps", MAP))
    for patch_type, body, options, outcome in (
        (PatchType.MERGE, {}, Options(force=True), "may not be specified for non-apply patch"),
        (PatchType.MERGE, None, None, "400 Invalid JSON Patch"),
        (PatchType.MERGE, [], None, "400 error decoding patch: json: cannot unmarshal array"),
        (PatchType.MERGE, {"other": 1}, STRICT, "is invalid: patch: Invalid value"),
        (PatchType.MERGE, {}, STRICT, "200"),
        (PatchType.MERGE, {"other": 1}, None, "200"),
        (PatchType.MERGE, {"metadata": {"uid": "1"}}, None, "metadata.uid: Invalid value"),
        (PatchType.MERGE, {"metadata": {"deletionGracePeriodSeconds": 1}}, None, "field is immutable"),
        (PatchType.MERGE, {"metadata": {"deletionTimestamp": "2020-01-01T00:00:00Z"}}, None, "field is immutable"),
        (PatchType.MERGE, {"data": 1}, None, "json: cannot unmarshal number"),
        (PatchType.STRATEGIC, None, None, "200"),
        (PatchType.STRATEGIC, [], None, "400 error decoding patch: json: cannot unmarshal array"),
        (PatchType.STRATEGIC, {"binaryData": {"a": "!"}}, None, "error decoding from json: illegal base64"),
        (PatchType.JSON, {}, None, "400 "),
        (PatchType.JSON, [{"op": "replace", "path": "", "value": []}], None, "422 "),
        (PatchType.APPLY, [1], MANAGED, "400 the applied configuration is no object"),
        (PatchType.APPLY, MAP, None, "fieldManager: Required value"),
        (PatchType.APPLY, MAP | {"metadata": {"managedFields": []}}, MANAGED, "400 metadata.managedFields must be nil"),
        (PatchType.APPLY, MAP | {"metadata": {"uid": "1"}}, MANAGED, "metadata.uid: Invalid value"),
        (PatchType.APPLY, MAP | {"binaryData": {"a": "!"}}, MANAGED, "400 failed to convert new object"),
    ):
        patch = request(Verb.PATCH, "configmaps", "a", patch_type=patch_type, options=options)
        assert outcome in describe(await api.ask(replace(patch, body=encode(body)))), body
    for patch_type in (PatchType.MERGE, PatchType.STRATEGIC):
        assert "400 error decoding patch" in describe(await api.patch("configmaps", "a", None, patch_type))
    assert await api.get("configmaps", "a") == created


async def test_an_update_or_apply_does_not_revive_a_deleted_object(api):
    deleted = {"metadata": {"name": "a", "uid": "1", "resourceVersion": "1"}}
    assert "uid mismatch" in describe(await apply(api, "configmaps", MAP | deleted))
    assert (await apply(api, "pods", MAP | {"kind": "Pod"}, "status")).code == 404
    assert (await api.update("pods", pod("a"), "status")).code == 404
    assert (await api.update("configmaps", MAP)).code == 404
    assert (await api.update("leases", deleted)).code == 409
    assert (await api.update("leases", {"metadata": {"name": "a", "resourceVersion": "1"}})).code == 201
    assert "UID in precondition" in describe(await api.update("leases", {"metadata": {"name": "a", "uid": "1"}}))


async def test_only_a_limit_range_is_created_without_a_name(api):
    assert (await apply(api, "configmaps", MAP | {"metadata": {}})).code == 400
    assert "name or generateName is required" in describe(await api.create("configmaps", config_map("")))
    assert len(body_of(await api.create("limitranges", {"metadata": {}}))["metadata"]["name"]) == 36
    named = {"metadata": {"name": "a", "generateName": "b"}}
    assert body_of(await api.create("limitranges", named))["metadata"]["name"] == "a"


async def test_a_dry_run_of_a_create_returns_only_a_valid_revision_of_the_client(api):
    for version, revision in (("7", 7), ("\N{ARABIC-INDIC DIGIT SEVEN}", 0), ("7" * 5000, 0)):
        body = {"metadata": {"name": "a", "resourceVersion": version}}
        response = await api.create("configmaps", body, options=Options(dry_run=True))
        assert (response.code, response.revision) == (201, revision)


async def test_a_merge_patch_of_a_status_is_checked_and_defaulted_like_the_whole_object(api):
    await create(api, "jobs", JOB)
    for patch, code in (([], 400), ({"spec": 1}, 422), ({"status": 1}, 422), ({"status": None}, 200)):
        assert (await api.patch("jobs", "a", patch, subresource="status")).code == code
    response = await api.patch("jobs", "a", {"metadata": {"labels": None}}, subresource="status")
    assert body_of(response)["metadata"]["labels"]["app"] == "a"


async def test_a_custom_object_takes_no_strategic_patch_and_no_null_in_a_list_item(api):
    item = {"type": "object", "properties": {"a": {"type": "string"}}}
    await install_crd(api, build_widget_definition({"type": "array", "items": item}))
    widget = MAP | {"apiVersion": "example.com/v1", "kind": "Widget", "spec": {"size": [{"a": None}]}}
    assert "spec.size[0].a: Invalid value" in describe(await apply(api, "widgets", widget))
    await api.create("widgets", widget)
    assert (await api.patch("widgets", "a", {}, PatchType.STRATEGIC)).code == 415
    assert body_of(await api.patch("widgets", "a", {"metadata": {"managedFields": []}}))["metadata"]["managedFields"]


async def test_the_only_manager_of_the_metadata_cannot_apply_a_configuration_without_metadata(api):
    client = as_remote_user(api, "root", "system:masters")
    await apply(client, "configmaps", MAP | {"metadata": {"name": "a", "labels": {"a": "b"}}})
    assert (await apply(client, "configmaps", {"apiVersion": "v1", "kind": "ConfigMap"})).code == 400


async def test_a_custom_kind_gets_no_rules_of_the_built_in_kind_with_its_name(api):
    definition = build_widget_definition(None)
    definition["spec"]["names"] |= {"kind": "LimitRange", "listKind": "LimitRangeList"}
    definition["spec"]["versions"][0]["subresources"] = {"status": {}}
    await install_crd(api, definition)
    assert (await api.create("widgets", {"metadata": {}})).code == 422
    created = body_of(await api.create("widgets", {"metadata": {"name": "a"}}))
    assert (await api.update("widgets", created | {"status": {"undeclared": 1}}, "status")).code == 200
