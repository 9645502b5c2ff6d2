"""The supplement of an ``Exact`` value, which a reader applies without an annotation.

It is the *shape* of the value: it names the classes, and leaves the contents to the plain form, which earlier releases
read. One shape describes a whole column, such as the items of all tuples of a list, so it is usually small.
"""

import builtins
import importlib
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterable, Iterator
from datetime import date
from decimal import Decimal
from enum import Enum
from itertools import chain, compress, islice, repeat
from operator import eq
from typing import Any
from uuid import UUID

from actors.encoding.custom_types import SCALAR_TYPES, encode_custom_value, find_registered_base
from actors.encoding.declared import DeclaredClasses, format_class_name
from actors.encoding.doubts import JSON_TYPES, is_plain
from actors.encoding.exact import ExactWriter, Inexact
from actors.encoding.exact_reader import ExactReader

Shape = list[Any] | None
"""A tag and its arguments. None if the plain forms are the values."""
MAX_CLASSES = 256
"""In one column, because the class of each value takes a byte."""

_URL_PARTS = [f"{kind}Result{suffix}" for kind in ("Parse", "Split", "Defrag") for suffix in ("", "Bytes")]
_NAMES_BY_MODULE = {
    "actors.blocking": ["Where"],
    "actors.jobs.job": ["JobState"],
    "actors.mailbox": ["Policy"],
    "actors.supervision": ["Restart", "Strategy"],
    "decimal": ["DecimalTuple"],
    "difflib": ["Match"],
    "grp": ["struct_group"],
    "http": ["HTTPMethod", "HTTPStatus"],
    "os": ["stat_result", "statvfs_result", "terminal_size"],
    "posix": ["times_result", "uname_result"],
    "pwd": ["struct_passwd"],
    "resource": ["struct_rusage"],
    "signal": ["Signals"],
    "statistics": ["LinearRegression"],
    "time": ["struct_time"],
    "urllib.parse": _URL_PARTS,
}
_KNOWN_CLASSES = {f"{module}:{name}": (module, name) for module, names in _NAMES_BY_MODULE.items() for name in names}
"""The enums and named tuples that need no annotation. A reader imports no other module."""
_KNOWN_CLASSES["shutil:usage"] = ("shutil", "_ntuple_diskusage")
_FACTORIES: dict[str, Any] = {cls.__name__: cls for cls in (bool, int, float, str, list, set, dict, deque, Counter)}
_FACTORIES |= {"Decimal": Decimal, "None": None}
_COLLECTIONS = (list, tuple, set, frozenset)
_MAPPINGS = (dict, OrderedDict, Counter, defaultdict)
_PARSERS: dict[type, Callable[[Any], Any]] = {cls: cls for cls in (Decimal, UUID, bytearray, memoryview)}
_PARSERS[date] = date.fromisoformat
_CLASSES: dict[str, Any] = {cls.__name__: cls for cls in (*_COLLECTIONS, *_MAPPINGS, *_PARSERS)}
NO_CLASSES = DeclaredClasses(Any)


class StandardWriter(ExactWriter):
    """Also writes the standard value types that have no form inside a model."""

    def write(self, value: Any) -> Any:
        cls: type = type(value)
        if cls in SCALAR_TYPES or cls in _COLLECTIONS or find_registered_base(cls) is not None:
            return super().write(value)
        if cls is defaultdict:
            return ["standard", "defaultdict", self.write([_name_factory(value), dict(value)])]
        if cls is memoryview and _is_byte_view(value):
            return ["standard", "memoryview", self.write([bytes(value)])]
        if isinstance(value, Exception) and getattr(builtins, cls.__name__, None) is cls and not vars(value):
            return ["standard", cls.__name__, self.write(value.__reduce__()[1])]
        if _is_known(cls) and cls not in self._declared:
            arguments = [value.value] if isinstance(value, Enum) else value
            is_struct_sequence = hasattr(cls, "n_fields")  # It has more fields than items.
            name = format_class_name(cls)
            return ["standard", name, self.write(value.__reduce__()[1] if is_struct_sequence else list(arguments))]
        return super().write(value)


class StandardReader(ExactReader):
    """Reads the forms of ``StandardWriter``."""

    def _read_instance(self, tag: str, name: str, data: Any, attributes: Any = None) -> Any:
        if tag != "standard":
            return super()._read_instance(tag, name, data, attributes)
        arguments = self.read(data)
        if name == "defaultdict":
            return defaultdict(_FACTORIES[arguments[0]], arguments[1])
        cls = _import_class(name) if name in _KNOWN_CLASSES else getattr(builtins, name)
        if not (name in _KNOWN_CLASSES or cls is memoryview or issubclass(cls, Exception)):
            raise Inexact(f"{name} is no standard value type")
        return cls(*arguments)


def _import_class(name: str) -> Any:
    module, attribute = _KNOWN_CLASSES[name]
    return getattr(importlib.import_module(module), attribute)


def _is_known(cls: type) -> bool:
    name = format_class_name(cls)
    return name in _KNOWN_CLASSES and _import_class(name) is cls


def _is_byte_view(view: memoryview) -> bool:
    return view.format == "B" and view.ndim == 1


def _name_factory(mapping: defaultdict[Any, Any]) -> str:
    for name, factory in _FACTORIES.items():
        if mapping.default_factory is factory:
            return name
    raise Inexact("the factory of a defaultdict cannot be sent, and a plain dict needs none")


