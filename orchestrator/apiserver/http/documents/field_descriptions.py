"""Adds the descriptions of built-in types and fields to OpenAPI schemas, for ``kubectl explain``.

The texts are the docstrings of the distribution ``lightkube-models``. A module is read when a document first needs it.
It is read as text, because importing it would need ``lightkube`` itself and build hundreds of classes.
"""

import re
from functools import cache
from importlib.util import find_spec
from pathlib import Path

from orchestrator.api.openapi.components import Dialect, add_description
from orchestrator.api.schema import load_schema
from orchestrator.apimachinery.encoded import Object
from orchestrator.version import RELEASES

API_REFERENCE = "https://kubernetes.io/docs/reference/kubernetes-api/"
WRAP_COLUMNS = 78
"""The width at which ``lightkube-models`` wraps its texts."""

_CLASS = re.compile(r'^class (\w+)\(.*\n +r?"""([^"]*(?:"(?!"")[^"]*)*)"""', re.MULTILINE)
_FIELD = re.compile(r"\n +\* \*\*(\w+)\*\* ``.*?`` - ?(?:\*\(optional\)\* ?)?")


def describe_built_in_types(schemas: dict[str, Object], dialect: Dialect) -> None:
    """Add descriptions to the schemas of a document. A type or field without a text gets a link to the reference."""
    for name in [name for name in schemas if any(load_schema(minor).has_named_type(name) for minor in RELEASES)]:
        *_, group, version, type_name = name.split(".")
        texts = _load_descriptions(f"{group}_{version}").get(type_name, {})
        link = f"See {type_name} in the API reference: {API_REFERENCE}"
        schema = schemas[name] = {"description": texts.get("") or link, **schemas[name]}
        if "properties" in schema:
            schema["properties"] = {
                field: add_description(definition, texts.get(_format_attribute_name(field)) or link, dialect)
                for field, definition in schema["properties"].items()
            }


def _format_attribute_name(field: str) -> str:
    """The field's name in ``lightkube-models``, without the underscore that follows a keyword of Python."""
    return field.replace("-", "_").replace("$", "d_")


@cache
def _load_descriptions(module: str) -> dict[str, dict[str, str]]:
    """The texts of a module such as ``core_v1``, by type and field. The key "" has the text of the type itself."""
    package = find_spec("lightkube")
    for directory in (package.submodule_search_locations if package else None) or ():
        path = Path(directory, "models", f"{module}.py")
        if path.is_file():
            return {name: _parse_docstring(text) for name, text in _CLASS.findall(path.read_text(encoding="utf-8"))}
    return {}


def _parse_docstring(docstring: str) -> dict[str, str]:
    summary, *fields = _FIELD.split(docstring)
    texts = {"": _unwrap_lines(summary.partition("**parameters**")[0], indent=6)}
    for name, text in zip(fields[::2], fields[1::2], strict=True):
        texts[name.removesuffix("_")] = _unwrap_lines(text, indent=8)
    return texts


def _unwrap_lines(text: str, indent: int) -> str:
    """Join the lines that were wrapped. A line break stays if the next word would have fitted before it."""
    pieces, previous = [], ""
    for line in text.strip().replace("\n" + " " * indent, "\n").split("\n"):
        word = line.partition(" ")[0]
        was_wrapped = previous and word and len(previous) + 1 + len(word) > WRAP_COLUMNS
        pieces += [" " if was_wrapped else "\n", line]
        previous = line
    return "".join(pieces[1:])
