"""Reads the answers of webhooks, issuers and plugins into structs, as Go's JSON decoders do.

An answer that Go accepts must not count as a failure here, because a failed denial lets a request through. So null is
an unset field, invalid UTF-8 becomes U+FFFD, and the objects of a repeated key are merged. Every field of a struct
needs a default.
"""

import binascii
import json
import math
import re
from collections.abc import Iterable
from datetime import datetime
from functools import cache
from typing import Annotated, Any, NoReturn, cast

import msgspec
from msgspec import inspect

from orchestrator.api.codec.decoding import canonicalize_time

Int32 = Annotated[int, msgspec.Meta(ge=-(2**31), le=2**31 - 1)]
Byte = Annotated[int, msgspec.Meta(ge=0, le=255)]

_JSON_NAMES = {str: "string", bool: "bool", int: "number", float: "number", list: "array", dict: "object"}
_JSON_CLASSES: dict[type, type] = {
    inspect.StrType: str,
    inspect.BoolType: bool,
    inspect.IntType: int,
    inspect.ListType: list,
    inspect.DictType: dict,
    inspect.StructType: dict,
    inspect.BytesType: str,
    inspect.DateTimeType: str,
}
_SURROGATES = re.compile(
    r"(\\\\|\\u[dD][89abAB]\w\w\\u[dD][c-fC-F]\w\w)|\\u[dD][89a-fA-F][0-9a-fA-F]{2}|[\udc80-\udcff]"
)
"""Matches invalid bytes and lone surrogates. Group 1 has the escapes that only resemble them."""


class AnswerError(ValueError):
    """Go would refuse the answer. The message quotes no credentials."""


class CaseInsensitive(msgspec.Struct, frozen=True):
    """A struct of Go's ``encoding/json``, which ignores the case of field names. Kubernetes' own decoder does not."""


class WithoutDuplicates(msgspec.Struct, frozen=True):
    """A struct of the library go-jose, whose decoder refuses a repeated key."""


class _TypeMeta(CaseInsensitive, frozen=True, rename="camel"):
    api_version: str = ""
    kind: str = ""


def decode_object[T](content: bytes, struct: type[T], api_version: str, kind: str) -> T:
    """Decode an API object from JSON or YAML. It may omit ``api_version`` and ``kind``. Raises ``AnswerError``."""
    if not content:
        raise AnswerError("the response is empty")
    try:
        answer = Answer(content if content.lstrip().startswith(b"{") else _convert_yaml(content))
        meta, group = answer.decode(_TypeMeta), api_version.partition("/")[0]
    except AnswerError as error:
        raise AnswerError(f"couldn't get version/kind; json parse error: {error}") from None
    if meta.api_version not in ("", "/", f"{group}/", api_version) or meta.kind not in ("", kind):
        expected, found = format_kind(api_version, kind), format_kind(meta.api_version, meta.kind)
        raise AnswerError(f"expected {expected}, got {found}")
    return answer.decode(struct)


def format_kind(api_version: str, kind: str) -> str:
    """A group, version and kind as Go prints them."""
    return f"{api_version if '/' in api_version else '/' + api_version}, Kind={kind}"


def _convert_yaml(content: bytes) -> bytes:
    from orchestrator.api.codec import yamltext

    try:
        return json.dumps(yamltext.parse(content)).encode()
    except (ValueError, RecursionError) as error:
        raise AnswerError("the response is neither JSON nor YAML") from error


