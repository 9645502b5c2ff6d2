"""The ``fieldPath`` of a validation rule: where its error is reported. Pure."""

import re

from orchestrator.apimachinery.encoded import Object

_STEP = re.compile(r"\.([^.\[\]']+)|\['((?:[^'\\]|\\.)*)'\]")
_ESCAPE = re.compile(r"\\(.)")
_CONTROLS = {"a": "\a", "b": "\b", "f": "\f", "n": "\n", "r": "\r", "t": "\t", "v": "\v"}


def normalize_field_path(text: str, schema: Object) -> str:
    """The path as errors show it: ``spec.containers[name]``. Raises ValueError if the schema has no such field."""
    normalized_path, offset = "", 0
    while offset < len(text):
        step = _STEP.match(text, offset)
        if step is None:
            raise ValueError(f"expected [ or . but got: {text[offset:]}")
        offset = step.end()
        name = step[1] if step[1] is not None else _ESCAPE.sub(lambda match: _CONTROLS.get(match[1], match[1]), step[2])
        properties, rest = schema.get("properties"), schema.get("additionalProperties")
        if properties is not None:
            if name not in properties:
                raise ValueError("does not refer to a valid field")
            schema = properties[name]
            normalized_path += f".{name}" if normalized_path else name
        elif isinstance(rest, dict):
            schema = rest
            normalized_path += f"[{name}]"
        else:
            raise ValueError("does not refer to a valid field")
    return normalized_path
