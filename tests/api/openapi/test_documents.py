"""The OpenAPI documents, as kubectl and client generators read them."""

import re
from functools import cache
from typing import Any

import orjson
import pytest

from orchestrator.api.openapi.documents import (
    build_openapi_v2,
    build_openapi_v3,
    build_openapi_v3_index,
    compute_fingerprint,
)
from orchestrator.api.schema import Resource, Subresource, load_schema

RESOURCES = load_schema().resources
WIDGETS = Resource(
    *("example.com", "v1", "Widget", "widgets", "widget", True),
    verbs=("create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"),
    subresources={"status": Subresource("status", ("get", "patch", "update"), "example.com", "v1", "Widget")},
)
KIND = ("example.com", "v1", "Widget")


@cache
def v3_document(path: str) -> dict[str, Any]:
    document = build_openapi_v3(path, RESOURCES)
    assert document is not None
    return document


@cache
def v2_document() -> dict[str, Any]:
    return build_openapi_v2(RESOURCES)


def custom_kind_document(schema: dict[str, Any] | None, version: int = 3) -> dict[str, Any]:
    if version == 2:
        return build_openapi_v2([WIDGETS], {KIND: schema})
    document = build_openapi_v3("apis/example.com/v1", [WIDGETS], {KIND: schema})
    assert document is not None
    return document


def test_the_root_leads_to_every_group_and_version() -> None:
    paths = build_openapi_v3_index(RESOURCES)["paths"]
    assert {"api/v1", "apis/apps/v1", "apis/autoscaling/v2"} <= paths.keys()
    assert re.fullmatch(r"/openapi/v3/apis/apps/v1\?hash=[0-9A-F]{32}", paths["apis/apps/v1"]["serverRelativeURL"])


def test_the_hash_changes_with_a_definition() -> None:
    first = compute_fingerprint([WIDGETS], {KIND: {"type": "object"}})
    assert first == compute_fingerprint([WIDGETS], {KIND: {"type": "object"}})
    assert first != compute_fingerprint([WIDGETS], {KIND: {"type": "object", "nullable": True}})


def test_what_is_not_served_has_no_document() -> None:
    assert build_openapi_v3("apis/apps/v2", RESOURCES) is None


@pytest.mark.parametrize("path", sorted(build_openapi_v3_index(RESOURCES)["paths"]))
def test_every_reference_of_a_document_leads_somewhere(path: str) -> None:
    text = orjson.dumps(v3_document(path)).decode()
    references = set(re.findall(r"#/components/schemas/([\w.-]+)", text))
    assert references <= v3_document(path)["components"]["schemas"].keys()


def test_every_reference_of_version_2_leads_somewhere() -> None:
    text = orjson.dumps(v2_document()).decode()
    assert set(re.findall(r"#/definitions/([\w.-]+)", text)) <= v2_document()["definitions"].keys()
    assert "#/components" not in text


def test_operations_have_names_of_their_own() -> None:
    for document in (v3_document("api/v1"), v2_document()):
        items = document["paths"].values()
        names = [
            operation["operationId"] for item in items for method, operation in item.items() if method != "parameters"
        ]
        assert len(names) == len(set(names))


def test_a_patch_tells_kubectl_that_the_server_validates() -> None:
    patch = v3_document("apis/apps/v1")["paths"]["/apis/apps/v1/namespaces/{namespace}/deployments/{name}"]["patch"]
    assert patch["x-kubernetes-group-version-kind"] == {"group": "apps", "version": "v1", "kind": "Deployment"}
    assert "fieldValidation" in [parameter["name"] for parameter in patch["parameters"]]
    assert "application/strategic-merge-patch+json" in patch["requestBody"]["content"]
    assert patch["operationId"] == "patchAppsV1NamespacedDeployment"


def test_subresources_have_the_kind_of_their_body() -> None:
    paths = v3_document("api/v1")["paths"]
    eviction = paths["/api/v1/namespaces/{namespace}/pods/{name}/eviction"]["post"]
    assert eviction["requestBody"]["content"]["*/*"]["schema"]["$ref"].endswith("policy.v1.Eviction")
    log = paths["/api/v1/namespaces/{namespace}/pods/{name}/log"]["get"]
    assert "tailLines" in [parameter["name"] for parameter in log["parameters"]]
    assert "/api/v1/namespaces/{namespace}/pods/{name}/proxy/{path}" in paths


