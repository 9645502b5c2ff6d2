"""Types as OpenAPI schemas, for version 2 (``#/definitions``) and version 3 (``#/components/schemas``)."""

from collections.abc import Iterable, Mapping
from typing import Any, Final, Literal

from orchestrator.api.schema import Resource, Type
from orchestrator.apimachinery.encoded import Object

Dialect = Literal[2, 3]

PATCH: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.Patch"
"""The schema name for patch bodies, which have no type."""

OBJECT_META: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta"
LIST_META: Final = "io.k8s.apimachinery.pkg.apis.meta.v1.ListMeta"

CONVENTIONS: Final = "https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md"
TYPE_META: Final[Mapping[str, Object]] = {
    "apiVersion": {
        "type": "string",
        "description": (
            "APIVersion defines the versioned schema of this representation of an object. Servers should convert "
            "recognized schemas to the latest internal value, and may reject unrecognized values. "
            f"More info: {CONVENTIONS}#resources"
        ),
    },
    "kind": {
        "type": "string",
        "description": (
            "Kind is a string value representing the REST resource this object represents. Servers may infer this "
            "from the endpoint the client submits requests to. Cannot be updated. In CamelCase. "
            f"More info: {CONVENTIONS}#types-kinds"
        ),
    },
}
"""The fields that every kind has, with the descriptions that ``kubectl explain`` shows."""

EMBEDDED_META: Final[Mapping[str, Object]] = {
    "apiVersion": {
        "type": "string",
        "description": (
            "apiVersion defines the versioned schema of this representation of an object. "
            f"More info: {CONVENTIONS}#resources"
        ),
    },
    "kind": {
        "type": "string",
        "description": (
            "kind is a string value representing the type of this object. In CamelCase. "
            f"More info: {CONVENTIONS}#types-kinds"
        ),
    },
}
"""The ``TYPE_META`` fields as they are described for an embedded resource."""

_PREFIXES: Final[Mapping[Dialect, str]] = {2: "#/definitions/", 3: "#/components/schemas/"}
_SCALARS: Final[Mapping[str, Object]] = {
    "string": {"type": "string"},
    "boolean": {"type": "boolean"},
    "int32": {"type": "integer", "format": "int32"},
    "int64": {"type": "integer", "format": "int64"},
    "number": {"type": "number", "format": "double"},
    "bytes": {"type": "string", "format": "byte"},
    "any": {},
}
_OPAQUE: Final[Mapping[str, Object]] = {
    "quantity": {"type": "string"},
    "int_or_string": {"type": "string", "format": "int-or-string"},
    "time": {"type": "string", "format": "date-time"},
    "micro_time": {"type": "string", "format": "date-time"},
    "raw": {"type": "object"},
    "fields": {"type": "object"},
    "json": {},
    "schema_or_array": {},
    "schema_or_bool": {},
    "schema_or_strings": {},
}
"""Schemas of types that are published without their inner structure."""

_OPAQUE_3: Final[Mapping[str, Object]] = {
    "quantity": {"oneOf": [{"type": "string"}, {"type": "number"}]},
    "int_or_string": {"format": "int-or-string", "oneOf": [{"type": "integer"}, {"type": "string"}]},
}
_JUNCTORS: Final = ("allOf", "oneOf", "anyOf", "not")
_PRESERVE: Final = "x-kubernetes-preserve-unknown-fields"


def build_ref(name: str, dialect: Dialect) -> Object:
    return {"$ref": _PREFIXES[dialect] + name}


def build_components(roots: Iterable[Type], dialect: Dialect) -> dict[str, Object]:
    """The schemas of all named types that are reachable from the roots, by name."""
    schemas: dict[str, Object] = {}
    pending = list(roots)
    while pending:
        type = pending.pop()
        if type.items is not None:
            pending.append(type.items)
        elif _is_component(type) and type.name not in schemas:
            schemas[type.name] = _build_component(type.declaration, dialect)
            if type.kind == "object":
                pending += [field.type for field in type.fields.values()]
    return {name: schemas[name] for name in sorted(schemas)}


def format_custom_schema_name(group: str, version: str, kind: str) -> str:
    """The schema name of a custom kind: ``com.example.v1.Widget`` for example.com."""
    return ".".join([*reversed(group.split(".")), version, kind])


def build_custom_components(resource: Resource, crd_schema: Object | None, dialect: Dialect) -> dict[str, Object]:
    """The schemas of a custom kind and of its list. ``crd_schema``: its openAPIV3Schema, or None."""
    group, version, kind = resource.group, resource.version, resource.kind
    name = format_custom_schema_name(group, version, kind)
    kind_schema = _publish_custom_schema(crd_schema, dialect)
    kind_schema["x-kubernetes-group-version-kind"] = [{"group": group, "version": version, "kind": kind}]
    description = f"List of {resource.plural}. More info: {CONVENTIONS}"
    items = {"type": "array", "items": build_ref(name, dialect), "description": description}
    standard = f"Standard list metadata. More info: {CONVENTIONS}#types-kinds"
    metadata = add_description(build_ref(LIST_META, dialect), standard, dialect)
    list_schema = {
        "type": "object",
        "description": f"{kind}List is a list of {kind}",
        "required": ["items"],
        "properties": {**TYPE_META, "metadata": metadata, "items": items},
        "x-kubernetes-group-version-kind": [{"group": group, "version": version, "kind": f"{kind}List"}],
    }
    return {name: kind_schema, f"{name}List": list_schema}


