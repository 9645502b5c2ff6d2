"""Lets the exact forms of models take part in the search for unknown data.

``UnknownData`` compares plain forms. These lack the excluded fields and private attributes of a model, and a model
inside another one is not even read from them. For the comparison, the exact form of each field and attribute therefore
becomes an entry of its model's plain form. No such entry is stored.
"""

import os
from collections.abc import Iterator
from typing import Any

from actors.encoding.exact import ModelData
from actors.encoding.form_parts import is_root_model, iter_field_names
from actors.encoding.relocation import iter_exact_parts
from actors.encoding.supplement import split_any
from actors.encoding.typed import Formats, update_checksums

PREFIX = f"exact-{os.urandom(16).hex()} "
"""Begins the key of an entry, and is random so that no key of the application does. The kind and the name follow."""
LISTED, EXCLUDED, PRIVATE, PART = "listed", "excluded", "private", "part"
"""The kinds. A *part* is a field inside an excluded or private value, and has no form of its own."""


class WouldLoseData(Exception):
    """A model has unknown data that cannot be stored with its new value."""

    def __init__(self, name: str) -> None:
        super().__init__(
            f"a model has the stored value {name}, which its class does not declare and cannot keep: "
            "declare it, or delete it in a migration"
        )


def add_entries(formats: Formats, body: bytes) -> bytes:
    """The plain form of ``body`` with the entries."""
    plain, supplement = split_any(body)
    if not supplement:
        return plain
    tree = formats.decode_untyped(plain)
    for data, model in _list_models(formats, tree, supplement, []):
        entries: dict[tuple[str, str], Any] = {(LISTED, name): None for name in model.extra}
        for name, field in model.fields.items():
            entries[LISTED if name in data else EXCLUDED, name] = (field, name in model.fields_set)
        entries |= {(PRIVATE, name): form for name, form in model.private.items()}
        unlisted = {name: field[-1] for name, field in model.fields.items() if name not in data} | model.private
        entries |= {(PART, f"{name}.{part}"): None for name in unlisted for part in iter_field_names(unlisted[name])}
        data.update({f"{PREFIX}{kind} {name}": formats.encode(entry) for (kind, name), entry in entries.items()})
    return formats.encode(tree)


def move_entries(formats: Formats, merged: bytes, supplement: bytes, *, with_listed: bool) -> tuple[bytes, bytes]:
    """``merged`` without its entries, and ``supplement`` with their forms. Raises ``WouldLoseData``."""
    supplement = update_checksums(formats, merged, supplement)
    if PREFIX.encode() not in merged:
        return merged, supplement
    tree, corrections = formats.decode_untyped(merged), list[Any]()
    for data, model in _list_models(formats, tree, supplement, corrections):
        own = {name: field[-1] for name, field in model.fields.items()} | model.extra | model.private
        for kind, name, body in _iter_entries(data):
            owner, _, part = name.partition(".")
            if kind == PART:
                if (parts := set(iter_field_names(own.get(owner)))) and part not in parts:  # It may have been cleared.
                    raise WouldLoseData(name)
            elif name not in own:
                entry = formats.decode_untyped(body)
                if kind == PRIVATE:
                    model.private[name] = entry
                elif kind == EXCLUDED or (with_listed and entry and name in data):
                    model.fields[name], is_set = entry
                    if is_set:
                        model.fields_set.append(name)
    plain = formats.encode(strip_entries(tree))
    return plain, update_checksums(formats, plain, formats.encode(corrections) if corrections else b"")


def is_unlisted_entry(key: Any) -> bool:
    """Whether ``key`` is that of an excluded field, a private attribute, or a part of one."""
    return _is_entry(key) and not key.startswith(PREFIX + LISTED)


def remove_added_parts(stored: Any, written: Any) -> None:
    """Remove the entries of the parts that a start has added to ``written``. Another start adds them again."""
    if isinstance(stored, dict) and isinstance(written, dict):
        for key in list(stored):
            if key in written:
                remove_added_parts(stored[key], written[key])
            elif _is_entry(key) and key.startswith(PREFIX + PART):
                del stored[key]
    elif isinstance(stored, list) and isinstance(written, list):
        for item, written_item in zip(stored, written, strict=False):
            remove_added_parts(item, written_item)


def name_paths(paths: list[str], *, only_unlisted: bool = False) -> list[str]:
    """``paths`` with the names of the entries in place of their keys. A listed field has its own path."""
    parts = [path.partition(PREFIX) for path in paths]
    return [
        head + entry.partition(" ")[2]
        for head, _, entry in parts
        if (not entry.startswith(LISTED) if entry else not only_unlisted)
    ]


def remove_entries(formats: Formats, merged: bytes) -> bytes:
    return formats.encode(strip_entries(formats.decode_untyped(merged))) if PREFIX.encode() in merged else merged


def _list_models(formats: Formats, tree: Any, supplement: bytes, valid: list[Any]) -> list[tuple[Any, ModelData]]:
    return [
        (data, ModelData(*exact))
        for data, exact in iter_exact_parts(formats, tree, supplement, valid)
        if exact[0] == "model" and isinstance(data, dict) and not is_root_model(exact, data)
    ]


def _is_entry(key: Any) -> bool:
    return isinstance(key, str) and key.startswith(PREFIX)


def _iter_entries(data: dict[Any, Any]) -> Iterator[tuple[str, str, bytes]]:
    for key in filter(_is_entry, data):
        kind, _, name = key.removeprefix(PREFIX).partition(" ")
        yield kind, name, data[key]


def strip_entries(data: Any, known: Any = ...) -> Any:
    """A decoded plain form without its entries, or without those that ``known`` has in the same place."""
    if known is ...:
        known = data
    if isinstance(data, dict) and isinstance(known, dict):
        kept = (key for key in data if not (_is_entry(key) and key in known))
        return {key: strip_entries(data[key], known.get(key)) for key in kept}
    if isinstance(data, list) and isinstance(known, list):
        return [*map(strip_entries, data, known, strict=False), *data[len(known) :]]
    return data


def strip_listed_entries(data: Any) -> Any:
    """A decoded plain form with only the entries of unlisted values."""
    if isinstance(data, dict):
        return {key: strip_listed_entries(data[key]) for key in data if is_unlisted_entry(key) or not _is_entry(key)}
    return list(map(strip_listed_entries, data)) if isinstance(data, list) else data
