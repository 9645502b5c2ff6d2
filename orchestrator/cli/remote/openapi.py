"""Reads the server's description of a kind."""

from typing import Any

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession

Object = dict[str, Any]
GVK = "x-kubernetes-group-version-kind"


def fetch_schemas(session: CommandSession, resource: DiscoveredResource) -> Object:
    """The OpenAPI schemas of the resource's group and version, by their names. Raises ``CommandError``."""
    base = f"apis/{resource.api_version}" if resource.group else f"api/{resource.version}"
    index = session.connection.get("/openapi/v3")["paths"]
    if base not in index:
        raise CommandError(f"the server describes no fields of {resource.kind} ({base} is not in /openapi/v3)")
    schemas: Object = session.connection.get(index[base]["serverRelativeURL"])["components"]["schemas"]
    return schemas


def find_kind_schema(schemas: Object, resource: DiscoveredResource) -> Object:
    gvk = {"group": resource.group, "version": resource.version, "kind": resource.kind}
    for schema in schemas.values():
        if gvk in (schema.get(GVK) or ()):
            kind_schema: Object = schema
            return kind_schema
    raise CommandError(f"the server describes no fields of {resource.kind} in {resource.api_version}")
