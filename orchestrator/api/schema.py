"""The schema of the Kubernetes API: resources, and the types by which objects are validated, merged and encoded.

`load_schema()` reads the `schema.msgpack.gz` of a release once. Each type is decoded at its first use.
`build_type_from_openapi` makes the types of custom resources in the same form, so that they are checked and merged by
the same code.
"""

import copy
import gzip
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cache
from typing import Any, Final, Literal

import msgspec

from orchestrator.api.generated import read_generated_file
from orchestrator.api.lifecycle import load_apis
from orchestrator.version import DEFAULT_MINOR, RELEASES, find_release_minor

Kind = Literal[
    "object",
    "list",
    "map",
    "string",
    "boolean",
    "int32",
    "int64",
    "number",
    "bytes",
    "quantity",
    "int_or_string",
    "time",
    "micro_time",
    "raw",
    "fields",
    "json",
    "any",
    "schema_or_array",
    "schema_or_bool",
    "schema_or_strings",
]
"""The JSON form of a value. ``raw`` is an object of any kind, ``fields`` the field set in a managedFields entry,
``json`` and ``any`` any value. ``schema_or_*`` are alternatives inside the schema of a CustomResourceDefinition."""

ConformanceTest = Callable[[Any], bool]
"""Whether a value matches a type. Compiled by `codec.type_check`."""

POINTER: Final = 1
OMIT_EMPTY: Final = 2
REQUIRED: Final = 4
INLINE: Final = 8

SCALARS: Final[Mapping[str, str]] = {
    "string": "string",
    "boolean": "bool",
    "int32": "int32",
    "int64": "int64",
    "number": "float64",
    "bytes": "[]uint8",
    "any": "interface {}",
}
"""Kinds without a type name, with the Go type that error messages show."""


class Type:
    """A type. It is shared, and not changed once it is built. Lists and maps have the merge settings of their field."""

    __slots__ = (
        "conforms",
        "declaration",
        "embedded",
        "enum",
        "fields",
        "format",
        "gvks",
        "inlined",
        "items",
        "kind",
        "layouts",
        "list_map_keys",
        "list_type",
        "map_type",
        "merge_key",
        "name",
        "nullable",
        "own_fields",
        "preserve_unknown",
        "required",
        "strategies",
        "structural",
        "wrapped",
    )

    def __init__(self, kind: Kind, name: str = "") -> None:
        self.kind: Kind = kind
        self.name = name
        """The OpenAPI name (``io.k8s.api.core.v1.Pod``); empty for unnamed types."""
        self.declaration = self
        """A named type without the merge settings of the field that has it."""
        self.fields: dict[str, Field] = {}
        """The fields of an object by JSON name, in the order of the Go source. Embedded structs are flattened."""
        self.own_fields: tuple[Field, ...] = ()
        """The fields without those of embedded structs: the fields of the protobuf message."""
        self.inlined: tuple[Field, ...] = ()
        """Embedded structs. They are flattened in JSON, but not in protobuf."""
        self.required: frozenset[str] = frozenset()
        self.items: Type | None = None
        """The type of a list's elements or of a map's values."""
        self.enum: tuple[str, ...] = ()
        self.format = ""
        self.gvks: tuple[tuple[str, str, str], ...] = ()
        self.list_type = ""
        """The ``x-kubernetes-list-type``: ``atomic``, ``set``, ``map``, or empty, which means atomic."""
        self.list_map_keys: tuple[str, ...] = ()
        self.map_type = ""
        """The ``x-kubernetes-map-type``: ``atomic`` or ``granular`` (merged key by key). Empty means granular."""
        self.merge_key = ""
        """For lists, the key of an element in strategic merge patches; empty for a list of scalars."""
        self.strategies: tuple[str, ...] = ()
        """The strategic merge patch strategies: any of ``merge``, ``replace``, ``retainKeys``."""
        self.preserve_unknown = False
        self.nullable = False
        self.embedded = False
        """A whole object with apiVersion, kind and metadata inside a custom resource."""
        self.structural = False
        """The type belongs to a custom resource: schema validation, not decoding, reports values of the wrong type."""
        self.conforms: ConformanceTest | None = None
        """The compiled test of `codec.type_check`, made at its first use."""
        self.layouts: dict[bool, Any] = {}
        self.wrapped = False
        """A list that is a message of its own in protobuf."""

    @property
    def go_name(self) -> str:
        """The Go type, as in decoding errors: ``int32``, ``[]v1.Container``, ``v1.PodSpec``."""
        if self.name:
            return ".".join(self.name.split(".")[-2:])
        if self.items is not None:
            return ("[]" if self.kind == "list" else "map[string]") + self.items.go_name
        return SCALARS.get(self.kind, "interface {}")

    @property
    def short_name(self) -> str:
        """The name without its package: ``PodSpec``."""
        return self.name.rpartition(".")[2]

    def copy(self) -> Type:
        other = Type(self.kind)
        for slot in self.__slots__:
            setattr(other, slot, getattr(self, slot))
        other.conforms, other.layouts = None, {}
        return other

    def __repr__(self) -> str:
        return f"Type({self.kind}, {self.go_name})"