class Answer:
    """A parsed JSON text. The constructor and ``decode`` raise ``AnswerError``."""

    def __init__(self, content: bytes) -> None:
        self._repeated: dict[int, tuple[dict[str, Any], list[tuple[str, Any]]]] = {}
        """The objects with a repeated key and all their members, by the ID of the object."""
        self._has_infinity = False
        text = content.decode(errors="surrogateescape")
        if not text.isascii() or "\\u" in text:
            text = _SURROGATES.sub(lambda match: match[1] or "\ufffd", text)
        try:
            self._root = json.loads(
                text,
                object_pairs_hook=self._build_object,
                parse_int=self._parse_integer,
                parse_float=self._parse_float,
                parse_constant=_refuse_constant,
            )
        except (ValueError, RecursionError) as error:
            raise AnswerError(f"invalid JSON: {error}") from None

    def decode[T](self, target: type[T]) -> T:
        return cast(T, self._decode_value(self._root, _describe_type(cast(Any, target)), None, "$"))

    def _build_object(self, members: list[tuple[str, Any]]) -> dict[str, Any]:
        obj = dict(members)
        if len(obj) < len(members):
            self._repeated[id(obj)] = obj, members
        return obj

    def _parse_integer(self, text: str) -> float:
        return number if len(text) <= 20 and -(2**63) <= (number := int(text)) < 2**63 else self._parse_float(text)

    def _parse_float(self, text: str) -> float:
        number = float(text)
        self._has_infinity |= math.isinf(number)
        return number

    def _list_members(self, obj: dict[str, Any]) -> Iterable[tuple[str, Any]]:
        return self._repeated[id(obj)][1] if id(obj) in self._repeated else obj.items()

    def _decode_value(self, value: Any, target: inspect.Type, earlier: Any, path: str) -> Any:
        """``earlier`` is the value that the same key had before, or None."""
        if isinstance(target, inspect.AnyType):
            if self._has_infinity and _contains_infinity(value):
                raise AnswerError(f"{path} has a number that is too large")
            return value
        if value is None:
            return _decode_null(target, earlier)
        if isinstance(target, inspect.UnionType):
            target = next((one for one in target.types if _JSON_CLASSES.get(type(one)) is type(value)), target.types[0])
        if isinstance(target, inspect.BytesType) and isinstance(value, list):
            return bytes(self._decode_value(value, _describe_type(list[Byte]), None, path))
        _check_class(value, _JSON_CLASSES[type(target)], path)
        match target:
            case inspect.StructType():
                return self._decode_struct(value, target, earlier, path)
            case inspect.ListType():
                return [self._decode_value(item, target.item_type, None, f"{path}[]") for item in value]
            case inspect.DictType():
                return (earlier or {}) | {
                    key: self._decode_value(item, target.value_type, None, f"{path}[]")
                    for key, item in self._list_members(value)
                }
        return _decode_scalar(value, target, path)

    def _decode_struct(self, obj: dict[str, Any], target: inspect.StructType, earlier: Any, path: str) -> Any:
        if issubclass(target.cls, WithoutDuplicates) and id(obj) in self._repeated:
            raise AnswerError(f"{path} has a duplicate key")
        fields, ignores_case = _index_fields(target.cls), issubclass(target.cls, CaseInsensitive)
        values = {} if earlier is None else msgspec.structs.asdict(earlier)
        for key, item in self._list_members(obj):
            if field := fields.get(_fold_case(key) if ignores_case else key):
                values[field.name] = self._decode_value(item, field.type, values.get(field.name), f"{path}.{key}")
        return target.cls(**values)


_describe_type = cache(inspect.type_info)


@cache
def _index_fields(struct: type[msgspec.Struct]) -> dict[str, inspect.Field]:
    fields = cast(inspect.StructType, _describe_type(struct)).fields
    ignores_case = issubclass(struct, CaseInsensitive)
    return {_fold_case(field.encode_name) if ignores_case else field.encode_name: field for field in fields}


def _fold_case(name: str) -> str:
    """Go folds each character to one character, so ``ß`` is not ``ss``."""
    return folded if len(folded := name.casefold()) == len(name) else name


def _check_class(value: Any, expected: type, path: str) -> None:
    if type(value) is not expected:
        name = "integer" if expected is int else _JSON_NAMES[expected]
        raise AnswerError(f"expected {name} at {path}, found {_JSON_NAMES[type(value)]}")


def _decode_null(target: inspect.Type, earlier: Any) -> Any:
    """Null empties a pointer, a list or a map, and leaves any other value as it is."""
    match target:
        case inspect.UnionType() | inspect.DateTimeType():
            return None
        case inspect.BytesType():
            return b""
        case inspect.ListType() | inspect.DictType():
            return _JSON_CLASSES[type(target)]()
        case inspect.StructType():
            return earlier or target.cls()
    return earlier or _JSON_CLASSES[type(target)]()


def _decode_scalar(value: Any, target: inspect.Type, path: str) -> Any:
    match target:
        case inspect.IntType(ge=int(least), le=int(most)) if not least <= value <= most:
            raise AnswerError(f"the number at {path} is out of range")
        case inspect.BytesType():
            try:
                return binascii.a2b_base64(value.replace("\r", "").replace("\n", ""), strict_mode=True)
            except ValueError:
                raise AnswerError(f"expected base64 at {path}") from None
        case inspect.DateTimeType():
            if (text := canonicalize_time(value, micro=True)) is None:
                raise AnswerError(f"expected a time in the format of RFC 3339 at {path}")
            return datetime.fromisoformat(text)
    return value


def _contains_infinity(value: Any) -> bool:
    try:
        json.dumps(value, allow_nan=False)
    except ValueError:
        return True
    return False


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is no JSON value")
