"""Encodes ``Refused`` errors. The plain form has code, message and detail; the supplement has class and attributes."""

from contextlib import suppress
from functools import lru_cache
from inspect import ismemberdescriptor
from typing import Any

from actors.encoding.declared import DeclaredClasses, format_class_name, iter_subclasses
from actors.encoding.difference import warn_about_change
from actors.encoding.exact import ExactReader, ExactWriter, Inexact
from actors.encoding.typed import Formats
from actors.errors import Refused

_find_declared_classes = lru_cache(maxsize=1024)(DeclaredClasses)
_PLAIN_NAMES = ("code", "message", "detail")


def encode_refusal(formats: Formats, refusal: Refused) -> tuple[bytes, bytes]:
    """The plain form and the supplement. Warns about an attribute that does not arrive as it is."""
    cls = type(refusal)
    # A subclass that is a dataclass does not call the constructor of ``Refused``.
    code, message = getattr(refusal, "code", cls.__name__), getattr(refusal, "message", "")
    detail = getattr(refusal, "detail", None)
    if cls is Refused and vars(refusal).keys() == {*_PLAIN_NAMES} and _is_plain([code, message, detail]):
        with suppress(OverflowError, ValueError):
            return formats.encode((code, message, detail)), b""
    attributes, inexact = _write_attributes(formats, refusal)
    known = _map_known_classes()
    names = [name for base in cls.__mro__ if known.get(name := format_class_name(base)) is base]
    if known.get(format_class_name(cls)) is not cls:
        warn_about_change(cls.__qualname__, "a newer class has the same name, so the error arrives as its base class")
    plain = formats.encode([_make_encodable(formats, value) for value in (code, message, detail)])
    return plain, formats.encode((names, attributes, inexact))


def decode_refusal(formats: Formats, plain: bytes, supplement: bytes) -> Refused:
    """Create the error as the most specific of its classes that this process knows. No constructor of theirs runs."""
    fallback = Refused(*formats.decode_untyped(plain))
    if not supplement:
        return fallback
    names, attributes, inexact = formats.decode_untyped(supplement)
    known = _map_known_classes()
    cls = next((known[name] for name in names if name in known), Refused)
    reader, values = ExactReader(_find_declared_classes(cls)), dict(inexact)
    for name, data in dict(attributes).items():
        try:
            values[name] = reader.read(data)
        except Inexact as error:
            if format_class_name(cls) == names[0]:
                warn_about_change(f"{cls.__qualname__}.{name}", str(error).partition("\n")[0])
                values[name] = getattr(fallback, name, None)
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


def _write_attributes(formats: Formats, refusal: Refused) -> tuple[dict[str, Any], dict[str, Any]]:
    """The exact forms of the attributes, and substitutes for the attributes that have no exact form."""
    cls: type = type(refusal)
    slots = [name for base in cls.__mro__ for name, member in vars(base).items() if ismemberdescriptor(member)]
    names = [*vars(refusal), *(name for name in slots if not name.startswith("__") and hasattr(refusal, name)), "args"]
    attributes, inexact = {}, {}
    for name in names:
        writer, value = ExactWriter(_find_declared_classes(cls)), getattr(refusal, name)
        try:
            exact = writer.write(value)
            formats.encode(exact)
        except Exception as error:
            if name != "args":  # The arguments repeat the attributes.
                inexact[name] = _make_encodable(formats, value)
                warn_about_change(f"{cls.__qualname__}.{name}", str(error))
        else:
            attributes[name] = exact
            if not writer.complete and name != "args":
                warn_about_change(f"{cls.__qualname__}.{name}", "a model has a value that only its validation restores")
    return attributes, inexact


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
