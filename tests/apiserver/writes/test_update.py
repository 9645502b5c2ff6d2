from orchestrator.client.protocol import Options, PatchType
from tests.api.custom.definitions import definition
from tests.apiserver.harness import body_of, config_map, pod, start_api_server


async def test_an_old_revision_is_a_conflict() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        stale = config_map("a", x="1")
        stale["metadata"]["resourceVersion"] = "1"
        response = await api.update("configmaps", stale)
        assert (response.code, body_of(response)["reason"]) == (409, "Conflict")


async def test_an_update_that_changes_nothing_is_not_written() -> None:
    async with start_api_server() as api:
        created = await api.create("configmaps", config_map("a", x="1"))
        same = await api.update("configmaps", config_map("a", x="1"))
        assert (same.code, same.revision) == (200, created.revision)


async def test_a_status_update_leaves_the_spec_and_its_bytes() -> None:
    async with start_api_server() as api:
        created = await api.create("pods", pod("p"))
        changed = body_of(created) | {"status": {"phase": "Running"}}
        changed["spec"]["containers"][0]["image"] = "other"
        response = await api.update("pods", changed, subresource="status")
        assert created.object is not None
        assert response.object is not None
        assert response.object.rest == created.object.rest
        assert body_of(response)["status"]["phase"] == "Running"


async def test_a_spec_update_leaves_the_status() -> None:
    async with start_api_server() as api:
        created = body_of(await api.create("pods", pod("p")))
        created["status"] = {"phase": "Failed"}
        created["metadata"]["labels"] = {"a": "b"}
        updated = body_of(await api.update("pods", created))
        assert updated["status"]["phase"] == "Pending"
        assert updated["metadata"]["labels"] == {"a": "b"}


async def test_a_merge_patch_changes_what_it_names() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1", y="2"))
        response = await api.patch("configmaps", "a", {"data": {"x": None, "z": "3"}})
        assert body_of(response)["data"] == {"y": "2", "z": "3"}


async def test_a_json_patch_whose_test_fails_is_unprocessable() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        patch = [{"op": "test", "path": "/data/x", "value": "2"}]
        assert (await api.patch("configmaps", "a", patch, PatchType.JSON)).code == 422


async def test_a_json_patch_that_adds_null_at_the_top_level_changes_nothing() -> None:
    async with start_api_server() as api:
        created = await api.create("configmaps", config_map("a", x="1"))
        patch = [{"op": "add", "path": path, "value": None} for path in ("/immutable", "/binaryData")]
        assert body_of(await api.patch("configmaps", "a", patch, PatchType.JSON)) == body_of(created)


async def test_scale_changes_the_replicas_of_its_workload() -> None:
    async with start_api_server() as api:
        template = {"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
        spec = {"replicas": 1, "selector": {"matchLabels": {"a": "b"}}, "template": template}
        await api.create("deployments", {"metadata": {"name": "d"}, "spec": spec})
        response = await api.patch("deployments", "d", {"spec": {"replicas": 4}}, subresource="scale")
        assert body_of(response)["spec"] == {"replicas": 4}
        assert (await api.get("deployments", "d"))["spec"]["replicas"] == 4


async def test_a_namespace_is_dropped_from_an_object_that_has_none() -> None:
    """Some tools set the same namespace on all objects of a manifest."""
    async with start_api_server() as api:
        body = {"metadata": {"name": "fast", "namespace": "default"}, "value": 1}
        created = body_of(await api.create("priorityclasses", body))
        assert "namespace" not in created["metadata"]
        updated = await api.update("priorityclasses", body | {"description": "d"})
        assert (updated.code, "namespace" in body_of(updated)["metadata"]) == (200, False)
        patched = await api.patch("priorityclasses", "fast", {"metadata": {"namespace": "other"}})
        assert (patched.code, "namespace" in body_of(patched)["metadata"]) == (200, False)


async def test_a_configuration_without_metadata_is_applied() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a", x="1"))
        body, options = {"metadata": None, "data": {"y": "2"}}, Options(field_manager="me")
        response = await api.patch("configmaps", "a", body, PatchType.APPLY, options=options)
        assert (response.code, body_of(response)["data"]) == (200, {"x": "1", "y": "2"})


async def test_a_definition_is_replaced_only_by_who_names_its_revision() -> None:
    async with start_api_server() as api:
        created = body_of(await api.create("customresourcedefinitions", definition()))
        unversioned = created | {"metadata": {"name": created["metadata"]["name"]}}
        for part in ("", "status"):
            refused = await api.update("customresourcedefinitions", unversioned, subresource=part)
            assert refused.code == 422
            assert "resourceVersion: Invalid value: 0: must be specified for an update" in body_of(refused)["message"]
        assert (await api.update("customresourcedefinitions", created)).code == 200


async def test_a_patch_may_remove_the_revision_only_where_an_update_needs_none() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        await api.create("leases", {"metadata": {"name": "a"}})
        patch = {"metadata": {"resourceVersion": None}}
        assert (await api.patch("configmaps", "a", patch)).code == 200
        assert body_of(await api.patch("leases", "a", patch))["message"].endswith("must be specified for an update")


async def test_an_apply_with_a_revision_that_is_no_number_is_a_bad_request() -> None:
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        body = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a", "resourceVersion": "x"}}
        response = await api.patch("configmaps", "a", body, PatchType.APPLY, options=Options(field_manager="me"))
        assert (response.code, body_of(response)["message"]) == (400, 'strconv.ParseUint: parsing "x": invalid syntax')


async def test_a_status_update_leaves_the_owners_of_a_pod_with_their_manager() -> None:
    async with start_api_server() as api:
        owned = pod("p")
        owned["metadata"]["ownerReferences"] = [{"apiVersion": "v1", "kind": "Node", "name": "n", "uid": "u"}]
        await api.create("pods", owned)
        updated = body_of(await api.update("pods", pod("p") | {"status": {"phase": "Failed"}}, subresource="status"))
        assert "f:ownerReferences" in updated["metadata"]["managedFields"][0]["fieldsV1"]["f:metadata"]
