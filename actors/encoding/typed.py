"""The codec for the values of one annotation: adds and applies supplements, and warns about what is still lost.

A supplement is a list of *corrections*. Each has the position of a time or a model in the plain form, a checksum of the
data at that position, and the exact form. If an earlier release or a migration changes the data, the checksum no longer
matches, and the data is decoded as it is. ``relocation`` follows the data that a migration only moves.
"""

import dataclasses
import zlib
from collections.abc import Callable, Iterable
from contextlib import suppress
from copy import copy
from datetime import UTC, datetime, time
from functools import cached_property, lru_cache
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from actors.encoding import supplement as placement
from actors.encoding.custom_types import (
    SCALAR_TYPES,
    NamedModel,
    decode_custom_value,
    decode_stored_value,
    find_registered_base,
    is_pydantic_model,
)
from actors.encoding.declared import DeclaredClasses
from actors.encoding.difference import Comparison, find_lost_subclass, warn_about_change
from actors.encoding.exact import ExactReader, ExactWriter, Inexact, ModelData
from actors.errors import Unpackable
from actors.log import warn_once

if TYPE_CHECKING:
    from actors.encoding.unions import UnionCodec

CHECKED_BYTES = 64 << 10
"""The first values of each type, up to this total size in a process, are decoded again to look for changes."""
MIN_CHECKED_BYTES = 512
"""A smaller value counts as this size, so that at most 128 values of a type are checked."""

Position = tuple[int, ...]
"""The indexes that lead to a part of the plain form. The keys and values of a map are numbered alternately."""


class Formats(NamedTuple):
    """The functions of one system, which know its refs."""

    encode: Callable[[Any], bytes]
    build_decoder: Callable[[Any], Callable[[bytes], Any]]
    decode_untyped: Callable[[bytes], Any]


class TypeFacts:
    """What all systems of a process know about an annotation."""

    def __init__(self, annotation: Any) -> None:
        self.declared = DeclaredClasses(annotation)
        self.unchecked_bytes = CHECKED_BYTES
        self.has_unions = False
        self._annotation = annotation
        if self.declared.has_class_union:
            from actors.encoding.unions import contains_class_union  # rarely needed

            self.has_unions = contains_class_union(annotation)

    @cached_property
    def unions(self) -> UnionCodec:
        from actors.encoding.unions import UnionCodec

        return UnionCodec(self._annotation)


@lru_cache(maxsize=4096)
def _find_facts(annotation: Any, subject: str) -> TypeFacts:
    return TypeFacts(annotation)


