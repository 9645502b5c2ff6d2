"""The codec for the values of one annotation: adds and applies supplements, and refuses what would still change.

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
from typing import TYPE_CHECKING, Any, NamedTuple, get_args

import msgspec

from actors.encoding import supplement as placement
from actors.encoding.annotations import find_class
from actors.encoding.custom_types import (
    SCALAR_TYPES,
    Exact,
    NamedModel,
    decode_custom_value,
    decode_stored_value,
    find_registered_base,
    is_pydantic_model,
)
from actors.encoding.declared import DeclaredClasses, needs_stand_ins, read_field_types
from actors.encoding.difference import Comparison
from actors.encoding.doubts import JSON_TYPES, Test, build_test, holders, is_plain
from actors.encoding.exact import ExactWriter, Inexact, ModelData, Unreadable
from actors.encoding.exact_reader import ExactReader
from actors.encoding.parts import PartJudge
from actors.encoding.standalone import AmbiguousKeys, ShapeWriter, apply_shape, describe_without_plain_form
from actors.errors import Unpackable
from actors.log import warn_once

if TYPE_CHECKING:
    from actors.encoding.unions import UnionCodec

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
        self.has_unions = needs_stand_ins(annotation)
        self._annotation = annotation
        self.is_struct = isinstance(annotation, type) and issubclass(annotation, msgspec.Struct)
        fields = read_field_types(annotation) if self.is_struct else {}
        self.exact_fields = {name: hint for name, hint in fields.items() if Exact in (hint, *get_args(hint))}
        self.has_exact = bool(self.exact_fields) or Exact in (annotation, *get_args(annotation))
        self._tests: dict[bool, Test | None] = {}
        holders.add(self)

    def get_test(self, *, is_message: bool) -> Test | None:
        tests = self._tests
        if is_message not in tests:
            tests[is_message] = build_test(self._annotation, is_message=is_message and self.is_struct)
        return tests[is_message]

    def forget_tests(self) -> None:
        self._tests = {}

    @cached_property
    def unions(self) -> UnionCodec:
        from actors.encoding.unions import UnionCodec

        return UnionCodec(self._annotation)


@lru_cache(maxsize=4096)
def _find_facts(annotation: Any, subject: str) -> TypeFacts:
    return TypeFacts(annotation)


class TypedCodec:
    """Encodes and decodes values of a resolved ``annotation``. ``subject`` is their name in errors."""

    def __init__(self, formats: Formats, annotation: Any, subject: str) -> None:
        self._formats = formats
        self._annotation = annotation
        self.subject = subject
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

    def encode_parts(self, value: Any) -> tuple[bytes, bytes, bool]:
        """The plain form, the supplement, and whether that has all that the plain form loses of times and models."""
        named = self._facts.unions.add_class_names(value) if self._facts.has_unions else value
        plain = self._formats.encode(named)
        if not self.declared.needs_supplement or self._has_only_plain_times(value):
            return plain, b"", True
        writer = ExactWriter(self.declared)
        try:
            corrections = self._list_corrections(writer, named, plain)
            return plain, self._formats.encode(corrections) if corrections else b"", writer.complete
        except Exception:  # For example, a model is the key of a dictionary.
            return plain, b"", False

    def encode_wrapped(self, value: Any) -> bytes:
        """Encode a durable field, which ``durable.read_back`` checks."""
        plain, supplement, _ = self.encode_parts(value)
        return placement.wrap(plain, supplement) if supplement else plain

    def encode_embedded(self, value: Any) -> bytes:
        """Encode an event, which earlier releases must be able to decode as a whole."""
        plain, supplement, _ = self.encode_parts(value)
        add_supplement = _choose_placement(value.__class__)
        return add_supplement(plain, supplement) if supplement and add_supplement else plain

    def build_encoder(self, *, is_message: bool) -> Callable[[Any], bytes]:
        """The encoder of messages, or of replies and items. It raises ``Unpackable`` if a value would be changed."""
        test, has_exact = self._facts.get_test(is_message=is_message), self._facts.has_exact
        encode, join = self._formats.encode, _choose_placement(self._annotation) if is_message else placement.wrap

        def encode_tested(value: Any) -> bytes:
            body = encode(value)
            if test is not None and not test(value):
                self.check(value, body, b"", all_parts=False)
            return body

        def encode_whole(value: Any) -> bytes:
            packed = self._pack_exact_parts(value) if has_exact else value
            plain, supplement, is_complete = self.encode_parts(packed)
            if supplement and join is None:
                supplement, is_complete = b"", False
            if not is_complete or (test is not None and not test(packed)):
                self.check(value, plain, supplement, all_parts=False)
            return join(plain, supplement) if supplement and join else plain

        return encode_whole if self.needs_supplement or has_exact else encode if test is None else encode_tested

    def _pack_exact_parts(self, value: Any) -> Any:
        if type(value) is not self._annotation:
            return value if self._facts.is_struct else self._pack(self._annotation, value, "")
        fields = {name: self._pack(hint, getattr(value, name), name) for name, hint in self._facts.exact_fields.items()}
        return msgspec.structs.replace(value, **fields)

    def _pack(self, hint: Any, value: Any, field: str) -> Any:
        """Encode an ``Exact`` value, or each such item of a collection. Plain data gets no supplement."""
        if hint != Exact and find_class(hint) is dict:
            return {key: self._pack(Exact, item, field) for key, item in value.items()}
        if hint != Exact:
            return tuple(self._pack(Exact, item, field) for item in value)
        plain = b""  # Earlier releases refuse a value without a plain form.
        with suppress(TypeError, OverflowError, BufferError):
            plain = self._formats.encode(value)
        if plain and is_plain(value, JSON_TYPES):
            return msgspec.Raw(plain)
        try:
            plain, shape = self._describe(value, plain)
        except Inexact as error:
            remedy = "convert it, for example with msgspec.to_builtins, or pass the class to register_type"
            raise Unpackable(self.subject, field, f"{error}: {remedy}") from None
        return msgspec.Raw(placement.wrap(plain, placement.STANDALONE + self._formats.encode(shape)))

    def _describe(self, value: Any, plain: bytes) -> tuple[bytes, Any]:
        """The plain form if it is of use, and the shape. Raises ``Inexact``."""
        if plain:
            with suppress(AmbiguousKeys):
                return plain, ShapeWriter(self._formats.encode, self._formats.decode_untyped).describe([value])
        return b"", describe_without_plain_form([value])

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
        if not self._facts.is_struct:
            return None
        fields = read_field_types(self._annotation)
        return [name for name, hint in fields.items() if DeclaredClasses(hint).needs_supplement]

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

    def check(self, value: Any, plain: bytes, supplement: bytes, *, all_parts: bool = True) -> None:
        """Raise ``Unpackable`` unless all parts, or those in doubt, are decoded as equal values of the same types."""
        try:
            decoded = self.decode_parts(plain, supplement)
        except Exception as error:
            if value is None:  # The asker learns that the handler has no case for the message.
                return
            cause = str(error).partition("\n")[0]  # Further lines of a pydantic error quote the value.
            raise Unpackable(self.subject, "", f"no receiver can decode it: {cause}") from error
        judge = PartJudge(Comparison(self._formats.encode, for_message=True), self._transfer_part)
        if all_parts:
            change = judge.find_any_change([value], [decoded], thaws_sets=self.declared.has_abstract_sets)
        else:
            change = judge.find_change(self._annotation, [value], [decoded])
        if change is not None:
            raise Unpackable(self.subject, change.path.removeprefix("."), change.cause)

    def _transfer_part(self, hint: Any, values: list[Any]) -> list[Any] | None:
        """What a receiver gets for ``values`` of the type ``hint``; None if they are in doubt."""
        typed = TypedCodec(self._formats, list[hint], self.subject)
        test = typed._facts.get_test(is_message=False)
        with suppress(Exception):
            if test is None or test(values):
                plain, supplement, is_complete = typed.encode_parts(values)
                return list(typed.decode_parts(plain, supplement)) if is_complete else None
        return None

    # Decoding

    def decode_wrapped(self, body: bytes) -> Any:
        plain, supplement = placement.unwrap(body)
        return self.decode_parts(plain, supplement) if supplement else self.get_plain_decoder()(plain)

    def decode_message(self, body: bytes) -> Any:
        plain, supplement = placement.split_record(body)
        return self.decode_parts(plain, supplement) if supplement else self.get_plain_decoder()(plain)

    def decode_parts(self, plain: bytes, supplement: bytes) -> Any:
        """Raises ``msgspec.MsgspecError`` if the plain form does not fit the annotation."""
        if not supplement:
            return self.get_plain_decoder()(plain)
        reader, unknown = ExactReader(self.declared), list[tuple[Any, Any]]()
        try:
            tree = self._apply_corrections(reader, plain, supplement, unknown)
            if unknown:
                value = self._convert_renamed(tree, unknown, plain, supplement)
            elif self._facts.has_unions:
                value = self._convert(tree, decode_custom_value)
            else:  # ``_convert``, inlined for speed
                value = msgspec.convert(tree, self._annotation, dec_hook=decode_custom_value)
            if reader.is_exact:
                return value
        except Unreadable:
            raise
        except Exception:
            value = _NOT_DECODED
        if value is _NOT_DECODED:
            value = self.get_plain_decoder()(plain)  # Its error names the cause.
        return self._restore_unlisted(value, plain, supplement)

    def _convert_renamed(self, tree: Any, unknown: list[tuple[Any, Any]], plain: bytes, supplement: bytes) -> Any:
        renamed = _RenamedModels(self.declared, self.subject, unknown)
        with suppress(Exception):
            value = self._convert(tree, renamed.decode)
            if not renamed.unread:
                return value
        # The annotation has no model in the place of an unknown one.
        tree = self._apply_corrections(ExactReader(self.declared), plain, supplement, None)
        return self._convert(tree, decode_custom_value)

    def _restore_unlisted(self, value: Any, plain: bytes, supplement: bytes) -> Any:
        from actors.encoding.changed_models import restore_unlisted  # needed only after a change of classes

        tree = self._formats.decode_untyped(plain)
        forms = [(exact, data) for (_, _, exact), data in list_valid_corrections(self._formats, tree, supplement)]
        return restore_unlisted(self.declared, value, tree, forms)

    def decode_stored(self, plain: bytes, supplement: bytes) -> Any:
        """Like ``decode_parts``, but also accept a model without a supplement that was valid when it was stored."""
        try:
            return self.decode_parts(plain, supplement)
        except msgspec.ValidationError as error:
            if not self.needs_supplement or isinstance(error, Unreadable):
                raise
            try:
                value = self._convert(self._formats.decode_untyped(plain), decode_stored_value)
            except msgspec.MsgspecError, ValueError, TypeError:
                raise error from None
        warn_once("a stored value no longer passes validation, and is kept", self.subject, field=self.subject)
        return self._restore_unlisted(value, plain, supplement) if supplement else value

    def _convert(self, tree: Any, hook: Callable[[Any, Any], Any]) -> Any:
        if self._facts.has_unions:
            return self._facts.unions.convert(tree, hook)
        return msgspec.convert(tree, self._annotation, dec_hook=hook)

    def _apply_corrections(
        self, reader: ExactReader, plain: bytes, supplement: bytes, unknown: list[tuple[Any, Any]] | None
    ) -> Any:
        """``unknown`` gets the exact and the plain form of each model with an unknown class, which is only marked."""
        tree = self._formats.decode_untyped(plain)
        corrections = {tuple(position): rest for position, *rest in self._formats.decode_untyped(supplement)}
        replacements: dict[Position, Any] = {}
        parts = find_parts(tree, corrections).items()
        for position, data in reversed(parts):  # A model that a migration has edited precedes its own parts.
            checksum, exact = corrections[position]
            if zlib.crc32(self._formats.encode(data)) == checksum:
                if replacements and exact[0] == "model":
                    data = _move_inner_parts(replacements, position, data)
                try:
                    replacements[position] = reader.read(exact, data)
                except Inexact as error:
                    reader.is_exact = False
                    if unknown is not None and reader.is_unknown_model(exact):
                        replacements[position] = {**(data if type(data) is dict else {}), placement.KEY: len(unknown)}
                        unknown.append((exact, data))
                    else:
                        _warn_about_other_class(self.subject, str(error).partition("\n")[0])
                        replacements[position] = data
        return _replace_parts(tree, replacements) if replacements else tree


def _move_inner_parts(replacements: dict[Position, Any], position: Position, data: Any) -> Any:
    """Apply the last ``replacements``, which are inside ``position``, to the ``data`` at that position."""
    inner = {}
    while replacements and next(reversed(replacements))[: len(position)] == position:
        inner_position, value = replacements.popitem()
        inner[inner_position[len(position) :]] = value
    return _replace_parts(data, inner) if inner else data


def _warn_about_other_class(subject: str, cause: str) -> None:
    warn_once("a model is validated as the class in its annotation", subject, field=subject, cause=cause)


def read_standalone(formats: Formats, plain: bytes, supplement: bytes) -> Any:
    """Decode an ``Exact`` value. Raises ``ValueError``."""
    return apply_shape(formats.decode_untyped(supplement[1:]), [formats.decode_untyped(plain) if plain else None])[0]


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
            _warn_about_other_class(self._subject, f"the class {written.name} is not known here")
            data = copy(data)
        return decode_custom_value(annotation, data)


class _Custom:
    """Stands for a value that msgspec does not know, so that ``to_builtins`` leaves the value as it is."""

    __slots__ = ("value",)

    def __init__(self, value: Any) -> None:
        self.value = value.model if type(value) is NamedModel else value


_NOT_DECODED: Any = object()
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


def list_valid_corrections(formats: Formats, tree: Any, supplement: bytes) -> list[tuple[Any, Any]]:
    """Each correction whose part of the plain form ``tree`` is unchanged, with that part."""
    entries = {tuple(entry[0]): entry for entry in formats.decode_untyped(supplement)} if supplement else {}
    parts = ((entries[position], data) for position, data in find_parts(tree, entries).items())
    return [(entry, data) for entry, data in parts if zlib.crc32(formats.encode(data)) == entry[1]]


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
