"""Numbered migrations: methods of an actor's class that convert its stored state exactly once."""

import inspect
from collections.abc import Callable
from typing import Any, NamedTuple

_MARK = "_actors_migration"


def migration[Method](number: int, *, defaults: bool, events: bool = False) -> Callable[[Method], Method]:
    """Mark a method that converts a stored state with the number ``number - 1``. A state without a number has 0.

    The method takes the stored fields as a dict of plain data, and returns the new fields. With ``events=True`` it
    takes the name and the data of a stored event, and returns a list of such pairs. A class does not start on a state
    whose number is higher than that of its last migration.

    ``defaults`` concerns the fields that were added to the class after the actor's last change, and still have their
    defaults. With True, the method gets every value that the actor had. With False, the method does not get these
    fields, and can fill them.
    """
    if type(number) is not int or number < 1:
        raise TypeError(f"expected the number of a migration, from 1 on, as in @migration(1), found {number!r}")
    if type(defaults) is not bool:
        raise TypeError(f"expected defaults=True or defaults=False, found {defaults!r}")

    def mark(method: Method) -> Method:
        function: Any = method.__func__ if isinstance(method, staticmethod | classmethod) else method
        if inspect.iscoroutinefunction(function):
            raise TypeError(f"{function.__qualname__} is not awaited: define it without async")
        setattr(function, _MARK, {**getattr(function, _MARK, {}), (number, events): defaults})
        return method

    return mark


class Marked(NamedTuple):
    """An unbound method, and the argument ``defaults`` of its decorator."""

    method: Any
    defaults: bool


class Step(NamedTuple):
    """The methods of one number."""

    number: int
    convert_fields: Marked | None
    convert_event: Marked | None


def find_steps(cls: type, *, has_events: bool) -> list[Step]:
    """The migrations of ``cls`` and its bases, in order. Raises ``TypeError``."""
    methods = _find_marked_methods(cls)
    _refuse_unnumbered_methods(cls, has_numbers=bool(methods))
    numbers = [number for number, _ in methods]
    steps = []
    for number in range(min(numbers, default=1), max(numbers, default=0) + 1):
        if number not in numbers:
            raise TypeError(f"{cls.__qualname__} lacks migration {number}; the numbers must be consecutive")
        if has_events and (number, True) not in methods:
            raise TypeError(
                f"{cls.__qualname__} stores events, and so needs a method with @migration({number}, events=True, "
                "defaults=True); "
                "return [(name, data)] to keep an event as it is"
            )
        steps.append(Step(number, methods.get((number, False)), methods.get((number, True))))
    return steps


def _refuse_unnumbered_methods(cls: type, *, has_numbers: bool) -> None:
    """Such a method would not be called, so that the actor would start with the defaults instead of its data."""
    for name, argument in (("migrate", ""), ("migrate_event", ", events=True")):
        method = getattr(cls, name, None)
        if callable(method) and not hasattr(method, _MARK):
            remedy = (
                "visit all keys of the class with version 0.7.0, then delete the method, and change no number"
                if has_numbers
                else f"write @migration(1{argument}, defaults=True) above it, and keep its checks for converted data; "
                "use defaults=False if it fills a field that was deployed empty"
            )
            raise TypeError(f"{cls.__qualname__}.{name} has no number, and would not be called: {remedy}")


def _find_marked_methods(cls: type) -> dict[tuple[int, bool], Marked]:
    methods: dict[tuple[int, bool], Marked] = {}
    names: dict[tuple[int, bool], str] = {}
    for base in reversed(cls.__mro__):
        for name, method in vars(base).items():
            function = method.__func__ if type(method) in (staticmethod, classmethod) else method
            inherited = {mark: methods[mark].defaults for mark in names if names[mark] == name}
            for mark, defaults in inspect.getattr_static(function, _MARK, inherited).items():
                if names.setdefault(mark, name) != name:
                    raise TypeError(f"{cls.__qualname__} has migration {mark[0]} twice: {names[mark]} and {name}")
                methods[mark] = Marked(method, defaults)
    return methods
