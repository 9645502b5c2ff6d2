"""What a write may add to an object, and what its errors may contain."""

import json

import pytest

from orchestrator.apimachinery.errors import MAX_CAUSES
from orchestrator.apimachinery.limits import MAX_BYTES, MAX_DEPTH, MAX_VALUES
from orchestrator.apimachinery.patch.json_patch import MAX_OPERATIONS
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.encoding.bodies import body_to_msgpack
from orchestrator.apiserver.registry.escalation import MAX_PERMISSIONS
from orchestrator.apiserver.writes.delete_options import MAX_OPTIONS_BYTES
from orchestrator.client.protocol import Options, PatchType, Verb
from orchestrator.store.protocol import Batch, Change, Get
from tests.apiserver.harness import body_of, config_map, encode, install_crd, pod, request, start_api_server
from tests.apiserver.http.encoding.nesting import nest

ANYTHING = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
APPLYING = Options(field_manager="test")


async def install_widgets(api, spec_schema=ANYTHING):
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec_schema}}}
    names = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
    versions = [{"name": "v1", "served": True, "storage": True, "schema": schema}]
    spec = {"group": "example.com", "scope": "Namespaced", "names": names, "versions": versions}
    await install_crd(api, {"metadata": {"name": "widgets.example.com"}, "spec": spec})


def widget(spec, name="a"):
    return {"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": name}, "spec": spec}


async def test_the_deepest_object_can_be_applied_read_and_sent_back():
    async with start_api_server() as api:
        await install_widgets(api)
        deepest = widget(nest(MAX_DEPTH - 1))
        assert (await api.patch("widgets", "a", deepest, PatchType.APPLY, options=APPLYING)).code == 201
        stored = await api.get("widgets", "a")
        assert stored["metadata"]["managedFields"]
        body_to_msgpack(json.dumps(stored).encode(), "application/json", "Widget")
        assert (await api.update("widgets", stored)).code == 200


async def test_a_json_patch_cannot_nest_values_beyond_the_limit():
    async with start_api_server() as api:
        await install_widgets(api)
        await api.create("widgets", widget(nest(50)))

        async def add_at_bottom(*depths):
            starts = [49 + sum(depths[:position]) for position in range(len(depths))]
            patch = [
                {"op": "add", "path": "/spec" + "/a" * (start + 1), "value": nest(depth)}
                for start, depth in zip(starts, depths, strict=True)
            ]
            return (await api.patch("widgets", "a", patch, PatchType.JSON)).code

        assert await add_at_bottom(MAX_DEPTH - 51) == 200
        assert await add_at_bottom(MAX_DEPTH - 50) == 400
        assert await add_at_bottom(*[90] * 20) == 400


