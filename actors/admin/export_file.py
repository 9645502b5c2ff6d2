"""The format of an export: one JSON object for each actor, with its description and, as ``stored``, its exact bytes."""

import codecs
import io
from collections.abc import Iterator
from typing import Any

import msgspec

from actors.admin.contents import Contents
from actors.admin.database import StoredActor
from actors.admin.description import describe
from actors.admin.editing import apply_description
from actors.admin.errors import CommandFailed
from actors.admin.json_form import DECODE_ERRORS
from actors.durable.layout import find_owner, replace_owner, split_name
from actors.durable.store import Stored

FORMAT = 1
"""Raise it when the description changes, because an import takes every difference for an edit."""


class _Entry(msgspec.Struct, omit_defaults=True, forbid_unknown_fields=True):
    key: str
    state: bytes | None = None
    events: list[bytes] = []


class Line(msgspec.Struct):
    """One actor of an export."""

    actor: StoredActor
    original: StoredActor | None = None
    """The actor as it was exported, if its state has been edited."""


def format_line(actor: StoredActor) -> dict[str, Any]:
    description = {} if actor.name.startswith("//") else describe(Contents(actor))
    entries = [_Entry(key, stored.state, stored.events) for key, stored in actor.entries.items()]
    return {"actor": actor.name, **description, "format": FORMAT, "stored": entries}


def read_lines(file: io.BufferedReader) -> Iterator[Line]:
    """Also accepts the indented objects that jq prints by default. Raises ``CommandFailed``."""
    is_wide = file.peek(2).startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE))  # from Windows PowerShell
    text = io.TextIOWrapper(file, "utf-16" if is_wide else "utf-8-sig")
    parts, first = list[str](), 1
    try:
        for number, line in enumerate(text, 1):
            if not parts and line.isspace():
                continue
            first = first if parts else number
            parts.append(line)
            if parts[0].rstrip() != "{" or line.rstrip() == "}":
                yield _parse_line("".join(parts))
                parts = []
        if parts:
            raise ValueError("the input ends inside this object")
    except UnicodeError as error:
        raise CommandFailed("the input is no text; expected the output of export") from error
    except DECODE_ERRORS as error:
        raise CommandFailed(f"line {first}: {error}") from error
    finally:
        text.detach()


def _parse_line(text: str) -> Line:
    data = msgspec.json.decode(text, type=dict[str, Any])
    if not data.keys() >= {"actor", "format", "stored"}:
        raise ValueError("expected a line of export, which has the keys actor, format and stored")
    if (found := data.pop("format")) != FORMAT:
        raise ValueError(f"expected the format {FORMAT}, found {found}; use the release that wrote the export")
    name, entries = msgspec.convert(data.pop("actor"), str), msgspec.convert(data.pop("stored"), list[_Entry])
    owners = {find_owner(entry.key) for entry in entries}
    if len(owners) != 1 or len({entry.key for entry in entries}) < len(entries):
        raise ValueError(f"{name}: the part stored has been changed; edit the other parts instead")
    original = StoredActor(owners.pop(), {entry.key: Stored(entry.state, entry.events) for entry in entries})
    try:
        actor = apply_description(original, data) if data else original
    except DECODE_ERRORS as error:
        raise ValueError(f"{name}: {error}") from error
    if name == original.name:
        return Line(actor, None if actor is original else original)
    if original.name.startswith("//") or not all(split_name(name)[1].split("/")):
        raise ValueError(f"cannot rename {original.name} to {name!r}: expected a path, or /SYSTEM/PATH")
    return Line(rename(actor, name))


def rename(actor: StoredActor, name: str) -> StoredActor:
    return StoredActor(name, {replace_owner(key, name): stored for key, stored in actor.entries.items()})
