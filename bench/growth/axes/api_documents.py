"""Discovery and OpenAPI with many CustomResourceDefinitions."""

from collections.abc import Callable

import orjson

from bench.growth.axis import Measured, register_axis
from bench.growth.objects import Object, build_object
from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.api.schema import load_schema
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.http.documents.server_documents import AGGREGATED, find_api_document

TRACED = ("api/custom/catalog.py", "api/discovery.py", "api/openapi/documents.py")


def build_definition(number: int) -> Object:
    """Build an established definition with a group of its own."""
    names = {"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"}
    fields = {"type": "object", "properties": {f"field{index}": {"type": "string"} for index in range(10)}}
    schema = {"openAPIV3Schema": {"type": "object", "properties": {"spec": fields}}}
    version = {"name": "v1", "served": True, "storage": True, "schema": schema}
    spec = {"group": f"team-{number}.example.com", "scope": "Namespaced", "names": names, "versions": [version]}
    status = {"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]}
    name = f"widgets.{spec['group']}"
    return build_object("apiextensions.k8s.io/v1", "CustomResourceDefinition", name, spec=spec, status=status)


def make_reader(catalog: ResourceCatalog) -> Callable[..., Object]:
    """Make a function that builds a document from a copy of the catalog, as the HTTP server does."""
    replica, config = ResourceCatalog(load_schema()), ServerConfig()

    def read_document(path: str, accept: str = "") -> Object:
        replica.apply_changes(catalog.changes_since(replica.generation))
        document = find_api_document(path, accept, config, "", replica)
        assert document is not None, path
        return dict(orjson.loads(document.body))

    return read_document


@register_axis("group-documents", 200, traced=TRACED)
async def read_group_documents(size: int, measured: Measured) -> None:
    """Definitions, each followed by the discovery and OpenAPI documents of its group. Without HTTP."""
    catalog = ResourceCatalog(load_schema())
    read_document = make_reader(catalog)
    with measured():
        for number in range(size):
            catalog.put(build_definition(number))
            path = f"/apis/team-{number}.example.com"
            assert len(read_document(path)["versions"]) == len(read_document(f"{path}/v1")["resources"]) == 1
            assert f"{path}/v1/widgets" in read_document(f"/openapi/v3{path}/v1")["paths"]


@register_axis("cluster-documents", 200, traced=TRACED)
async def read_cluster_documents(size: int, measured: Measured) -> None:
    """Definitions in the documents of all groups: discovery, OpenAPI v2 and the index of v3. Without HTTP."""
    catalog = ResourceCatalog(load_schema())
    read_document = make_reader(catalog)
    for number in range(size):
        catalog.put(build_definition(number))
    with measured():
        for names in (
            [group["name"] for group in read_document("/apis")["groups"]],
            [group["metadata"]["name"] for group in read_document("/apis", AGGREGATED)["items"]],
            list(read_document("/openapi/v3")["paths"]),
            [name for name in read_document("/openapi/v2")["definitions"] if name.endswith(".Widget")],
        ):
            assert sum("team-" in name for name in names) == size
