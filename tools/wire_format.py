"""Lists the wire names of messages, and the encoded form of their fields and replies, one entry a line.

Stores hold these forms, and the members of a cluster exchange them during an upgrade. ``python -m tools.wire_format``
adds new entries to ``tests/policy/wire_format.txt``, and removes none.
"""

import importlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import msgspec.inspect as schema

from actors.message import Message, reply_type, type_name

PACKAGES = ("actors", "orchestrator")
ROOT = Path(__file__).parents[1]
LIST_FILE = ROOT / "tests/policy/wire_format.txt"
REQUIRED = " required"


def read_entries() -> set[str]:
    return set(LIST_FILE.read_text().splitlines()[1:])


def find_incompatibilities(released: set[str], current: set[str]) -> list[str]:
    """List the released entries that are missing, and the newly required fields of released structures."""
    available = {entry.removesuffix(REQUIRED) for entry in current}
    missing = [entry for entry in released if entry.removesuffix(REQUIRED) not in available]
    owners = {entry.split()[1] for entry in released if entry.startswith(("message ", "struct "))}
    required = [entry for entry in current - released if entry.endswith(REQUIRED) and entry.split()[1] in owners]
    return sorted([*(f"missing: {entry}" for entry in missing), *(f"now required: {entry}" for entry in required)])


def add_new_entries() -> None:
    """A field that has become optional is listed as optional only."""
    header, current = LIST_FILE.read_text().partition("\n")[0], set(describe_messages())
    entries = (read_entries() | current) - {entry + REQUIRED for entry in current}
    LIST_FILE.write_text("\n".join([header, *sorted(entries)]) + "\n")


def import_message_classes() -> list[type[Message]]:
    """Import every module of the project and return the message classes that they define."""
    for package in PACKAGES:
        for path in (ROOT / package).rglob("*.py"):
            if path.stem != "__main__" and {"node_modules", ".wheel"}.isdisjoint(path.parts):
                importlib.import_module(
                    ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")
                )
    return [cls for cls in _list_subclasses(Message) if cls.__module__.partition(".")[0] in PACKAGES]


def describe_messages() -> Iterator[str]:
    """Describe each message by its wire name. Nested structs are named by the fields that lead to them."""
    for cls in import_message_classes():
        wire_name = type_name(cls)
        yield f"message {wire_name}"
        yield from _describe_fields(wire_name, schema.type_info(cls), ())
        yield from _describe_type(f"{wire_name}:reply", schema.type_info(reply_type(cls)), ())


def _list_subclasses(cls: type[Message]) -> list[type[Message]]:
    return [descendant for child in cls.__subclasses__() for descendant in (child, *_list_subclasses(child))]


def _describe_fields(path: str, struct: Any, ancestors: tuple[type, ...]) -> Iterator[str]:
    is_array = isinstance(struct, schema.NamedTupleType) or getattr(struct, "array_like", False)
    for position, field in enumerate(struct.fields):
        key = position if is_array else field.encode_name
        yield f"field {path} {key}{' required' if field.required else ''}"
        yield from _describe_type(f"{path}/{key}", field.type, (*ancestors, struct.cls))


def _describe_type(path: str, node: Any, ancestors: tuple[type, ...]) -> Iterator[str]:
    if isinstance(node, schema.StructType | schema.DataclassType | schema.NamedTupleType):
        if node.cls not in ancestors:
            tag = getattr(node, "tag", None)
            tagged_path = path if tag is None else f"{path}#{tag}"
            yield f"struct {tagged_path}"
            yield from _describe_fields(tagged_path, node, ancestors)
    elif isinstance(node, schema.EnumType):
        yield from (f"value {path} {member.value!r}" for member in node.cls)
    elif isinstance(node, schema.TupleType):
        for position, item_type in enumerate(node.item_types):
            yield from _describe_type(f"{path}/{position}", item_type, ancestors)
    else:  # A union or a collection.
        for attribute in msgspec.structs.astuple(node):
            for child in attribute if isinstance(attribute, tuple) else (attribute,):
                if isinstance(child, schema.Type):
                    yield from _describe_type(path, child, ancestors)


if __name__ == "__main__":
    add_new_entries()
