"""Finds the line of a field in the text of a file, for error messages."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Any, NamedTuple

import yaml

from orchestrator.api.files.syntax import LOADER, NOT_PRINTABLE

FieldPath = tuple[str | int, ...]
"""The keys and list indexes that lead to a value."""
_NEXT_JSON_VALUE = re.compile(r"(?<=\})(\s*\n)(?=\{)")


class Position(NamedTuple):
    line: int
    spelling: str = ""
    """A scalar as the file spells it, such as ``yes`` for the value true."""


def locate_field(text: str, path: FieldPath) -> Position:
    """The position of ``path``, which begins with the index of a document, or of the closest parent that exists."""
    return locate_fields(text, [path])[0]


def locate_fields(text: str, paths: list[FieldPath]) -> list[Position]:
    """Like ``locate_field`` for each path, but the text is parsed only once."""
    root = yaml.SequenceNode("", list(_iter_document_nodes(text)))
    return [_follow_path(root, path) for path in paths]


def _follow_path(node: Any, path: FieldPath) -> Position:
    position = Position(1)
    for step in path:
        entry = _find_entry(node, step)
        if entry is None:
            return Position(position.line)
        key, node = entry
        position = Position(key.start_mark.line + 1, node.value if isinstance(node.value, str) else "")
    return position


def find_second_object(text: str) -> int:
    """The line of the first repeated key in a document that has two kinds, which means a missing ``---``; else 0."""
    for document in _iter_document_nodes(text):
        keys = [key for key, _ in document.value] if isinstance(document, yaml.MappingNode) else []
        names = [key.value for key in keys]
        if names.count("kind") > 1:
            return next(int(key.start_mark.line) + 1 for index, key in enumerate(keys) if key.value in names[:index])
    return 0


def _iter_document_nodes(text: str) -> Iterator[Any]:
    """The syntax tree of each document. JSON is first changed into YAML with the same lines."""
    if text.lstrip().startswith("{"):
        text = _NEXT_JSON_VALUE.sub(r"\1--- ", NOT_PRINTABLE.sub("?", text).replace("\\ud", "ud").replace("\t", " "))
    with suppress(yaml.YAMLError):
        yield from yaml.compose_all(text, Loader=LOADER)


def _find_entry(node: Any, step: str | int) -> tuple[Any, Any] | None:
    """The node that marks the position of an entry, and the node of its value."""
    if isinstance(node, yaml.SequenceNode) and isinstance(step, int) and step < len(node.value):
        return node.value[step], node.value[step]
    if isinstance(node, yaml.MappingNode):
        return next(((key, value) for key, value in reversed(node.value) if key.value == step), None)
    return None
