"""Decides from an annotation which parts of a message could arrive changed, and tests these parts cheaply.

A message that fails its test is only *in doubt*: ``typed`` decodes that message, and compares it with the original.
Most annotations need no test, so their messages are encoded by msgspec alone.
"""

import gc
import weakref
from collections import abc
from collections.abc import Callable, Collection
from contextlib import suppress
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import Enum
from functools import partial
from operator import call
from typing import Any, Literal, Protocol, TypeAliasType, Union, get_args
from uuid import UUID

import msgspec

from actors.encoding.annotations import find_class, list_union_members, strip_metadata
from actors.encoding.custom_types import (
    SCALAR_TYPES,
    Address,
    Exact,
    find_registered_base,
    is_pydantic_model,
    is_record,
)
from actors.encoding.declared import is_dict_union, is_typed_dict, iter_subclasses, read_field_types

Test = Callable[[Any], bool]
"""True if the value certainly arrives as it is."""

JSON_TYPES = SCALAR_TYPES | {list, dict}
_PLAIN_TYPES = JSON_TYPES | {tuple}
_CLOSED_TYPES = (
    *(*SCALAR_TYPES, bytearray, memoryview, date, datetime, time, timedelta, Decimal, UUID),
    *(Literal, msgspec.Raw, msgspec.UnsetType, msgspec.msgpack.Ext),
)
_MAPPINGS = (dict, abc.Mapping, abc.MutableMapping)
_COLLECTIONS = (list, tuple, set, frozenset, abc.Collection, abc.Sequence, abc.MutableSequence, abc.Set, abc.MutableSet)


class TestHolder(Protocol):
    def forget_tests(self) -> None: ...


holders: weakref.WeakSet[TestHolder] = weakref.WeakSet()
"""They are told when a record gets a subclass, and thus needs a test."""
_watched: weakref.WeakSet[type] = weakref.WeakSet()


def is_plain(value: Any, permitted: frozenset[type] = _PLAIN_TYPES) -> bool:
    """Whether ``value``, which must have no cycle, has only refs, times in UTC and parts of the ``permitted`` types."""
    cls = type(value)
    if cls in SCALAR_TYPES:
        return True
    level = gc.get_referents(value) if cls in permitted else [value]
    while level:
        if not permitted.issuperset(map(type, level)):
            for part in [part for part in level if type(part) not in permitted]:
                if not ((type(part) is datetime and part.tzinfo is UTC and not part.fold) or isinstance(part, Address)):
                    return False
            level = [part for part in level if type(part) in permitted]
        level = gc.get_referents(*level)  # In one call: the items, the values, and the keys unless all are strings.
    return True


def build_test(hint: Any, *, is_message: bool) -> Test | None:
    """None if all values of a resolved annotation arrive as they are. A message is decoded as its own class."""
    return _Builder().build_fields(hint) if is_message else _Builder().build(hint)


