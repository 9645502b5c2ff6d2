"""The description of a release's types and resources that ``api.schema`` reads.

The OpenAPI definitions give required fields and list types. The Go source gives protobuf numbers, pointers, omitempty,
defaults and enumerations. No documentation text is copied.
"""

import json
from typing import Any

import msgspec

from tools.kubernetes.discovery import list_resources
from tools.kubernetes.go_types import GoField, GoType, strip_containers
from tools.kubernetes.source import Source

META = "io.k8s.apimachinery.pkg.apis.meta.v1."
EXTENSIONS = "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions.v1."
SPECIAL = {
    "io.k8s.apimachinery.pkg.api.resource.Quantity": "quantity",
    "io.k8s.apimachinery.pkg.util.intstr.IntOrString": "int_or_string",
    "io.k8s.apimachinery.pkg.runtime.RawExtension": "raw",
    f"{META}Time": "time",
    f"{META}MicroTime": "micro_time",
    f"{META}FieldsV1": "fields",
    f"{EXTENSIONS}JSON": "json",
    f"{EXTENSIONS}JSONSchemaPropsOrArray": "schema_or_array",
    f"{EXTENSIONS}JSONSchemaPropsOrBool": "schema_or_bool",
    f"{EXTENSIONS}JSONSchemaPropsOrStringArray": "schema_or_strings",
}
"""Types with marshalling code of their own; the decoders handle them individually."""

EXTRA_KINDS = {
    "io.k8s.api.admission.v1.AdmissionReview": [("admission.k8s.io", "v1", "AdmissionReview")],
    "io.k8s.api.apidiscovery.v2.APIGroupDiscoveryList": [("apidiscovery.k8s.io", "v2", "APIGroupDiscoveryList")],
    "io.k8s.api.core.v1.List": [("", "v1", "List")],
    "io.k8s.api.core.v1.NodeProxyOptions": [("", "v1", "NodeProxyOptions")],
    "io.k8s.api.core.v1.PodAttachOptions": [("", "v1", "PodAttachOptions")],
    "io.k8s.api.core.v1.PodExecOptions": [("", "v1", "PodExecOptions")],
    "io.k8s.api.core.v1.PodLogOptions": [("", "v1", "PodLogOptions")],
    "io.k8s.api.core.v1.PodPortForwardOptions": [("", "v1", "PodPortForwardOptions")],
    "io.k8s.api.core.v1.PodProxyOptions": [("", "v1", "PodProxyOptions")],
    "io.k8s.api.core.v1.ServiceProxyOptions": [("", "v1", "ServiceProxyOptions")],
    f"{EXTENSIONS}ConversionReview": [("apiextensions.k8s.io", "v1", "ConversionReview")],
    f"{META}PartialObjectMetadata": [("meta.k8s.io", "v1", "PartialObjectMetadata")],
    f"{META}PartialObjectMetadataList": [("meta.k8s.io", "v1", "PartialObjectMetadataList")],
    f"{META}Table": [("meta.k8s.io", "v1", "Table")],
}
"""Kinds that occur in no path of the published OpenAPI document."""

POINTER, OMIT_EMPTY, REQUIRED, INLINE = 1, 2, 4, 8
SCALARS = {"string", "bool", "int32", "int64", "int", "uint8", "float64", "[]byte"}
NUMERIC = {"int": "int64", "uint8": "int32", "float64": "number", "bool": "boolean"}


def describe_schema(source: Source) -> dict[str, Any]:
    go_types, kinds = source.go_types, read_kinds(source)
    names = find_reachable_types(go_types, sorted(kinds.values()))
    types = {name: describe_type(go_types[name], source.definitions.get(name, {})) for name in names}
    return {
        "kubernetes": f"1.{source.minor}",
        "resources": list_resources(source),
        "kinds": sorted([*kind, name] for kind, name in kinds.items()),
        "types": {name: msgspec.msgpack.encode(types[name]) for name in names},
    }


def read_kinds(source: Source) -> dict[tuple[str, str, str], str]:
    """Type names by group, version and kind, for the served kinds and the meta types of every served group."""
    groups = {(group, version) for group, version, *_ in list_resources(source)}
    groups |= {("meta.k8s.io", "v1"), ("admission.k8s.io", "v1")}
    kinds = {
        (entry["group"], entry["version"], entry["kind"]): name
        for name, definition in source.definitions.items()
        for entry in definition.get("x-kubernetes-group-version-kind", [])
        if (entry["group"], entry["version"]) in groups
    }
    return kinds | {kind: name for name, extra in EXTRA_KINDS.items() for kind in extra}


