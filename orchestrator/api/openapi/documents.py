"""The OpenAPI documents: version 3 (an index, and one document for each group and version) and version 2 (one for all).

They are made from the served resources, including custom ones. Building one takes up to tens of milliseconds, so the
caller should cache the bytes until a definition changes. kubectl reads them on every run to validate, explain and
patch.
"""

import hashlib
from collections.abc import Iterable, Mapping
from typing import Final

import orjson

from orchestrator.api.openapi.components import (
    LIST_META,
    OBJECT_META,
    PATCH,
    Dialect,
    build_components,
    build_custom_components,
)
from orchestrator.api.openapi.paths import (
    DELETE_OPTIONS,
    RESOURCE_LIST,
    STATUS,
    build_group_version_path,
    build_resource_paths,
    convert_path_to_v2,
)
from orchestrator.api.schema import PRERELEASE_APIS, Resource, Schema, Type, load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.version import DEFAULT_MINOR

GroupVersionKind = tuple[str, str, str]
"""Group, version and kind."""
CustomSchemas = Mapping[GroupVersionKind, Object | None]
"""The openAPIV3Schema of each custom kind; None for a kind without one."""

NO_CUSTOM: Final[CustomSchemas] = {}

_KINDS_EXTENSION = "x-kubernetes-group-version-kind"
_PRERELEASE_KINDS = frozenset((api.group, api.version, api.kind) for api in PRERELEASE_APIS)
_META: Final = (STATUS, DELETE_OPTIONS, RESOURCE_LIST, OBJECT_META, LIST_META)


def build_openapi_v3_index(
    resources: Iterable[Resource], custom: Mapping[GroupVersionKind, Object | str | None] = NO_CUSTOM
) -> Object:
    """The index of documents at `/openapi/v3`. The hash in each URL changes with the document.

    ``custom`` has the schemas of custom kinds, or hashes of them.
    """
    by_path: dict[str, list[Resource]] = {}
    for resource in resources:
        by_path.setdefault(resource.root.lstrip("/"), []).append(resource)
    return {
        "paths": {
            path: {"serverRelativeURL": f"/openapi/v3/{path}?hash={compute_fingerprint(served, custom)}"}
            for path, served in sorted(by_path.items())
        }
    }


def compute_fingerprint(
    resources: Iterable[Resource], custom: Mapping[GroupVersionKind, Object | str | None] = NO_CUSTOM
) -> str:
    """A hash of everything that determines the document of these resources."""
    resources = list(resources)
    digest = hashlib.sha256(_find_schema(resources).kubernetes.encode())
    for resource in sorted(resources, key=lambda resource: (resource.group, resource.version, resource.plural)):
        digest.update(repr(resource).encode())
        digest.update(
            orjson.dumps(custom.get((resource.group, resource.version, resource.kind)), option=orjson.OPT_SORT_KEYS)
        )
    return digest.hexdigest()[:32].upper()


def build_openapi_v3(path: str, resources: Iterable[Resource], custom: CustomSchemas = NO_CUSTOM) -> Object | None:
    """The document at `/openapi/v3/<path>`, for a path like ``apis/apps/v1``; None if there are no resources."""
    served = [resource for resource in resources if resource.root == f"/{path}"]
    if not served:
        return None
    path_items = build_group_version_path(f"/{path}", served[0].group, served[0].version)
    for resource in served:
        path_items |= build_resource_paths(resource, custom=_get_group_version_kind(resource) in custom)
    for methods in path_items.values():
        for method, operation in methods.items():
            if method != "parameters" and not operation.get("parameters", True):
                del operation["parameters"]  # Kubernetes leaves out empty lists
    return {
        "openapi": "3.0.0",
        "info": _build_info(served),
        "paths": path_items,
        "components": {"schemas": _build_schemas(served, custom, 3), "securitySchemes": _build_security_schemes()},
    }


def build_openapi_v2(resources: Iterable[Resource], custom: CustomSchemas = NO_CUSTOM) -> Object:
    """The document at `/openapi/v2`, with all resources."""
    served = list(resources)
    path_items: Object = {}
    for root, resource in {resource.root: resource for resource in served}.items():
        path_items |= build_group_version_path(root, resource.group, resource.version)
    for resource in served:
        path_items |= build_resource_paths(resource, custom=_get_group_version_kind(resource) in custom)
    return {
        "swagger": "2.0",
        "info": _build_info(served),
        "paths": {path: convert_path_to_v2(path_items[path]) for path in sorted(path_items)},
        "definitions": _build_schemas(served, custom, 2),
        "securityDefinitions": _build_security_schemes(),
        "security": [{"BearerToken": []}],
    }


def _get_group_version_kind(resource: Resource) -> tuple[str, str, str]:
    return (resource.group, resource.version, resource.kind)


def _build_schemas(served: list[Resource], custom: CustomSchemas, dialect: Dialect) -> Object:
    roots: list[Type] = [_find_schema(served).get_named_type(name) for name in _META]
    custom_schemas: Object = {}
    for resource in served:
        if _get_group_version_kind(resource) in custom:
            custom_schemas |= build_custom_components(resource, custom[_get_group_version_kind(resource)], dialect)
        else:
            roots += _list_resource_types(resource)
        roots += _list_subresource_types(resource)
    schemas = {**build_components(roots, dialect), PATCH: {"type": "object"}, **custom_schemas}
    for resource in served:
        if _get_group_version_kind(resource) in _PRERELEASE_KINDS:
            _add_prerelease_kinds(schemas, resource)
    return {name: schemas[name] for name in sorted(schemas)}


def _add_prerelease_kinds(schemas: Object, resource: Resource) -> None:
    """An alpha or beta version shares the types of ``v1``, which clients find by their group, version and kind."""
    for kind in (resource.kind, resource.list_kind):
        name = load_schema(resource.minor).type(resource.group, resource.version, kind).name
        added = {"group": resource.group, "version": resource.version, "kind": kind}
        schemas[name] = schemas[name] | {_KINDS_EXTENSION: [*schemas[name][_KINDS_EXTENSION], added]}


def _list_resource_types(resource: Resource) -> list[Type]:
    api_schema = load_schema(resource.minor)
    kinds = [resource.kind, resource.list_kind, "WatchEvent"]
    present = [kind for kind in kinds if api_schema.has_type(resource.group, resource.version, kind)]
    return [api_schema.type(resource.group, resource.version, kind) for kind in present]


def _list_subresource_types(resource: Resource) -> list[Type]:
    """The types of subresource bodies. Connection options are left out, since they are query parameters."""
    api_schema = load_schema(resource.minor)
    kinds = [
        (subresource.group, subresource.version, subresource.kind) for subresource in resource.subresources.values()
    ]
    return [api_schema.type(*kind) for kind in kinds if api_schema.has_type(*kind) and not kind[2].endswith("Options")]


def _find_schema(resources: Iterable[Resource]) -> Schema:
    return load_schema(max((resource.minor for resource in resources), default=DEFAULT_MINOR))


def _build_info(served: list[Resource]) -> Object:
    return {"title": "Kubernetes", "version": f"v{_find_schema(served).kubernetes}.0"}


def _build_security_schemes() -> Object:
    return {"BearerToken": {"type": "apiKey", "name": "authorization", "in": "header"}}