class _Builder:
    def __init__(self) -> None:
        self._open: list[Any] = []  # the records and unions whose tests are being built

    def build(self, hint: Any, siblings: Collection[Any] = ()) -> Test | None:
        """``siblings`` has the classes of the union to which ``hint`` belongs."""
        if hint == Exact:
            return _is_packed
        hint = strip_metadata(hint)
        cls = find_class(hint)
        if cls in _CLOSED_TYPES:
            return None
        if cls is Union or isinstance(cls, TypeAliasType):
            return self._build_once(hint, self._build_union)
        if cls is Any or cls is object or not isinstance(cls, type):
            return is_plain
        if cls in _MAPPINGS or cls in _COLLECTIONS:
            return self._build_container(cls, get_args(hint))
        if issubclass(cls, Enum | Address) or is_pydantic_model(cls):
            return None  # The supplement of a model shows whether the model is complete.
        if is_typed_dict(cls):
            return self._build_once(hint, self.build_fields)
        if not is_record(cls):
            return lambda value: type(value) is cls and find_registered_base(cls) is cls
        _watch_subclasses(cls)
        fields = self._build_once(hint, self.build_fields)
        if fields is None and all(subclass in siblings for subclass in iter_subclasses(cls)):
            return None
        return lambda value: type(value) is cls and (fields is None or fields(value))

    def _build_once(self, hint: Any, build: Callable[[Any], Test | None]) -> Test | None:
        if hint in self._open:
            return self._defer(hint)
        self._open.append(hint)
        try:
            return build(hint)
        finally:
            self._open.pop()

    def _defer(self, hint: Any) -> Test | None:
        """Where a type refers to itself, its test is built on first use. It needs none if its other parts need none."""
        if isinstance(self, _Probe) or _Probe().build(hint) is None:
            return None
        built: list[Test] = []

        def test(value: Any) -> bool:
            if not built:
                built.append(_Builder().build(hint) or _trust)
            return built[0](value)

        return test

    def build_fields(self, hint: Any) -> Test | None:
        cls = find_class(hint)
        if hasattr(cls, "__post_init__") or hasattr(cls, "__attrs_post_init__"):  # Decoding calls the method again.
            return _doubt
        tests = [(name, test) for name, field in read_field_types(hint).items() if (test := self.build(field))]
        if not tests:
            return None
        if is_typed_dict(cls):
            return lambda value: type(value) is dict and all(test(value[key]) for key, test in tests if key in value)

        def test_fields(value: Any) -> bool:
            for name, test in tests:  # noqa: SIM110 (A generator is slower.)
                if not test(getattr(value, name, None)):
                    return False
            return True

        return test_fields

    def _build_container(self, cls: Any, arguments: tuple[Any, ...]) -> Test | None:
        tests = [self.build(argument) for argument in arguments or (Any, Any) if argument is not ...]
        if not any(tests):
            return None
        slow = _combine_item_tests(cls, tests, is_fixed=cls is tuple and bool(arguments) and ... not in arguments)
        is_untyped = all(test is None or test is is_plain or isinstance(test, partial) for test in tests)
        return partial(_test_untyped_container, slow) if is_untyped else slow

    def _build_union(self, hint: Any) -> Test | None:
        members = list_union_members(hint)
        classes = list(map(find_class, members))
        if Any in classes or object in classes:
            return is_plain
        tests = {
            dict if cls in _MAPPINGS or is_typed_dict(cls) else cls: self.build(member, classes)
            for cls, member in zip(classes, members, strict=True)
        }
        if is_dict_union(hint):  # A dict does not name its type, and may be decoded as another member.
            tests[dict] = _doubt
        tests |= {cls: _doubt for cls in classes if cls not in (Literal, *SCALAR_TYPES) and classes.count(cls) > 1}
        if not any(tests.values()):
            return None
        bases = [cls for cls in tests if isinstance(cls, type) and cls not in SCALAR_TYPES]

        def test_member(value: Any) -> bool:
            cls = type(value)
            if cls not in tests and cls not in SCALAR_TYPES:
                cls = next((base for base in bases if issubclass(cls, base)), object)
            test = tests.get(cls)
            return cls is not object if test is None else test(value)

        return test_member


class _Probe(_Builder):
    """Ignores the places where a type refers to itself."""


def _combine_item_tests(cls: Any, tests: list[Test | None], *, is_fixed: bool) -> Test:
    item_tests = [test or _trust for test in tests]
    first, last = item_tests[0], item_tests[-1]
    if cls in _MAPPINGS:
        return lambda value: type(value) is dict and all(map(first, value)) and all(map(last, value.values()))
    if is_fixed:
        return lambda value: type(value) is tuple and all(map(call, item_tests, value, strict=False))
    return lambda value: type(value) in (list, tuple, set, frozenset) and all(map(first, value))


def _test_untyped_container(test_items: Test, value: Any) -> bool:
    """Plain data passes in one step, also if it is a container of such containers."""
    return is_plain(value) or test_items(value)


def _is_packed(value: Any) -> bool:
    """``typed`` replaces an ``Exact`` value with its encoding, but only in the fields of the message itself."""
    return type(value) is msgspec.Raw or is_plain(value)


def _trust(value: Any) -> bool:
    return True


def _doubt(value: Any) -> bool:
    return False


def _watch_subclasses(cls: Any) -> None:
    """Python reports a new subclass only to its bases. Without this hook, each message would have to look for one."""
    if cls in _watched:
        return
    _watched.add(cls)
    own_hook = vars(cls).get("__init_subclass__")

    def init_subclass(subclass: Any, /, **options: Any) -> None:
        hook = own_hook.__get__(None, subclass) if own_hook else super(cls, subclass).__init_subclass__
        hook(**options)
        for holder in list(holders):
            holder.forget_tests()

    with suppress(TypeError, AttributeError):  # The class is immutable.
        cls.__init_subclass__ = classmethod(init_subclass)
