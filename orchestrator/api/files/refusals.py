"""Translates an API server's refusal of a manifest into the line, the cause and the remedy.

Every Kubernetes API server reports wrong types and unknown fields in the words of Go's libraries, and has three
notations for the path of a field. This module looks each path up in the manifest, and describes the value it finds.
"""

import json
import re
from collections.abc import Iterator
from typing import Any

from orchestrator.api.files.manifests import Manifest
from orchestrator.api.files.positions import FieldPath
from orchestrator.api.files.syntax import describe_value
from orchestrator.apimachinery.status_error import StatusError

MAX_PROBLEMS = 5
"""The most problems of one object that a message lists."""
_APPLY_MISMATCH = re.compile(
    r"(?:\): |\n  )(?P<path>\.[^\n]*?): (?:field not declared|"
    r"(?:expected|element \d+: [\w ]+ may not have) (?P<type>string|numeric|boolean|map|list|any scalar|non-map))"
)
_DECODING_MISMATCH = re.compile(
    r"cannot unmarshal (?P<found>\w+)[^:]*? into Go struct field \w*(?P<path>\.\S+) of type (?P<type>\S+)"
)
_UNKNOWN_FIELD = re.compile(r'unknown field "(?P<path>[^"]+)"')
_JSON_SCALARS = ("string", "number", "bool")
_TYPES: dict[str, tuple[str, tuple[type, ...]]] = {
    r"string|\[\]uint8": ("text", (str,)),
    r"numeric|u?int\d*|float\d+": ("a number", (int, float)),
    r"bool|boolean": ("true or false", (bool,)),
    r"list|\[\].*": ("a list", (list,)),
    r"any scalar": ("a single value", (str, int, float, bool)),
    r"map.*|non-map": ("a mapping", (dict,)),
}
"""The names of types in Go's messages, each with its name for users and its Python types."""
_UNQUOTED_FORMS = {"a number": r"-?\d+", "true or false": "true|false"}
_BASE64 = r"(?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?"
_FORMATS = {
    "quantities must match|unable to parse quantity's suffix": (
        r"spec\.(.*\.)?((limits|requests|hard|capacity|overhead|min|max|default|defaultRequest)\.[^\[]+"
        r"|sizeLimit|divisor|averageValue)",
        r"\s*[+-]?(\d+\.?\d*|\.\d+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?\d+)?\s*",
        "a quantity such as 512Mi, 2Gi, 250m or 1.5",
    ),
    "Secret.*illegal base64": (r"data\..+", _BASE64, "encoded in base64; put plain text under stringData instead"),
    "illegal base64": (r"binaryData\..+|.*\.caBundle|spec\.request", _BASE64, "encoded in base64"),
}
"""Patterns of errors, each with the fields that can cause the error, their valid form and its description."""
_SELECTOR_KEY = re.compile(r'(\w*)=("(?:[^"\\]|\\.)*"|[^,\]]*)')


def explain_refusal(manifest: Manifest, error: Exception) -> str:
    """One line about a manifest that could not be applied, which begins with the file and the line."""
    problems = list(dict.fromkeys(_iter_problems(manifest, error))) if isinstance(error, StatusError) else []
    if not problems:
        problems = [f"line {manifest.locate_field(_find_blamed_field(manifest, error)).line}: {error}"]
    more = f"; and {len(problems) - MAX_PROBLEMS} more" if len(problems) > MAX_PROBLEMS else ""
    return " ".join(f"{manifest.source}: {'; '.join(problems[:MAX_PROBLEMS])}{more}".split())


def _iter_problems(manifest: Manifest, error: StatusError) -> Iterator[str]:
    for pattern in (_APPLY_MISMATCH, _DECODING_MISMATCH, _UNKNOWN_FIELD):
        for match in pattern.finditer(error.message):
            go_type = match.groupdict().get("type")
            for path, value in _resolve_path(manifest.object, f".{match['path'].removeprefix('.')}", ()):
                if go_type is None:
                    yield f"line {manifest.locate_field(path).line}: {_describe_unknown_field(manifest, path)}"
                    continue
                # For a wrong entry of a list or map, these messages give the path of the list or map.
                blames_entry = go_type == "non-map" or match.groupdict().get("found") in _JSON_SCALARS
                for entry_path, entry in (blames_entry and _list_entries(path, value)) or [(path, value)]:
                    if problem := _describe_wrong_type(manifest, entry_path, entry, go_type):
                        yield problem
    yield from _iter_malformed_values(manifest, error)