class Field:
    """One field of an object. Its type is looked up at the first use, because types refer to each other."""

    __slots__ = ("_markers", "_schema", "_shape", "_type", "default", "flags", "name", "number")

    def __init__(
        self,
        name: str,
        shape: str = "",
        flags: int = 0,
        number: int = 0,
        markers: Mapping[str, Any] | None = None,
        *,
        schema: Schema | None = None,
        type: Type | None = None,
    ) -> None:
        self.name = name
        self.flags = flags
        self.number = number
        """The protobuf field number; 0 if the field does not exist in protobuf."""
        self.default: Any = markers.get("default") if markers else None
        """The declared default; None if there is none."""
        self._shape = shape
        self._markers = markers
        self._schema = schema
        self._type = type

    @property
    def type(self) -> Type:
        if self._type is None:
            assert self._schema is not None
            self._type = self._schema.parse_shape(self._shape, self._markers)
        return self._type

    @property
    def pointer(self) -> bool:
        """Whether zero values are kept: ``replicas: 0`` differs from a missing ``replicas``."""
        return bool(self.flags & POINTER)

    @property
    def omit_empty(self) -> bool:
        return bool(self.flags & OMIT_EMPTY)

    @property
    def required(self) -> bool:
        return bool(self.flags & REQUIRED)

    @property
    def list_type(self) -> str:
        return self.type.list_type

    @property
    def list_map_keys(self) -> tuple[str, ...]:
        return self.type.list_map_keys

    @property
    def map_type(self) -> str:
        return self.type.map_type

    @property
    def merge_key(self) -> str:
        return self.type.merge_key

    @property
    def strategies(self) -> tuple[str, ...]:
        return self.type.strategies

    def __repr__(self) -> str:
        return f"Field({self.name}, {self._shape or self.type})"


@dataclass(frozen=True, slots=True)
class Subresource:
    """A subresource, with its verbs and the kind of its body."""

    name: str
    verbs: tuple[str, ...]
    group: str
    version: str
    kind: str