def add_description(definition: Object, description: str, dialect: Dialect) -> Object:
    """Adds a description to a schema. OpenAPI 3 allows none beside ``$ref``, so a reference is put in ``allOf``."""
    return (
        {"allOf": [definition], "description": description}
        if dialect == 3 and "$ref" in definition
        else {**definition, "description": description}
    )


def _build_object_meta_ref(dialect: Dialect) -> Object:
    return add_description(
        build_ref(OBJECT_META, dialect), f"Standard object's metadata. More info: {CONVENTIONS}#metadata", dialect
    )


def _publish_custom_schema(crd_schema: Object | None, dialect: Dialect) -> Object:
    """The published schema of a custom kind.

    It is a bare ``object`` if the kind has no schema, or preserves unknown fields and the document is OpenAPI 2:
    otherwise kubectl would reject undeclared fields.
    """
    if crd_schema is None or (dialect == 2 and crd_schema.get(_PRESERVE)):
        return {"type": "object"}
    published = _convert_schema_to_v2(crd_schema) if dialect == 2 else dict(crd_schema)
    published = _add_embedded_resource_fields(published, dialect)
    published["properties"] = {
        **published.get("properties", {}),
        **TYPE_META,
        "metadata": _build_object_meta_ref(dialect),
    }
    return published


def _add_embedded_resource_fields(source: Object, dialect: Dialect) -> Object:
    """The schema, with the type and metadata of embedded resources."""
    result = dict(source)
    if source.get("properties"):
        result["properties"] = {
            name: _add_embedded_resource_fields(child, dialect) for name, child in source["properties"].items()
        }
    for key in ("items", "additionalProperties"):
        if isinstance(source.get(key), dict):
            result[key] = _add_embedded_resource_fields(source[key], dialect)
    if source.get("x-kubernetes-embedded-resource") and not (dialect == 2 and source.get(_PRESERVE)):
        meta_properties = {**EMBEDDED_META, "metadata": _build_object_meta_ref(dialect)}
        result["properties"] = {**result.get("properties", {}), **meta_properties}
        required = result.get("required", [])
        result["required"] = [*required, *(name for name in ("kind", "apiVersion") if name not in required)]
    return result


def _convert_schema_to_v2(source: Object) -> Object:
    """Converts a version 3 schema to what version 2, as read by kubectl, can express."""
    result = {key: value for key, value in source.items() if key not in (*_JUNCTORS, "nullable", "externalDocs")}
    if source.get("nullable"):
        result = {key: value for key, value in result.items() if key not in ("type", "items", "properties")}
    if source.get(_PRESERVE):
        result = {key: value for key, value in result.items() if key not in ("items", "properties")}
    if (result.get("type") == "array" and "items" not in result) or (
        result.get("type") == "object" and source.get(_PRESERVE)
    ):
        del result["type"]
    properties = result.get("properties", {})
    nullable = {name for name, child in properties.items() if child.get("nullable")}
    if nullable & set(result.get("required", ())):
        result["required"] = [name for name in result["required"] if name not in nullable]
    if properties:
        result["properties"] = {name: _convert_schema_to_v2(child) for name, child in properties.items()}
    for key in ("items", "additionalProperties"):
        if isinstance(result.get(key), dict):
            result[key] = _convert_schema_to_v2(result[key])
    return result


def _is_component(type: Type) -> bool:
    return type.kind == "object" or type.kind in _OPAQUE


def _build_component(type: Type, dialect: Dialect) -> Object:
    if type.kind != "object":
        return dict((_OPAQUE_3 if dialect == 3 else {}).get(type.kind, _OPAQUE[type.kind]))
    result: Object = {"type": "object"}
    if type.fields:
        result["properties"] = {
            name: _build_property(field.type, field.default, dialect) for name, field in type.fields.items()
        }
    if type.required:
        result["required"] = [name for name in type.fields if name in type.required]
    if type.gvks:
        result["x-kubernetes-group-version-kind"] = [
            {"group": group, "version": version, "kind": kind} for group, version, kind in type.gvks
        ]
    if type.map_type:
        result["x-kubernetes-map-type"] = type.map_type
    return result


def _build_property(type: Type, default: Any, dialect: Dialect) -> Object:
    result = _build_value_schema(type, dialect)
    extensions = _build_extensions(type)
    if default is not None:
        extensions["default"] = default
    if "$ref" in result and extensions:
        return {"allOf": [result], **extensions} if dialect == 3 else {**result, **extensions}
    return {**result, **extensions}


def _build_value_schema(type: Type, dialect: Dialect) -> Object:
    if _is_component(type):
        return build_ref(type.name, dialect)
    if type.items is not None:
        inner = _build_value_schema(type.items, dialect)
        return {"type": "array", "items": inner} if type.kind == "list" else _build_map_schema(inner)
    return {**_SCALARS[type.kind], **({"enum": list(type.enum)} if type.enum else {})}


def _build_map_schema(inner: Object) -> Object:
    return {"type": "object", "additionalProperties": inner}


def _build_extensions(type: Type) -> Object:
    extensions: Object = {}
    if type.list_type:
        extensions["x-kubernetes-list-type"] = type.list_type
    if type.list_map_keys:
        extensions["x-kubernetes-list-map-keys"] = list(type.list_map_keys)
    if type.map_type and not (_is_component(type) and type.declaration.map_type == type.map_type):
        extensions["x-kubernetes-map-type"] = type.map_type
    if type.merge_key:
        extensions["x-kubernetes-patch-merge-key"] = type.merge_key
    if type.strategies:
        extensions["x-kubernetes-patch-strategy"] = ",".join(type.strategies)
    return extensions