def _iter_malformed_values(manifest: Manifest, error: StatusError) -> Iterator[str]:
    """The values that Go's decoders refuse without naming the field."""
    for message, (fields, valid_form, requirement) in _FORMATS.items():
        if not re.search(message, error.message):
            continue
        for path, text in _iter_strings(manifest.object, ()):
            field = _format_path(path)
            if re.fullmatch(fields, field) and not re.fullmatch(valid_form, re.sub(r"[\r\n]", "", text)):
                yield f"line {manifest.locate_field(path).line}: {field} must be {requirement}"


def _iter_strings(value: Any, path: FieldPath) -> Iterator[tuple[FieldPath, str]]:
    if isinstance(value, str):
        yield path, value
    for entry_path, entry in _list_entries(path, value):
        yield from _iter_strings(entry, entry_path)


def _list_entries(path: FieldPath, value: Any) -> list[tuple[FieldPath, Any]]:
    if isinstance(value, dict):
        return [((*path, key), item) for key, item in value.items()]
    return [((*path, index), item) for index, item in enumerate(value)] if isinstance(value, list) else []


def _describe_unknown_field(manifest: Manifest, path: FieldPath) -> str:
    owner = _format_path(path[:-1]) or f"a {manifest.object['kind']}"
    return f"{owner} has no field {path[-1]!r} (check its spelling and indentation)"


def _describe_wrong_type(manifest: Manifest, path: FieldPath, value: Any, go_type: str) -> str:
    """What is wrong with a value and how to correct it; "" if the value has the type."""
    expectation, python_types = next((entry for name, entry in _TYPES.items() if re.fullmatch(name, go_type)), ("", ()))
    if not expectation or value is None or type(value) in python_types:
        return ""
    line, spelling = manifest.locate_field(path)
    is_secret = manifest.object["kind"] == "Secret" and path[0] != "metadata"  # Messages end up in logs and Events.
    if expectation == "text" and not isinstance(value, dict | list):
        remedy = f"put {'the value' if is_secret else spelling or json.dumps(value)} in quotes"
    elif isinstance(value, str) and re.fullmatch(_UNQUOTED_FORMS.get(expectation, "(?!)"), value):
        remedy = f"remove the quotes around {value}"
    elif expectation == "a list" and isinstance(value, dict):
        remedy = "begin each item with '- '"
    elif is_secret and not isinstance(value, dict | list):
        remedy = "it is another kind of value"
    else:
        remedy = f"it is {describe_value(value)}"
    return f"line {line}: {_format_path(path)} must be {expectation}; {remedy}"


def _find_blamed_field(manifest: Manifest, error: Exception) -> FieldPath:
    """The field of the first cause of an error, or its closest parent in the manifest."""
    causes = (error.status.get("details") or {}).get("causes") if isinstance(error, StatusError) else None
    notation = f".{str(causes[0].get('field', '')).removeprefix('.')}" if causes else ""
    while notation:
        for path, _ in _resolve_path(manifest.object, notation, ()):
            return path
        notation = notation[: max(notation.rfind("."), notation.rfind("["))]
    return ()


def _resolve_path(value: Any, notation: str, path: FieldPath) -> Iterator[tuple[FieldPath, Any]]:
    """The values that a path such as ``.env[0].value``, ``.env[name="A"].value`` or ``.env.value`` can mean."""
    if not notation:
        yield path, value
        return
    for step, rest in _list_next_steps(value, notation):
        yield from _resolve_path(value[step], rest, (*path, step))


def _list_next_steps(value: Any, notation: str) -> list[tuple[str | int, str]]:
    """The keys or indexes that the start of ``notation`` selects, each with the rest of the notation."""
    if isinstance(value, dict):
        prefixes = [(key, prefix) for key in value for prefix in (f".{key}", f"[{key}]") if notation.startswith(prefix)]
        return [(key, notation[len(prefix) :]) for key, prefix in prefixes]
    if not isinstance(value, list):
        return []
    if not notation.startswith("["):
        return [(index, notation) for index in range(len(value))]
    selector, _, rest = notation[1:].partition("]")
    return [(index, rest) for index, item in enumerate(value) if _is_selected(selector, index, item)]


def _is_selected(selector: str, index: int, item: Any) -> bool:
    if selector.isdecimal():
        return index == int(selector)
    keys = _SELECTOR_KEY.findall(selector)
    if not isinstance(item, dict):
        return any(json.dumps(item) == text for _, text in keys)
    return all(json.dumps(item[key], ensure_ascii=False) == text for key, text in keys if key in item)


def _format_path(path: FieldPath) -> str:
    return "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path).removeprefix(".")