class TypedCodec:
    """Encodes and decodes values of ``annotation``. ``subject`` is their name in warnings."""

    def __init__(self, formats: Formats, annotation: Any, subject: str) -> None:
        self._formats = formats
        self._annotation = annotation
        self.subject = subject
        self.stored_count = 0
        """How many values were stored. ``durable.read_back`` compares the types of a sample."""
        self._decode_plain: Callable[[bytes], Any] | None = None
        try:
            self._facts = _find_facts(annotation, subject)
        except TypeError:  # The annotation has metadata that is not hashable.
            self._facts = TypeFacts(annotation)
        self.declared = self._facts.declared
        self.needs_supplement = self.declared.needs_supplement or self._facts.has_unions
        """Whether values need this codec. Otherwise msgspec alone encodes and decodes them."""

    def get_plain_decoder(self) -> Callable[[bytes], Any]:
        """Raises ``TypeError`` if msgspec does not support the annotation."""
        if self._decode_plain is None and self._facts.has_unions:
            convert, decode = self._facts.unions.convert, self._formats.decode_untyped
            self._decode_plain = lambda plain: convert(decode(plain), decode_custom_value)
        elif self._decode_plain is None:
            self._decode_plain = self._formats.build_decoder(self._annotation)
        return self._decode_plain

    # Encoding

    def encode_parts(self, value: Any) -> tuple[bytes, bytes]:
        """The plain form and the supplement, which is empty if the plain form loses nothing."""
        named = self._facts.unions.add_class_names(value) if self._facts.has_unions else value
        plain = self._formats.encode(named)
        if not self.declared.needs_supplement or self._has_only_plain_times(value):
            return plain, b""
        writer = ExactWriter(self.declared)
        try:
            corrections = self._list_corrections(writer, named, plain)
            supplement = self._formats.encode(corrections) if corrections else b""
        except Exception:  # For example, a model is the key of a dictionary. The value is accepted all the same.
            supplement, writer.complete = b"", False
        if not writer.complete:
            self.check(value, plain, supplement)
        return plain, supplement

    def encode_wrapped(self, value: Any) -> bytes:
        """Encode a reply or a durable field."""
        plain, supplement = self.encode_parts(value)
        return placement.wrap(plain, supplement) if supplement else plain

    def encode_embedded(self, value: Any) -> bytes:
        """Encode a message or an event, which earlier releases must be able to decode as a whole."""
        plain, supplement = self.encode_parts(value)
        if not supplement:
            return plain
        cls: type = type(value)
        if (add_supplement := _choose_placement(cls)) is not None:
            return add_supplement(plain, supplement)
        self.check(value, plain, b"")
        return plain

    def _has_only_plain_times(self, value: Any) -> bool:
        """A shortcut for the usual case: a time is the value or a field of the message, and is in UTC or naive."""
        if type(value) is datetime:
            return not loses_zone(value)
        if self._supplemented_fields is None:
            return False
        for name in self._supplemented_fields:
            item = getattr(value, name, value)
            if item is not None and (type(item) is not datetime or loses_zone(item)):
                return False
        return True

    @cached_property
    def _supplemented_fields(self) -> list[str] | None:
        cls = self._annotation
        with suppress(NameError):
            if isinstance(cls, type) and issubclass(cls, msgspec.Struct):
                fields = msgspec.structs.fields(cls)
                return [field.name for field in fields if DeclaredClasses(field.type).needs_supplement]
        return None

    def _list_corrections(self, writer: ExactWriter, value: Any, plain: bytes) -> list[Any]:
        tree = msgspec.to_builtins(value, builtin_types=_KEPT_TYPES, enc_hook=_Custom)
        parts: dict[Position, Any] = {}
        _collect_lossy_parts(tree, (), parts)
        if not parts:
            return []
        corrections, plain_parts = [], find_parts(self._formats.decode_untyped(plain), parts)
        for position, part in parts.items():
            data = plain_parts[position]
            try:
                exact = writer.write(part) if isinstance(part, _TIME_TYPES) else writer.write_model(part, data)
            except Inexact:
                writer.complete = False
            else:
                corrections.append((position, zlib.crc32(self._formats.encode(data)), exact))
        return corrections

    # Looking for changes

    @property
    def is_checked(self) -> bool:
        """Whether ``check_sample`` still looks at values."""
        return self._facts.unchecked_bytes > 0 or self.declared.has_subclassed_record

    def check_sample(self, value: Any, body: bytes) -> None:
        """Check one of the first values, or any value that may hold a subclass of a field's class."""
        is_sample = self._facts.unchecked_bytes > 0 and len(body) <= CHECKED_BYTES
        self._facts.unchecked_bytes -= max(MIN_CHECKED_BYTES, len(body))
        if is_sample or self.declared.has_subclassed_record:
            self.check(value, *placement.split_any(body), only_subclasses=not is_sample)

    def check(self, value: Any, plain: bytes, supplement: bytes, *, only_subclasses: bool = False) -> None:
        """Warn if ``value`` would be decoded as another value. Raises ``Unpackable`` if a subclass would be lost."""
        try:
            decoded = self.decode_parts(plain, supplement)
            comparison = Comparison(self._formats.encode, for_warning=True)
            difference = None if only_subclasses else comparison.find_difference(value, decoded)
            lost = find_lost_subclass(value, decoded) if only_subclasses or difference else None
        except Exception:  # The receiver reports a value that it cannot decode.
            return
        if lost is not None:
            raise Unpackable(self.subject, lost.path.removeprefix("."), lost.cause)
        if difference is not None:
            warn_about_change(self.subject + difference.path, difference.cause)

    # Decoding

    def decode_wrapped(self, body: bytes) -> Any:
        plain, supplement = placement.unwrap(body)
        return self.decode_parts(plain, supplement) if supplement else self.get_plain_decoder()(plain)

    def decode_message(self, body: bytes) -> Any:
        plain, supplement = placement.split_record(body)
        return self.decode_parts(plain, supplement) if supplement else self.get_plain_decoder()(plain)

    def decode_parts(self, plain: bytes, supplement: bytes) -> Any:
        """Raises ``msgspec.MsgspecError`` if the plain form does not fit the annotation."""
        if supplement:
            unknown: list[tuple[Any, Any]] = []
            try:
                tree = self._apply_corrections(plain, supplement, unknown)
                if not unknown and not self._facts.has_unions:  # ``_convert``, inlined for speed
                    return msgspec.convert(tree, self._annotation, dec_hook=decode_custom_value)
                if not unknown:
                    return self._convert(tree, decode_custom_value)
                renamed = _RenamedModels(self.declared, self.subject, unknown)
                with suppress(Exception):
                    value = self._convert(tree, renamed.decode)
                    if not renamed.unread:
                        return value
                # The annotation has no model in the place of an unknown one.
                return self._convert(self._apply_corrections(plain, supplement, None), decode_custom_value)
            except Exception:
                pass  # The plain decoder names the cause.
        return self.get_plain_decoder()(plain)

    def decode_stored(self, plain: bytes, supplement: bytes) -> Any:
        """Like ``decode_parts``, but also accept a model without a supplement that was valid when it was stored."""
        try:
            return self.decode_parts(plain, supplement)
        except msgspec.ValidationError as error:
            if not self.needs_supplement:
                raise
            try:
                value = self._convert(self._formats.decode_untyped(plain), decode_stored_value)
            except msgspec.MsgspecError, ValueError, TypeError:
                raise error from None
        warn_once("a stored value no longer passes validation, and is kept", self.subject, field=self.subject)
        return value

    def _convert(self, tree: Any, hook: Callable[[Any, Any], Any]) -> Any:
        if self._facts.has_unions:
            return self._facts.unions.convert(tree, hook)
        return msgspec.convert(tree, self._annotation, dec_hook=hook)

    def _apply_corrections(self, plain: bytes, supplement: bytes, unknown: list[tuple[Any, Any]] | None) -> Any:
        """``unknown`` gets the exact and the plain form of each model with an unknown class, which is only marked."""
        tree = self._formats.decode_untyped(plain)
        corrections = {tuple(position): rest for position, *rest in self._formats.decode_untyped(supplement)}
        reader, replacements = ExactReader(self.declared), {}
        for position, data in find_parts(tree, corrections).items():
            checksum, exact = corrections[position]
            if zlib.crc32(self._formats.encode(data)) == checksum:
                try:
                    replacements[position] = reader.read(exact, data)
                except Inexact as error:
                    if unknown is not None and reader.is_unknown_model(exact):
                        replacements[position] = {**(data if type(data) is dict else {}), placement.KEY: len(unknown)}
                        unknown.append((exact, data))
                    else:
                        warn_about_change(self.subject, str(error).partition("\n")[0])
        return _replace_parts(tree, replacements) if replacements else tree


