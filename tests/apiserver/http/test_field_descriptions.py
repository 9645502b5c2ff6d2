"""The descriptions of built-in types and fields in the OpenAPI documents."""

import subprocess
import sys

import orjson
import pytest

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import load_schema
from orchestrator.apiserver.http.documents.field_descriptions import API_REFERENCE, describe_built_in_types
from orchestrator.apiserver.http.documents.server_documents import openapi_document

pytestmark = pytest.mark.slow
CORE, META = "io.k8s.api.core.v1", "io.k8s.apimachinery.pkg.apis.meta.v1"
EXTENSIONS = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1"


def fetch_schemas(path):
    document = orjson.loads(openapi_document(path.split("/"), "", ResourceCatalog(load_schema())).body)
    return document.get("definitions") or document["components"]["schemas"]


def describe_field(type_name, field):
    schemas = {type_name: {"properties": {field: {"type": "string"}}}}
    describe_built_in_types(schemas, 3)
    return schemas[type_name]["properties"][field].get("description")


@pytest.mark.parametrize("path", ["openapi/v2", "openapi/v3/api/v1", "openapi/v3/apis/apps/v1"])
def test_every_field_has_a_description_and_few_are_links(path):
    schemas = fetch_schemas(path)
    texts = [field["description"] for schema in schemas.values() for field in schema.get("properties", {}).values()]
    assert all(texts)
    assert sum(text.endswith(API_REFERENCE) for text in texts) < len(texts) * 0.15
    assert schemas[f"{CORE}.PodSpec"]["description"].startswith("PodSpec is")
    assert schemas[f"{CORE}.PodSpec"]["properties"]["restartPolicy"]["description"].startswith("Restart policy")


def test_version_3_has_no_description_beside_a_reference():
    spec = fetch_schemas("openapi/v3/api/v1")[f"{CORE}.Pod"]["properties"]["spec"]
    assert spec["allOf"] == [{"$ref": f"#/components/schemas/{CORE}.PodSpec"}]
    assert "$ref" not in spec


@pytest.mark.parametrize(
    ("type_name", "field", "start"),
    [
        (f"{META}.ListMeta", "continue", "continue may"),
        (f"{META}.ObjectMeta", "creationTimestamp", "CreationTimestamp is a timestamp"),
        (f"{EXTENSIONS}.JSONSchemaProps", "x-kubernetes-list-type", "x-kubernetes-list-type annotates"),
    ],
)
def test_fields_are_found_under_their_names_in_the_api(type_name, field, start):
    assert describe_field(type_name, field).startswith(start)


def test_wrapped_lines_are_joined_and_list_items_are_not():
    assert "\n" not in describe_field(f"{CORE}.PodSpec", "restartPolicy")
    assert "\n2) " in describe_field(f"{EXTENSIONS}.JSONSchemaProps", "x-kubernetes-list-type")


def test_a_field_that_the_dependency_lacks_gets_a_link():
    assert describe_field(f"{CORE}.PodSpec", "newField") == f"See PodSpec in the API reference: {API_REFERENCE}"


def test_custom_kinds_keep_their_schemas():
    assert describe_field("io.k8s.networking.gateway.v1.Gateway", "spec") is None


def test_the_dependency_is_not_imported():
    program = f"""
import sys
from orchestrator.apiserver.http.documents.field_descriptions import describe_built_in_types
describe_built_in_types({{"{CORE}.Pod": {{}}}}, 3)
assert "lightkube" not in sys.modules
"""
    subprocess.run([sys.executable, "-c", program], check=True)