@dataclass(frozen=True, slots=True)
class Resource:
    """A resource: the objects of one kind, served under one plural name. ``verbs`` are sorted, as in discovery."""

    group: str
    version: str
    kind: str
    plural: str
    singular: str
    namespaced: bool
    short_names: tuple[str, ...] = ()
    categories: tuple[str, ...] = ()
    verbs: tuple[str, ...] = ()
    subresources: Mapping[str, Subresource] = field(default_factory=dict)
    gates: frozenset[str] | None = field(default=None, compare=False, repr=False, kw_only=True)
    """The feature gates that are on at the server of this resource. None means the defaults of its version."""
    minor: int = field(default=DEFAULT_MINOR, compare=False, repr=False, kw_only=True)
    """The server of this resource serves Kubernetes 1.``minor``."""
    api_version: str = field(init=False, compare=False, repr=False)
    """``v1`` or ``apps/v1``."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "api_version", f"{self.group}/{self.version}" if self.group else self.version)

    @property
    def list_kind(self) -> str:
        return f"{self.kind}List"

    @property
    def root(self) -> str:
        """The URL path of the group and version: ``/api/v1`` or ``/apis/apps/v1``."""
        return f"/apis/{self.group}/{self.version}" if self.group else f"/api/{self.version}"


METRICS_RESOURCES: Final = (
    Resource("metrics.k8s.io", "v1beta1", "NodeMetrics", "nodes", "", False, verbs=("get", "list")),
    Resource("metrics.k8s.io", "v1beta1", "PodMetrics", "pods", "", True, verbs=("get", "list")),
)
"""Metrics resources. They are computed for each request and never stored, and have no type in the schema."""


PRERELEASE_APIS: Final = tuple({api[:3]: api for minor in RELEASES for api in load_apis(minor).prerelease}.values())
"""The versions that ``--runtime-config`` can turn on. Each has the fields and protobuf numbers of ``v1``, so it shares
the type of ``v1`` and is stored as ``v1``."""


class Schema:
    """The built-in API. ``resources`` are those of Kubernetes itself, ``served`` also has the metrics resources."""

    def __init__(self, document: Mapping[str, Any]) -> None:
        self.kubernetes: str = document["kubernetes"]
        self.minor = int(self.kubernetes.partition(".")[2])
        self._encoded_types: Mapping[str, bytes] = document["types"]
        self._kinds = {(group, version, kind): name for group, version, kind, name in document["kinds"]}
        self._kinds |= {
            (api.group, api.version, kind): self._kinds[api.group, "v1", kind]
            for api in load_apis(self.minor).prerelease
            for kind in (api.kind, f"{api.kind}List")
        }
        self._types: dict[str, Type] = {}
        self._scalars: dict[str, Type] = {}
        self._set_resources(tuple(_decode_resource(record, self.minor) for record in document["resources"]))

    def with_resources(self, resources: tuple[Resource, ...]) -> Schema:
        """A schema that has other resources and shares the types of this schema."""
        schema = copy.copy(self)
        schema._set_resources(resources)
        return schema

    def _set_resources(self, resources: tuple[Resource, ...]) -> None:
        self.resources = resources
        self.served: tuple[Resource, ...] = (*resources, *METRICS_RESOURCES)
        self._by_plural = {(resource.group, resource.version, resource.plural): resource for resource in self.served}
        self._by_kind = {(resource.group, resource.version, resource.kind): resource for resource in resources}

    def resource(self, group: str, version: str, plural: str) -> Resource | None:
        return self._by_plural.get((group, version, plural))

    def list_plurals(self, group: str) -> set[str]:
        """The built-in resources of a group. A custom resource of the same name would share their stored objects."""
        return {resource.plural for resource in self.resources if resource.group == group}

    def kind(self, group: str, version: str, kind: str) -> Resource | None:
        return self._by_kind.get((group, version, kind))

    def has_type(self, group: str, version: str, kind: str) -> bool:
        return (group, version, kind) in self._kinds

    def has_named_type(self, name: str) -> bool:
        return name in self._encoded_types

    def kinds(self) -> Mapping[tuple[str, str, str], str]:
        """Group, version and kind -> type name, for all kinds that `type` accepts."""
        return self._kinds

    def type(self, group: str, version: str, kind: str) -> Type:
        """The type of a kind, a list kind or a meta kind. Raises KeyError if there is none."""
        name = self._kinds.get((group, version, kind))
        if name is None:
            raise KeyError(f'no kind "{kind}" in "{group}/{version}" of Kubernetes {self.kubernetes}')
        return self._types.get(name) or self.get_named_type(name)

    def get_named_type(self, name: str) -> Type:
        """The type with this OpenAPI name. Raises KeyError if there is none."""
        resolved = self._types.get(name)
        if resolved is None:
            kind, content, enum, gvks, map_type = msgspec.msgpack.decode(self._encoded_types[name])
            if kind in ("alias", "wrapped"):
                resolved = self.parse_shape(content).copy()
                resolved.name, resolved.wrapped = name, kind == "wrapped"
            else:
                resolved = Type(kind, name)
                self._add_fields(resolved, content)
            resolved.declaration = resolved
            resolved.enum = tuple(enum)
            resolved.gvks = tuple((group, version, kind) for group, version, kind in gvks)
            resolved.map_type = map_type
            self._types[name] = resolved
        return resolved

    def parse_shape(self, shape: str, markers: Mapping[str, Any] | None = None) -> Type:
        """The type for a compact notation: ``[]`` is a list of, ``{}`` a map of, ``@`` the type with this name."""
        if shape.startswith(("[]", "{}")):
            parsed = Type("list" if shape[0] == "[" else "map")
            parsed.items = self.parse_shape(shape[2:])
        elif shape.startswith("@"):
            parsed = self.get_named_type(shape[1:])
        else:
            parsed = self._get_scalar_type(shape)
        return _apply_markers(parsed, markers) if markers else parsed

    def _get_scalar_type(self, kind: Any) -> Type:
        if kind not in self._scalars:
            self._scalars[kind] = Type(kind)
        return self._scalars[kind]

    def _add_fields(self, owner: Type, content: list[list[Any]]) -> None:
        inlined: list[Field] = []
        own: list[Field] = []
        for record in content:
            member = Field(*record, schema=self)
            if member.flags & INLINE:
                owner.fields.update(member.type.fields)
                if member.number:
                    inlined.append(member)
            else:
                owner.fields[member.name] = member
                own.append(member)
        owner.own_fields = tuple(own)
        owner.inlined = tuple(inlined)
        owner.required = frozenset(name for name, member in owner.fields.items() if member.required)


def _apply_markers(plain: Type, markers: Mapping[str, Any]) -> Type:
    marked = plain.copy()
    marked.list_type = markers.get("list", plain.list_type)
    marked.list_map_keys = tuple(markers.get("keys", plain.list_map_keys))
    marked.map_type = markers.get("map", plain.map_type)
    marked.merge_key = markers.get("merge", plain.merge_key)
    strategy = markers.get("strategy", "")
    marked.strategies = tuple(strategy.split(",")) if strategy else plain.strategies
    return marked


def _decode_resource(record: list[Any], minor: int) -> Resource:
    group, version, kind, plural, singular, namespaced, short_names, categories, verbs, subresources = record
    return Resource(
        group,
        version,
        kind,
        plural,
        singular,
        namespaced,
        short_names=tuple(short_names),
        categories=tuple(categories),
        verbs=tuple(verbs),
        minor=minor,
        subresources={
            name: Subresource(name, tuple(subresource_verbs), *gvk)
            for name, (subresource_verbs, *gvk) in sorted(subresources.items())
        },
    )


def load_schema(minor: int = DEFAULT_MINOR) -> Schema:
    """The built-in API of the release that serves Kubernetes 1.``minor``. It is read once and shared."""
    return _read_schema(find_release_minor(minor))


@cache
def _read_schema(minor: int) -> Schema:
    return Schema(msgspec.msgpack.decode(gzip.decompress(read_generated_file("schema.msgpack.gz", minor))))
