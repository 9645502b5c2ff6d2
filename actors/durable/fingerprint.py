"""The fingerprint by which an actor recognizes the repeat of a message, also after its classes have changed.

The next version of a program may have other defaults, more fields, and other names for its classes. A fingerprint
therefore has a hash of the values, and records which fields the hash covers. A repeat is hashed by that record, and not
by today's classes alone. Fingerprints are stored, so the result for a message must never change.
"""

import hashlib
from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import lru_cache
from itertools import chain, islice, permutations, product
from typing import Any
from zlib import crc32

import msgspec

from actors.durable.canonical import CanonicalEncoder, Encode
from actors.encoding.annotations import find_class, list_union_members
from actors.encoding.custom_types import is_pydantic_model, is_record
from actors.encoding.declared import iter_hints
from actors.message import type_name

HASH_BYTES = 8
MAX_RENAMINGS = 24
"""How many ways to pair old and new names of classes are tried. The first is right unless fields have moved as well."""
UNDECLARED, SHARED = -1, -2
"""The positions of a class that no annotation names, such as a subclass, and of one that shares its place."""


class Layout(msgspec.Struct, array_like=True, omit_defaults=True):
    """What the hash of a message covers. Most messages of one type have the same layout."""

    marks: list[int]
    """The name mark of each field that the hash covers, and the value mark of each default that it leaves out."""
    positions: dict[int, int] = {}
    """The labels of the classes in the order of their declaration, each with the class's position in its union."""


_decode_layout = msgspec.msgpack.Decoder(Layout).decode


def compute_fingerprint(message: Any, encode: Encode) -> tuple[bytes, bytes]:
    """The hash and the encoded layout."""
    values_hash, encoder = _hash_as_first(message, encode)
    positions = {_compute_label(cls): position for cls, position in encoder.list_positions()}
    return values_hash, msgspec.msgpack.encode(Layout(sorted(encoder.marks), positions))


def matches_fingerprint(message: Any, encode: Encode, values_hash: bytes, layout: bytes) -> bool:
    """Whether ``message`` repeats the message that had this fingerprint."""
    first = _decode_layout(layout)
    renamings = islice(_iter_renamings(message, encode, first), MAX_RENAMINGS)
    encoders = (RepeatEncoder(encode, type(message), first, renamed) for renamed in renamings)
    return any(_hash(message, encoder) == values_hash for encoder in encoders)


class FirstEncoder(CanonicalEncoder):
    """Leaves out the fields that have their defaults. Labels a class only if it has alternatives or is ``shared``."""

    def __init__(self, encode: Encode, message_type: type, shared: Collection[type] = ()) -> None:
        super().__init__(encode)
        self._declared = _find_declared_classes(message_type)
        self._shared = shared
        self._positions: dict[type, int] = {}
        self.marks: set[int] = set()
        self.unlabelled: defaultdict[str, set[type]] = defaultdict(set)
        """By place."""

    def find_label(self, cls: type, place: str) -> int:
        cls = _remove_parameters(cls)
        position = SHARED if cls in self._shared else self._declared.get(cls, UNDECLARED)
        if position is None:
            self.unlabelled[place].add(cls)
            return 0
        self._positions[cls] = position
        return _compute_label(cls)

    def includes(self, name_mark: int, value_mark: int, *, is_default: bool, is_generated: bool) -> bool:
        self.marks.add(value_mark if is_default else name_mark)
        return not is_default

    def list_positions(self) -> list[tuple[type, int]]:
        """The labelled classes, in the order of their declaration."""
        return [(cls, self._positions[cls]) for cls in {**self._declared, **self._positions} if cls in self._positions]


class RepeatEncoder(CanonicalEncoder):
    """Leaves out what the first message has left out, and the defaults of fields for which it had no other value."""

    def __init__(self, encode: Encode, message_type: type, first: Layout, renamed: dict[type, int]) -> None:
        super().__init__(encode)
        self._declared = _find_declared_classes(message_type)
        self._marks = set(first.marks)
        self._labels = first.positions.keys()
        self._renamed = renamed

    def find_label(self, cls: type, place: str) -> int:
        cls = _remove_parameters(cls)
        label = self._renamed.get(cls) or _compute_label(cls)
        return label if label in self._labels or cls not in self._declared else 0

    def includes(self, name_mark: int, value_mark: int, *, is_default: bool, is_generated: bool) -> bool:
        return value_mark not in self._marks and (name_mark in self._marks or not (is_default or is_generated))


def _hash(message: Any, encoder: CanonicalEncoder) -> bytes:
    body = type_name(type(message)).encode() + encoder.encode_fields(message)
    return hashlib.blake2b(body, digest_size=HASH_BYTES).digest()


def _hash_as_first(message: Any, encode: Encode) -> tuple[bytes, FirstEncoder]:
    """Classes in one place need labels, or else the default of one would pass for that of the other."""
    encoder = FirstEncoder(encode, type(message))
    digest = _hash(message, encoder)
    if shared := {cls for classes in encoder.unlabelled.values() if len(classes) > 1 for cls in classes}:
        encoder = FirstEncoder(encode, type(message), shared)
        digest = _hash(message, encoder)
    return digest, encoder


def _iter_renamings(message: Any, encode: Encode, first: Layout) -> Iterator[dict[type, int]]:
    """Earlier labels for the classes of ``message``. A class may take that of one that has left its position."""
    yield {}
    hints = iter_hints(type(message), with_subclasses=True)
    present = {_compute_label(_remove_parameters(hint)) for hint in hints if _has_fields(hint)}
    new: defaultdict[int, list[type]] = defaultdict(list)
    for cls, position in _hash_as_first(message, encode)[1].list_positions():
        if _compute_label(cls) not in first.positions:
            new[position].append(cls)
    choices = []
    for position, classes in new.items():
        gone = [label for label, earlier in first.positions.items() if earlier == position and label not in present]
        if gone:
            orders = islice(permutations(gone + [0] * (len(classes) - len(gone)), len(classes)), MAX_RENAMINGS)
            choices.append([list(zip(classes, order, strict=True)) for order in orders])
    if choices:
        yield from (dict(chain(*pairs)) for pairs in product(*choices))


@lru_cache(maxsize=4096)
def _find_declared_classes(message_type: type) -> dict[type, int | None]:
    """The classes with fields that the annotations name, each with its position in a union of several, or None."""
    declared: dict[type, int | None] = {}
    for hint in iter_hints(message_type):
        members = map(find_class, list_union_members(hint))
        classes = [_remove_parameters(member) for member in members if _has_fields(member)]
        for position, cls in enumerate(classes):
            if declared.get(cls) is None:
                declared[cls] = position if len(classes) > 1 else None
    return declared


def _has_fields(hint: Any) -> bool:
    return isinstance(hint, type) and (is_record(hint) or is_pydantic_model(hint))


def _remove_parameters(cls: Any) -> type:
    """pydantic considers ``Page(...)`` and ``Page[int](...)`` equal."""
    origin: type = (is_pydantic_model(cls) and getattr(cls, "__pydantic_generic_metadata__", {}).get("origin")) or cls
    return origin


def _compute_label(cls: type) -> int:
    return crc32(type_name(cls).encode())
