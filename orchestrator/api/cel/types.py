"""The types of expressions."""

from functools import lru_cache

import msgspec


class Type(msgspec.Struct, frozen=True):
    """A CEL type.

    ``kind`` is the category: a scalar's own name, ``list``, ``map``, ``object``, ``opaque``, ``type`` or ``param``. An
    ``object`` has fields, which the environment knows by its name. A ``param`` stands for any type.
    """

    kind: str
    name: str
    parameters: tuple[Type, ...] = ()

    def __str__(self) -> str:
        """The type as messages of the type checker show it."""
        return _format_type(self, _SHORT)

    @property
    def full_name(self) -> str:
        """The type as Kubernetes shows the type of a result."""
        return _format_type(self, {})


_SHORT = {"google.protobuf.Timestamp": "timestamp", "google.protobuf.Duration": "duration", "null_type": "null"}


def _format_type(type: Type, names: dict[str, str]) -> str:
    name = names.get(type.name, type.name)
    return (
        f"{name}({', '.join(_format_type(parameter, names) for parameter in type.parameters)})"
        if type.parameters
        else name
    )


DYN = Type("dyn", "dyn")
ERROR = Type("error", "!error!")
"""The type of an expression whose error is reported already."""
NULL = Type("null", "null_type")
BOOL = Type("bool", "bool")
INT = Type("int", "int")
UINT = Type("uint", "uint")
DOUBLE = Type("double", "double")
STRING = Type("string", "string")
BYTES = Type("bytes", "bytes")
TIMESTAMP = Type("timestamp", "google.protobuf.Timestamp")
DURATION = Type("duration", "google.protobuf.Duration")
TYPE = Type("type", "type")
IP = Type("opaque", "net.IP")
CIDR = Type("opaque", "net.CIDR")
URL = Type("object", "kubernetes.URL")
QUANTITY = Type("object", "kubernetes.Quantity")
SEMVER = Type("object", "kubernetes.Semver")
FORMAT = Type("object", "kubernetes.NamedFormat")
AUTHORIZER = Type("object", "kubernetes.authorization.Authorizer")
PATH_CHECK = Type("object", "kubernetes.authorization.PathCheck")
GROUP_CHECK = Type("object", "kubernetes.authorization.GroupCheck")
RESOURCE_CHECK = Type("object", "kubernetes.authorization.ResourceCheck")
DECISION = Type("object", "kubernetes.authorization.Decision")
VARIABLES = Type("object", "kubernetes.variables")
"""The type of ``variables`` in admission policies."""

SCALARS = frozenset({"bool", "int", "uint", "double", "timestamp", "duration"})
"""Kinds whose values have the size 1."""

NAMED = {
    "dyn": DYN,
    "null": NULL,
    "bool": BOOL,
    "int": INT,
    "uint": UINT,
    "double": DOUBLE,
    "string": STRING,
    "bytes": BYTES,
    "timestamp": TIMESTAMP,
    "duration": DURATION,
    "type": TYPE,
    "ip": IP,
    "cidr": CIDR,
    "url": URL,
    "quantity": QUANTITY,
    "semver": SEMVER,
    "format": FORMAT,
    "authorizer": AUTHORIZER,
    "path": PATH_CHECK,
    "group": GROUP_CHECK,
    "resource": RESOURCE_CHECK,
    "decision": DECISION,
}
"""The types by their names in the signatures of functions."""


def list_of(item: Type) -> Type:
    return Type("list", "list", (item,))


def map_of(key: Type, value: Type) -> Type:
    return Type("map", "map", (key, value))


def optional_of(value: Type) -> Type:
    return Type("opaque", "optional_type", (value,))


def type_of(value: Type) -> Type:
    return Type("type", "type", (value,))


def object_type(name: str) -> Type:
    return Type("object", name)


def is_optional(type: Type) -> bool:
    return type.name == "optional_type"


def unwrap_optional_type(type: Type) -> Type:
    """The type of the value in an optional. Any other type is returned unchanged."""
    return type.parameters[0] if type.name == "optional_type" else type


TYPE_NAMES = {
    **{name: type_of(NAMED[name]) for name in ("bool", "int", "uint", "double", "string", "bytes")},
    "list": type_of(list_of(DYN)),
    "map": type_of(map_of(DYN, DYN)),
    "null_type": type_of(NULL),
    "type": type_of(TYPE),
    "optional_type": type_of(optional_of(DYN)),
    "google.protobuf.Timestamp": type_of(TIMESTAMP),
    "google.protobuf.Duration": type_of(DURATION),
    "net.IP": type_of(IP),
    "net.CIDR": type_of(CIDR),
    **{named_type.name: type_of(named_type) for named_type in (URL, QUANTITY, SEMVER, FORMAT)},
}
"""Names in expressions that stand for types."""


@lru_cache(256)
def parse_type(text: str) -> Type:
    """The type in a signature: ``int``, ``list(A)``, ``map(K,V)``. Names of one capital letter are parameters."""
    name, opening, rest = text.partition("(")
    if not opening:
        return NAMED[name] if name in NAMED else Type("param", name)
    inner = [parse_type(part) for part in _split_type_parameters(rest[:-1])]
    return (
        map_of(*inner) if name == "map" else {"list": list_of, "optional": optional_of, "type": type_of}[name](inner[0])
    )


def _split_type_parameters(text: str) -> list[str]:
    parts, depth = [""], 0
    for character in text:
        depth += (character == "(") - (character == ")")
        if character == "," and not depth:
            parts.append("")
        else:
            parts[-1] += character
    return parts