async def test_the_copies_and_operations_of_a_json_patch_are_limited():
    async with start_api_server() as api:
        await api.create(
            "configmaps", config_map("a", fits="x" * (MAX_BYTES // 64 - 2), exceeds="x" * (MAX_BYTES // 64 - 1))
        )

        async def copy(key, count):
            patch = [{"op": "copy", "from": f"/data/{key}", "path": "/data/copy"}] * count
            return (await api.patch("configmaps", "a", patch, PatchType.JSON)).code

        assert (await copy("fits", 64), await copy("exceeds", 64)) == (200, 413)
        assert (await copy("absent", MAX_OPERATIONS), await copy("absent", MAX_OPERATIONS + 1)) == (200, 400)


async def test_patches_cannot_grow_an_object_beyond_the_size_of_a_body():
    async with start_api_server() as api:
        await install_widgets(api)
        assert (await api.create("widgets", widget({"a": "x" * (MAX_BYTES - 2000)}))).code == 201
        assert (await api.patch("widgets", "a", {"spec": {"b": "x" * 1000}})).code == 200
        assert (await api.patch("widgets", "a", {"spec": {"c": "x" * 1000}})).code == 413


@pytest.mark.slow
async def test_only_an_apply_is_refused_for_the_size_of_the_managed_fields():
    async with start_api_server() as api:
        await install_widgets(api)
        large = widget({f"{number:x}": 0 for number in range(MAX_VALUES // 2)})
        assert (await api.patch("widgets", "a", large, PatchType.APPLY, options=APPLYING)).code == 413
        created = await api.create("widgets", large)
        assert created.code == 201
        assert "managedFields" not in body_of(created)["metadata"]


async def test_an_object_that_is_stored_beyond_the_limit_may_shrink():
    async with start_api_server() as api:
        await install_widgets(api)
        await api.create("widgets", widget({}))
        [stored] = (await api.store.ask(Get(["example.com/widgets/default/a"]))).values
        rest = {"apiVersion": "example.com/v1", "kind": "Widget", "spec": {"a": "x" * MAX_BYTES, "b": "x" * 1000}}
        await api.store.ask(Batch([Change(stored.key, (None, None, encode(rest)), stored.mod_revision)]))
        assert (await api.patch("widgets", "a", {"spec": {"c": "x" * 1000}})).code == 413
        assert (await api.patch("widgets", "a", {"spec": {"b": None}})).code == 200
        assert (await api.delete("widgets", "a")).code == 200


async def test_the_defaults_of_a_schema_cannot_multiply_a_body():
    item = {"type": "object", "properties": {"text": {"type": "string", "default": "x" * (MAX_BYTES // 100)}}}
    async with start_api_server() as api:
        await install_widgets(api, {"type": "array", "items": item})
        assert (await api.create("widgets", widget([{}] * 99))).code == 201
        refusal = body_of(await api.create("widgets", widget([{}] * 101, "b")))
        assert (refusal["code"], "the defaults of the schema" in refusal["message"]) == (413, True)


@pytest.mark.parametrize(("errors", "causes"), [(MAX_CAUSES, MAX_CAUSES), (MAX_CAUSES + 1, MAX_CAUSES)])
async def test_a_response_lists_a_limited_number_of_field_errors(errors, causes):
    async with start_api_server() as api:
        response = await api.create("pods", pod("a", securityContext={"supplementalGroups": [-1] * errors}))
        assert len(body_of(response)["details"]["causes"]) == causes


@pytest.mark.slow
async def test_the_permissions_that_the_escalation_check_expands_are_limited():
    def role(name, rules):
        return {"metadata": {"name": name}, "rules": rules}

    def rule(names):
        return {"apiGroups": [""], "resources": ["pods"], "verbs": ["get"], "resourceNames": names}

    own_rules = [rule([]), {"apiGroups": ["rbac.authorization.k8s.io"], "resources": ["roles"], "verbs": ["create"]}]
    binding = {"roleRef": {"kind": "Role", "name": "own"}, "subjects": [{"kind": "User", "name": "ann"}]}
    async with start_api_server(ServerConfig(authorize=True)) as api:
        await api.create("roles", role("own", own_rules))
        await api.create("rolebindings", {"metadata": {"name": "own"}, **binding})
        names = [str(number) for number in range(MAX_PERMISSIONS + 1)]
        assert (await api.as_("ann").create("roles", role("a", [rule(names[1:])]))).code == 201
        assert (await api.as_("ann").create("roles", role("b", [rule(names)]))).code == 403


@pytest.mark.parametrize(("size", "code"), [(MAX_OPTIONS_BYTES, 200), (MAX_OPTIONS_BYTES + 1, 413)])
async def test_the_size_of_delete_options_is_limited(size, code):
    async with start_api_server() as api:
        await api.create("configmaps", config_map("a"))
        assert (await api.ask(request(Verb.DELETE, "configmaps", "a", body={"a": "x" * (size - 6)}))).code == code


SECRET = "a-password-of-more-than-thirty-bytes-tiger-lily"


@pytest.mark.parametrize(
    ("patch", "patch_type"),
    [
        ({"stringData": {"password": SECRET}, "immutable": "no"}, PatchType.MERGE),
        ({"stringData": {"password": SECRET}, "immutable": "no"}, PatchType.STRATEGIC),
        ({"stringData": {"password": SECRET}, "$patch": "typo"}, PatchType.STRATEGIC),
        ({"metadata": {"ownerReferences": [{"name": SECRET}]}}, PatchType.STRATEGIC),
        ([{"op": "add", "path": "/stringData", "value": [SECRET]}], PatchType.JSON),
        ({"stringData": [SECRET]}, PatchType.APPLY),
        ({"stringData": {"password": [SECRET]}}, PatchType.APPLY),
        ({"kind": SECRET}, PatchType.MERGE),
    ],
)
async def test_the_error_for_a_patch_quotes_neither_the_patch_nor_the_object_at_length(patch, patch_type):
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "1"}
    async with start_api_server() as api:
        secret = {"metadata": {"name": "a", "annotations": {"note": SECRET}, "ownerReferences": [owner]}}
        await api.create("secrets", secret)
        response = await api.patch("secrets", "a", patch, patch_type, options=APPLYING)
        assert response.code in (400, 422)
        assert b"tiger" not in response.body


async def store_widget(api, spec):
    await install_widgets(api)
    await api.create("widgets", widget({}))
    [stored] = (await api.store.ask(Get(["example.com/widgets/default/a"]))).values
    rest = {"apiVersion": "example.com/v1", "kind": "Widget", "spec": spec}
    await api.store.ask(Batch([Change(stored.key, (None, None, encode(rest)), stored.mod_revision)]))


@pytest.mark.slow
@pytest.mark.parametrize("large", [lambda: "x" * MAX_BYTES, lambda: [0] * MAX_VALUES], ids=["bytes", "values"])
@pytest.mark.parametrize(
    ("patch", "kind"),
    [
        ({"spec": {"b": "x"}}, PatchType.MERGE),
        ([{"op": "remove", "path": "/spec/b"}], PatchType.JSON),
        (widget({"b": "x"}), PatchType.APPLY),
    ],
    ids=["merge", "json", "apply"],
)
async def test_every_kind_of_patch_may_shrink_an_object_beyond_the_limits(large, patch, kind):
    async with start_api_server() as api:
        await store_widget(api, {"a": large(), "b": "xx"})
        options = Options(field_manager="another", force=kind is PatchType.APPLY)
        assert (await api.patch("widgets", "a", patch, kind, options=options)).code == 200
