"""Writes YAML that Kubernetes reads back as the same values."""

from itertools import repeat
from typing import Any

import yaml

from orchestrator.api.codec.yamltext import is_read_as_string

MAX_KEY_LENGTH = 100
MAX_PLAIN_LENGTH = 50_000
"""With its escapes, a shorter string fits into one line of the library."""

Line = tuple[str, str | None, str | None]
"""A template, and the strings that stand in it as its key and its value."""


class KubernetesDumper(yaml.CSafeDumper):
    """Also quotes the strings that only Kubernetes reads as numbers or booleans, such as ``1e3``, ``08`` and ``y``."""

    def resolve(self, kind: Any, value: Any, implicit: Any) -> Any:
        # The emitter quotes a string whose plain form would resolve to another tag.
        tag = super().resolve(kind, value, implicit)
        if kind is yaml.ScalarNode and implicit[0] and tag == self.DEFAULT_SCALAR_TAG and not is_read_as_string(value):
            return "tag:yaml.org,2002:float"
        return tag


class _KubectlDumper(KubernetesDumper):
    def ignore_aliases(self, _: Any) -> bool:
        return True


def _represent_string(dumper: Any, value: str) -> Any:
    # YAML escapes all control characters by itself, but the line breaks of Unicode only in double quotes.
    block = "\n" in value and not any(line.endswith((" ", "\t")) for line in value.split("\n"))
    style = '"' if any(character in value for character in "\x85\u2028\u2029") else "|" if block else None
    return dumper.represent_scalar("tag:yaml.org,2002:str", value, style=style)


_KubectlDumper.add_representer(str, _represent_string)


def format_yaml(document: Any) -> str:
    """YAML in kubectl's style: keys in alphabetical order, multi-line strings as block scalars.

    PyYAML spends most of its time on the nodes of a large document. So this function lays out the blocks, and leaves
    each distinct scalar to the library, which decides about quotes and escapes.
    """
    if not document or type(document) not in (dict, list):
        return _dump(document)
    lines: list[Line] = []
    _add_block(lines, document, "")
    strings = list({part for _, *parts in lines for part in parts if part is not None})
    texts: dict[str | None, str] = {None: ""}
    if strings:
        texts.update(zip(strings, _dump(strings)[2:-1].split("\n- "), strict=True))
    return "".join([template % (texts[key], texts[value]) for template, key, value in lines])


def _add_block(lines: list[Line], block: Any, first: str) -> None:
    """Add a map or a list that is not empty. ``first`` begins its first line, and has the dashes of outer lists."""
    indent, is_map = " " * len(first), type(block) is dict
    if is_map and not all(map(_is_simple_key, block)):
        lines.append(_dump_nested(block, first))
        return
    for key, value in sorted(block.items()) if is_map else zip(repeat(None), block):
        head, cls = first + ("%s: " if is_map else "%s- "), type(value)
        if cls is str and len(value) < MAX_PLAIN_LENGTH and value.isprintable():
            lines.append((head + "%s\n", key, value))
        elif cls in (int, bool) or value is None or (cls in (dict, list) and not value):
            lines.append((f"{head}{'null' if value is None else str(value).lower()}%s\n", key, None))
        elif cls not in (dict, list):
            lines.append(_dump_nested({key: value} if is_map else [value], first))
        elif is_map:
            lines.append((first + "%s:%s\n", key, None))
            _add_block(lines, value, indent + "  " if cls is dict else indent)
        else:
            _add_block(lines, value, first + "- ")
        first = indent


def _is_simple_key(key: Any) -> bool:
    """Whether the library writes the key as it would write a value."""
    return type(key) is str and 0 < len(key) <= MAX_KEY_LENGTH and key.isascii() and key.isprintable()


def _dump_nested(block: Any, first: str) -> Line:
    """Let the library write a whole block. Lists around it give its further lines the indentation of ``first``."""
    for _ in range(len(first) // 2):
        block = [block]
    text = first + _dump(block)[len(first) :]
    return (text[:-4] if text.endswith("\n...\n") else text).replace("%", "%%") + "%s%s", None, None


def _dump(document: Any) -> str:
    dumped: str = yaml.dump(
        document, Dumper=_KubectlDumper, sort_keys=True, default_flow_style=False, allow_unicode=True, width=10**6
    )
    return dumped