class _RenamedModels:
    """Reads each marked model as the class that the annotation has in its place."""

    def __init__(self, declared: DeclaredClasses, subject: str, models: list[tuple[Any, Any]]) -> None:
        self._declared = declared
        self._subject = subject
        self._models = models
        self.unread = set(range(len(models)))

    def decode(self, annotation: Any, data: Any) -> Any:
        """A ``dec_hook`` of msgspec."""
        if type(data) is dict and placement.KEY in data and is_pydantic_model(annotation):
            number = data[placement.KEY]
            exact, data = self._models[number]
            self.unread.discard(number)
            written, fields = ModelData(*exact), annotation.model_fields
            if find_registered_base(annotation) is None and written.fields.keys() <= fields.keys():
                with suppress(Inexact):
                    return ExactReader(self._declared).read_renamed(annotation, exact, data)
            warn_about_change(self._subject, f"the class {written.name} is not known here")
            data = copy(data)
        return decode_custom_value(annotation, data)


class _Custom:
    """Stands for a value that msgspec does not know, so that ``to_builtins`` leaves the value as it is."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value.model if type(value) is NamedModel else value


_TIME_TYPES = (datetime, time)
_KEPT_TYPES = (_Custom, datetime, time, bytes, bytearray, memoryview)


def loses_zone(value: datetime | time) -> bool:
    return bool(value.fold) or (value.tzinfo is not None and value.tzinfo is not UTC)


@lru_cache(maxsize=4096)
def _choose_placement(cls: type) -> Callable[[bytes, bytes], bytes] | None:
    """The function that adds a supplement to an encoded instance of ``cls``; None if there is no place for one."""
    if is_pydantic_model(cls):
        return placement.add_to_model
    return placement.add_to_record if _ignores_unknown_keys(cls) else None


def _ignores_unknown_keys(cls: Any) -> bool:
    config = getattr(cls, "__struct_config__", None)
    if config is None:
        return dataclasses.is_dataclass(cls) or hasattr(cls, "__attrs_attrs__")
    return not (config.array_like or config.forbid_unknown_fields)


def _list_children(node: Any) -> list[Any] | tuple[Any, ...]:
    if isinstance(node, dict):
        children: list[Any] = []
        for entry in node.items():
            children += entry
        return children
    return node if isinstance(node, (list, tuple)) else ()


def _collect_lossy_parts(node: Any, position: Position, parts: dict[Position, Any]) -> None:
    if type(node) is _Custom:
        if is_pydantic_model(type(node.value)) and find_registered_base(type(node.value)) is None:
            parts[position] = node.value
    elif isinstance(node, _TIME_TYPES):
        if loses_zone(node):
            parts[position] = node
    else:
        for index, child in enumerate(_list_children(node)):
            if type(child) not in SCALAR_TYPES:
                _collect_lossy_parts(child, (*position, index), parts)


def update_checksums(formats: Formats, plain: bytes, supplement: bytes) -> bytes:
    """Make ``supplement`` apply to its plain form again, after entries were appended to the maps of that form."""
    if not supplement:
        return b""
    corrections = {tuple(position): exact for position, _, exact in formats.decode_untyped(supplement)}
    parts = find_parts(formats.decode_untyped(plain), corrections)
    encode = formats.encode
    return encode([(position, zlib.crc32(encode(data)), corrections[position]) for position, data in parts.items()])


def find_parts(tree: Any, positions: Iterable[Position]) -> dict[Position, Any]:
    """The data at those of ``positions`` that exist."""
    children_by_id: dict[int, Any] = {}
    parts = {}
    for position in positions:
        node = tree
        try:
            for index in position:
                if (node_id := id(node)) not in children_by_id:
                    children_by_id[node_id] = _list_children(node)
                node = children_by_id[node_id][index]
        except IndexError:
            continue
        parts[position] = node
    return parts


def _replace_parts(node: Any, replacements: dict[Position, Any]) -> Any:
    if () in replacements:
        return replacements[()]
    children = list(_list_children(node))
    by_child: dict[int, dict[Position, Any]] = {}
    for position, value in replacements.items():
        if len(position) == 1:
            children[position[0]] = value
        else:
            by_child.setdefault(position[0], {})[position[1:]] = value
    for index, inner in by_child.items():
        children[index] = _replace_parts(children[index], inner)
    return dict(zip(children[::2], children[1::2], strict=True)) if isinstance(node, dict) else type(node)(children)
