"""Encodes ``Refused`` errors. The plain form has code, message and detail; the supplement has class and attributes."""

from contextlib import suppress
from functools import lru_cache
from inspect import ismemberdescriptor
from typing import Any

from actors.encoding.declared import DeclaredClasses, format_class_name, iter_subclasses
from actors.encoding.difference import are_equal, find_type_change
from actors.encoding.exact import Inexact, UnknownZone
from actors.encoding.standalone import StandardReader, StandardWriter
from actors.encoding.typed import Formats
from actors.errors import Refused, Unpackable
from actors.log import warn_once

_find_declared_classes = lru_cache(maxsize=1024)(DeclaredClasses)
_PLAIN_NAMES = ("code", "message", "detail")


def encode_refusal(formats: Formats, refusal: Refused) -> tuple[bytes, bytes]:
    """The plain form and the supplement. An attribute that would change is left out, or fails the refusal."""
    cls = type(refusal)
    # A subclass that is a dataclass does not call the constructor of ``Refused``.
    code, message = getattr(refusal, "code", cls.__name__), getattr(refusal, "message", "")
    detail = getattr(refusal, "detail", None)
    if cls is Refused and vars(refusal).keys() == {*_PLAIN_NAMES} and _is_plain([code, message, detail]):
        with suppress(OverflowError, ValueError):
            return formats.encode((code, message, detail)), b""
    attributes, causes = _write_attributes(formats, refusal)
    if (substitute := _report_missing_attributes(cls, code, causes)) is not None:
        return encode_refusal(formats, substitute)
    known = _map_known_classes()
    names = [name for base in cls.__mro__ if known.get(name := format_class_name(base)) is base]
    if known.get(format_class_name(cls)) is not cls:
        event = "a refusal arrives as its base class, because a newer class has its name"
        warn_once(event, format_class_name(cls), type=cls.__qualname__)
    plain = formats.encode([_make_encodable(formats, value) for value in (code, message, detail)])
    return plain, formats.encode((names, attributes, {}))  # Earlier releases put inexact values into the map.


def decode_refusal(formats: Formats, plain: bytes, supplement: bytes) -> Refused:
    """Create the error as the most specific of its classes that this process knows. No constructor of theirs runs."""
    fallback = Refused(*formats.decode_untyped(plain))
    if not supplement:
        return fallback
    names, attributes, inexact = formats.decode_untyped(supplement)
    known = _map_known_classes()
    cls = next((known[name] for name in names if name in known), Refused)
    reader, values, causes = StandardReader(_find_declared_classes(cls)), dict(inexact), {}
    for name, data in dict(attributes).items():
        try:
            values[name] = reader.read(data)
        except (Inexact, UnknownZone) as error:
            if name != "args" and format_class_name(cls) == names[0]:
                causes[name] = str(error).partition("\n")[0]
    if (substitute := _report_missing_attributes(cls, fallback.code, causes)) is not None:
        return substitute
    if format_class_name(cls) != names[0]:
        values.pop("args", None)
    # A subclass may define ``__new__`` with its own arguments, or also derive from a built-in error.
    builtin: Any = next(base for base in cls.__mro__ if base.__module__ == "builtins")
    refusal: Refused = builtin.__new__(cls)
    for name, value in {"args": fallback.args, **vars(fallback), **values}.items():
        if not name.startswith("__") or name == "__notes__":
            with suppress(AttributeError):  # The class computes this attribute.
                object.__setattr__(refusal, name, value)
    return refusal


def _report_missing_attributes(cls: type, code: str, causes: dict[str, str]) -> Refused | None:
    """Reading a missing attribute raises. If it would give a default instead, returns the error to raise at once."""
    for name, cause in causes.items():
        if name in _PLAIN_NAMES or (hasattr(cls, name) and not ismemberdescriptor(getattr(cls, name))):
            remedy = "annotate the attribute in a subclass of Refused, or convert it to plain data"
            error = Unpackable(cls.__qualname__, name, f"{cause}: {remedy}")
            return Refused("unpackable", f"{error} (the refusal has the code {code!r})")
        field = f"{cls.__qualname__}.{name}"
        warn_once("a refusal arrives without an attribute", field, field=field, cause=cause)
    return None


def _write_attributes(formats: Formats, refusal: Refused) -> tuple[dict[str, Any], dict[str, str]]:
    """The exact forms of the attributes, and for each attribute that has none, the cause."""
    cls: type = type(refusal)
    slots = [name for base in cls.__mro__ for name, member in vars(base).items() if ismemberdescriptor(member)]
    names = [*vars(refusal), *(name for name in slots if not name.startswith("__") and hasattr(refusal, name)), "args"]
    attributes, causes = {}, {}
    for name in names:
        writer, value = StandardWriter(_find_declared_classes(cls)), getattr(refusal, name)
        try:
            exact = writer.write(value)
            formats.encode(exact)
        except Exception as error:
            causes[name] = str(error)
        else:
            if writer.complete or _is_restored(cls, exact, value):
                attributes[name] = exact
            else:
                causes[name] = "a part of the value cannot be sent"
    causes.pop("args", None)  # The arguments repeat the attributes.
    return attributes, causes


def _is_restored(cls: type, exact: Any, value: Any) -> bool:
    with suppress(Inexact):
        copy = StandardReader(_find_declared_classes(cls)).read(exact)
        return are_equal(value, copy) and find_type_change([value], [copy]) is None
    return False


def _make_encodable(formats: Formats, value: Any) -> Any:
    try:
        formats.decode_untyped(formats.encode(value))
    except Exception:
        return repr(value)
    return value


def _is_plain(value: Any) -> bool:
    """Whether ``value`` is decoded as it is without an annotation."""
    cls = type(value)
    if cls is dict:
        return all(type(key) is str and _is_plain(item) for key, item in value.items())
    return all(map(_is_plain, value)) if cls is list else cls in (type(None), bool, int, float, str, bytes)


def _map_known_classes() -> dict[str, Any]:
    return {format_class_name(cls): cls for cls in (Refused, *iter_subclasses(Refused))}
