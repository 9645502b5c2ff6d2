"""Go's names for JSON types, for error messages that match those of its JSON decoder. Pure."""

from typing import Any

TYPE_META = (
    r'Go value of type struct { APIVersion string "json:\"apiVersion,omitempty\""; '
    r'Kind string "json:\"kind,omitempty\"" }'
)
"""The Go type into which kube-apiserver decodes every body first."""
_TYPE_NAMES = {list: "array", str: "string", bool: "bool", type(None): "null"}


def go_type_name(value: Any) -> str:
    """Go's name for the type of a JSON value that is not an object."""
    return _TYPE_NAMES.get(type(value), "number")