class AmbiguousKeys(Exception):
    """The plain form loses entries of a dict, as that of ``{Decimal(1): "a", "1": "b"}`` does."""


def describe_without_plain_form(values: list[Any]) -> Shape:
    """A shape that has the contents too. Raises ``Inexact``."""
    writer = StandardWriter(NO_CLASSES)
    forms = list(map(writer.write, values))
    if not writer.complete:
        raise Inexact("a subclass of a registered type would be read back as that type")
    return ["forms", forms]


class ShapeWriter:
    """Describes values that have a plain form."""

    def __init__(self, encode: Callable[[Any], bytes], decode: Callable[[bytes], Any]) -> None:
        self._encode = encode
        self._decode = decode

    def describe(self, values: list[Any]) -> Shape:
        """Raises ``Inexact`` and ``AmbiguousKeys``."""
        classes = set(map(type, values))
        if classes <= SCALAR_TYPES:
            return None
        if len(classes) > 1:
            return self._describe_mixed(values)
        cls = classes.pop()
        if cls in _COLLECTIONS:
            return [cls.__name__, self.describe(list(chain.from_iterable(values)))]
        if cls in _MAPPINGS:
            return self._describe_mappings(cls, values)
        if cls in _PARSERS and (cls is not memoryview or all(map(_is_byte_view, values))):
            return [cls.__name__]
        if find_registered_base(cls) is cls:
            if self._encode(values) == self._encode(list(map(encode_custom_value, values))):
                return ["registered", format_class_name(cls)]
        elif hasattr(cls, "_fields") and _is_known(cls):
            return ["named tuple", format_class_name(cls), self.describe(list(chain.from_iterable(values)))]
        return None if is_plain(values, JSON_TYPES) else describe_without_plain_form(values)

    def _describe_mixed(self, values: list[Any]) -> Shape:
        classes = list(map(type, values))
        others = [cls for cls in dict.fromkeys(classes) if cls not in SCALAR_TYPES]
        if len(others) >= MAX_CLASSES:
            return describe_without_plain_form(values)
        numbers = dict.fromkeys(SCALAR_TYPES, 0) | {cls: number for number, cls in enumerate(others, 1)}
        kinds = bytes(map(numbers.__getitem__, classes))
        return ["mixed", kinds, [None, *(self.describe(_select(values, kinds, numbers[cls])) for cls in others)]]

    def _describe_mappings(self, cls: type, values: list[Any]) -> Shape:
        keys = self.describe(list(chain.from_iterable(values)))
        if keys is not None:
            try:
                decoded = self._decode(self._encode(list(map(dict.fromkeys, values))))
            except (TypeError, ValueError) as error:
                raise AmbiguousKeys from error
            if list(map(len, decoded)) != list(map(len, values)):
                raise AmbiguousKeys
        if cls is OrderedDict and any(list(value) != list(dict.keys(value)) for value in values):
            return describe_without_plain_form(values)  # The plain form may ignore ``move_to_end``.
        items = self.describe(list(chain.from_iterable(map(dict.values, values))))
        return [cls.__name__, keys, items, list(map(_name_factory, values)) if cls is defaultdict else None]


def _select(values: list[Any], kinds: bytes, kind: int) -> list[Any]:
    return list(compress(values, map(eq, kinds, repeat(kind))))


def apply_shape(shape: Shape, plain: list[Any]) -> list[Any]:
    """The values that have these decoded plain forms. Raises ``ValueError``."""
    match shape:
        case None:
            return plain
        case ["forms", forms]:
            return list(map(StandardReader(NO_CLASSES).read, forms))
        case ["registered", name]:
            return [ExactReader(NO_CLASSES).read(["registered", name, data]) for data in plain]
        case ["mixed", kinds, shapes]:
            groups = [iter(apply_shape(part, _select(plain, kinds, kind))) for kind, part in enumerate(shapes)]
            return list(map(next, map(groups.__getitem__, kinds)))
        case ["named tuple", name, items] if name in _KNOWN_CLASSES:
            return list(map(_import_class(name)._make, _apply_to_members(items, plain)))
        case [tag] if _CLASSES.get(tag) in _PARSERS:
            return list(map(_PARSERS[_CLASSES[tag]], plain))
        case [tag, items] if _CLASSES.get(tag) in _COLLECTIONS:
            return list(map(_CLASSES[tag], _apply_to_members(items, plain)))
        case [tag, keys, items, factories] if _CLASSES.get(tag) in _MAPPINGS:
            columns = _apply_to_members(keys, plain), _apply_to_members(items, list(map(dict.values, plain)))
            dicts = map(dict, map(zip, *columns, strict=True))
            if factories is not None:
                return [defaultdict(_FACTORIES[name], entries) for name, entries in zip(factories, dicts, strict=True)]
            return list(map(_CLASSES[tag], dicts))
    raise Inexact("the value has a type of a later release")


def _apply_to_members(shape: Shape, collections: list[Any]) -> Iterable[Iterator[Any]]:
    """The members of each collection, which the caller must consume in order."""
    if shape is None:
        return collections
    members = iter(apply_shape(shape, list(chain.from_iterable(collections))))
    return map(islice, repeat(members), map(len, collections))