def test_components_carry_types_requirements_and_merge_metadata() -> None:
    schemas = v3_document("api/v1")["components"]["schemas"]
    spec = schemas["io.k8s.api.core.v1.PodSpec"]
    assert spec["required"] == ["containers"]
    assert spec["properties"]["containers"] == {
        "type": "array",
        "items": {"$ref": "#/components/schemas/io.k8s.api.core.v1.Container"},
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": ["name"],
        "x-kubernetes-patch-merge-key": "name",
        "x-kubernetes-patch-strategy": "merge",
    }
    assert spec["properties"]["restartPolicy"] == {"type": "string", "enum": ["Always", "Never", "OnFailure"]}
    port = schemas["io.k8s.api.core.v1.ContainerPort"]["properties"]["protocol"]
    assert port["default"] == "TCP"
    assert schemas["io.k8s.api.core.v1.Pod"]["x-kubernetes-group-version-kind"] == [
        {"group": "", "version": "v1", "kind": "Pod"}
    ]


def test_the_two_versions_differ_where_their_words_do() -> None:
    name = "io.k8s.apimachinery.pkg.api.resource.Quantity"
    assert v3_document("api/v1")["components"]["schemas"][name] == {"oneOf": [{"type": "string"}, {"type": "number"}]}
    assert v2_document()["definitions"][name] == {"type": "string"}


def test_version_2_says_bodies_and_parameters_in_its_own_way() -> None:
    create = v2_document()["paths"]["/api/v1/namespaces/{namespace}/pods"]["post"]
    body = create["parameters"][0]
    assert body == {
        "name": "body",
        "in": "body",
        "schema": {"$ref": "#/definitions/io.k8s.api.core.v1.Pod"},
        "required": True,
    }
    assert create["responses"]["201"]["schema"]["$ref"] == "#/definitions/io.k8s.api.core.v1.Pod"
    assert all("type" in parameter for parameter in create["parameters"][1:])


def test_a_custom_kind_is_published_with_metadata_and_a_list() -> None:
    schemas = custom_kind_document({"type": "object", "properties": {"spec": {"type": "string"}}})["components"][
        "schemas"
    ]
    widget = schemas["com.example.v1.Widget"]
    assert set(widget["properties"]) == {"apiVersion", "kind", "metadata", "spec"}
    assert widget["x-kubernetes-group-version-kind"] == [{"group": "example.com", "version": "v1", "kind": "Widget"}]
    assert schemas["com.example.v1.WidgetList"]["required"] == ["items"]


def test_a_custom_kind_has_no_strategic_patch() -> None:
    paths = custom_kind_document(None)["paths"]
    patch = paths["/apis/example.com/v1/namespaces/{namespace}/widgets/{name}"]["patch"]
    assert "application/strategic-merge-patch+json" not in patch["requestBody"]["content"]
    assert "/apis/example.com/v1/namespaces/{namespace}/widgets/{name}/status" in paths


def test_a_custom_kind_without_schema_is_any_object() -> None:
    for version, section_name in ((2, "definitions"), (3, "components")):
        section = custom_kind_document(None, version)[section_name]
        widget = (section["schemas"] if version == 3 else section)["com.example.v1.Widget"]
        assert widget["type"] == "object"
        assert "properties" not in widget


def test_version_2_drops_what_it_cannot_say_of_a_custom_kind() -> None:
    properties = {
        "nullable": {"type": "object", "nullable": True, "properties": {"a": {"type": "string"}}},
        "choice": {"type": "string", "oneOf": [{"format": "ipv4"}]},
        "free": {"type": "object", "x-kubernetes-preserve-unknown-fields": True},
    }
    spec = {"type": "object", "required": ["choice", "nullable"], "properties": properties}
    widget = custom_kind_document({"type": "object", "properties": {"spec": spec}}, 2)["definitions"][
        "com.example.v1.Widget"
    ]
    assert widget["properties"]["spec"] == {
        "type": "object",
        "required": ["choice"],
        "properties": {
            "nullable": {},
            "choice": {"type": "string"},
            "free": {"x-kubernetes-preserve-unknown-fields": True},
        },
    }


def test_version_2_of_a_custom_kind_with_unknown_fields_says_nothing_of_its_fields() -> None:
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True, "properties": {"a": {"type": "string"}}}
    assert "properties" not in custom_kind_document(schema, 2)["definitions"]["com.example.v1.Widget"]


def test_type_and_metadata_of_a_custom_kind_have_the_descriptions_of_kubernetes() -> None:
    inner = {"type": "object", "x-kubernetes-embedded-resource": True, "required": ["kind"]}
    for version, section_name in ((2, "definitions"), (3, "components")):
        section = custom_kind_document({"type": "object", "properties": {"inner": inner}}, version)[section_name]
        widget = (section["schemas"] if version == 3 else section)["com.example.v1.Widget"]["properties"]
        assert widget["apiVersion"]["description"].startswith("APIVersion defines the versioned schema of this")
        assert widget["kind"]["description"].startswith("Kind is a string value representing the REST resource")
        assert widget["metadata"]["description"].startswith("Standard object's metadata. More info: https://")
        assert widget["inner"]["properties"]["kind"]["description"].startswith("kind is a string value")
        assert widget["inner"]["required"] == ["kind", "apiVersion"]