def find_reachable_types(go_types: dict[str, GoType], roots: list[str]) -> list[str]:
    """All types that the roots refer to, directly or indirectly, sorted."""
    visited: set[str] = set()
    waiting = [*roots, f"{META}APIResourceList", f"{META}APIGroupList", f"{META}APIVersions", f"{META}ListOptions"]
    waiting += [f"{META}GetOptions", "io.k8s.apimachinery.pkg.version.Info", "io.k8s.apimachinery.pkg.runtime.Unknown"]
    while waiting:
        name = waiting.pop()
        if name not in visited:
            visited.add(name)
            declared = go_types[name]
            texts = [declared.underlying, *(entry.type for entry in declared.fields)]
            leaves = [strip_containers(text) for text in texts if not is_opaque(name)]
            waiting += [leaf for leaf in leaves if leaf.startswith("io.k8s.")]
    return sorted(visited)


def is_opaque(name: str) -> bool:
    """Whether the fields of the type are not part of the API, because in JSON it is a single value."""
    return name in SPECIAL and not SPECIAL[name].startswith("schema_or_")


def compact_type(text: str) -> str:
    """The Go type in a compact form: no ``*``; the prefix ``[]`` marks lists, ``{}`` maps and ``@`` named types."""
    text = text.removeprefix("*")
    if text == "[]byte":
        return "bytes"
    if text.startswith("[]"):
        return "[]" + compact_type(text[2:])
    if text.startswith("map[]"):
        return "{}" + compact_type(text[5:])
    if text in SCALARS:
        return NUMERIC.get(text, text)
    if text in ("interface{}", "any", "runtime.Object"):
        return "any"
    return f"@{text}"


def describe_type(declared: GoType, definition: dict[str, Any]) -> list[Any]:
    """[kind, fields or shape, enum, group-version-kinds, map type] of one type."""
    kinds = definition.get("x-kubernetes-group-version-kind", [])
    gvks = [[kind["group"], kind["version"], kind["kind"]] for kind in kinds]
    gvks = gvks or [list(kind) for kind in EXTRA_KINDS.get(declared.name, [])]
    map_type = definition.get("x-kubernetes-map-type", "") or first_marker(declared.markers, "structType")
    special = SPECIAL.get(declared.name, "")
    if declared.underlying != "struct" and not special:
        # Whether this is a named list type. Protobuf wraps it in a message, so that absent and empty lists differ.
        kind = "wrapped" if "protobuf.nullable" in declared.markers else "alias"
        return [kind, compact_type(declared.underlying), declared.enum, gvks, map_type]
    properties = definition.get("properties", {})
    required = set(definition.get("required", []))
    published = bool(definition)
    declared_fields = [] if is_opaque(declared.name) else declared.fields
    fields = [describe_field(entry, properties, required, published) for entry in declared_fields]
    return [special or "object", fields, [], gvks, map_type]


def describe_field(entry: GoField, properties: dict[str, Any], required: set[str], published: bool) -> list[Any]:
    """[name, shape, flags, number, and when there are any: a map of markers] of one field."""
    is_required = entry.json in required if published else not entry.omit_empty and "optional" not in entry.markers
    flags = POINTER * entry.type.startswith("*") | OMIT_EMPTY * entry.omit_empty | INLINE * entry.inline
    flags |= REQUIRED * (is_required and not entry.inline)
    description = [entry.json, compact_type(entry.type), flags, entry.number]
    extra = describe_markers(entry, properties.get(entry.json, {}))
    return [*description, extra] if extra else description


def describe_markers(entry: GoField, published: dict[str, Any]) -> dict[str, Any]:
    extra: dict[str, Any] = {}
    if list_type := published.get("x-kubernetes-list-type") or first_marker(entry.markers, "listType"):
        extra["list"] = list_type
    if keys := published.get("x-kubernetes-list-map-keys") or entry.markers.get("listMapKey"):
        extra["keys"] = keys
    if map_type := published.get("x-kubernetes-map-type") or first_marker(entry.markers, "mapType", "structType"):
        extra["map"] = map_type
    if strategy := published.get("x-kubernetes-patch-strategy") or entry.patch_strategy:
        extra["strategy"] = strategy
    if merge_key := published.get("x-kubernetes-patch-merge-key") or entry.patch_merge_key:
        extra["merge"] = merge_key
    if default := first_marker(entry.markers, "default"):
        extra["default"] = default_value(default)
    return extra


def default_value(text: str) -> Any:
    """The JSON value of a ``+default=`` marker. References to constants are ignored; the rules of the kind set them."""
    return None if text.startswith("ref(") else json.loads(text)


def first_marker(markers: dict[str, list[str]], *names: str) -> str:
    return next((markers[name][0] for name in names if name in markers), "")
