"""Makes the type of a custom resource from its openAPIV3Schema, for pruning, patches and server-side apply.

A value of the wrong type is an error of schema validation (422), not of decoding. The types are therefore marked as
``structural``. Only ``metadata`` is decoded strictly, as for every object.
"""

from collections.abc import Mapping
from typing import Any, Final

from orchestrator.api.openapi.components import OBJECT_META
from orchestrator.api.schema import POINTER, REQUIRED, Field, Kind, Type, load_schema
from orchestrator.apimachinery.encoded import Object

_SCALARS: Final[Mapping[str, Kind]] = {
    "string": "string",
    "integer": "int64",
    "number": "number",
    "boolean": "boolean",
}


def build_type_from_openapi(definition: Object) -> Type:
    """The type of a whole custom object: the given schema with apiVersion, kind and metadata."""
    return _add_resource_fields(_convert_schema(definition))


def _add_resource_fields(result: Type) -> Type:
    fields = {name: Field(name, type=Type("string")) for name in ("apiVersion", "kind")}
    fields["metadata"] = Field("metadata", type=load_schema().get_named_type(OBJECT_META))
    result.fields = {**result.fields, **fields}
    return result


def _convert_schema(definition: Object, *, preserve_unknown: bool = False) -> Type:
    """Converts a schema to a type. ``preserve_unknown``: the enclosing list keeps unknown fields of its elements."""
    result = Type(_infer_kind(definition))
    result.structural = True
    result.nullable = bool(definition.get("nullable"))
    result.preserve_unknown = preserve_unknown or bool(definition.get("x-kubernetes-preserve-unknown-fields"))
    result.format = definition.get("format", "")
    result.enum = tuple(value for value in definition.get("enum", ()) if isinstance(value, str))
    result.list_type = definition.get("x-kubernetes-list-type", "")
    result.list_map_keys = tuple(definition.get("x-kubernetes-list-map-keys", ()))
    result.map_type = definition.get("x-kubernetes-map-type", "")
    if result.kind == "object":
        result.required = frozenset(definition.get("required", ()))
        result.fields = {
            name: _build_field(name, child, result) for name, child in definition.get("properties", {}).items()
        }
    elif result.kind == "map":
        additional = definition["additionalProperties"]
        result.items = _convert_schema(additional) if isinstance(additional, dict) else _build_any_type()
    elif result.kind == "list":
        items = definition.get("items")
        result.items = (
            _convert_schema(items, preserve_unknown=result.preserve_unknown)
            if isinstance(items, dict)
            else _build_any_type()
        )
    if definition.get("x-kubernetes-embedded-resource"):
        result.embedded = True
        _add_resource_fields(result)
    return result


def _infer_kind(definition: Object) -> Kind:
    if definition.get("x-kubernetes-int-or-string"):
        return "int_or_string"
    type_name: Any = definition.get("type", "")
    if type_name == "array":
        return "list"
    if type_name in _SCALARS:
        return _SCALARS[type_name]
    if type_name == "object" and definition.get("additionalProperties") and not definition.get("properties"):
        return "map"
    return "object"


def _build_field(name: str, definition: Object, owner: Type) -> Field:
    """Builds a field. It is marked as a pointer, because empty values in custom resources are kept."""
    flags = POINTER | (REQUIRED if name in owner.required else 0)
    return Field(name, flags=flags, markers={"default": definition.get("default")}, type=_convert_schema(definition))


def _build_any_type() -> Type:
    """A type that accepts any value."""
    result = Type("object")
    result.structural = result.preserve_unknown = True
    return result
