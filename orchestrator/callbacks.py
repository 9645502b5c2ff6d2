"""Checks what the functions of users return, so that no result is ignored without an error."""

import inspect
import reprlib
from collections.abc import Generator, Iterable, Iterator, Mapping
from types import UnionType
from typing import Any


def require_finished(result: object, source: str) -> None:
    """Raise ``TypeError`` if ``result`` is an awaitable or a generator, whose code would never run.

    ``source`` names the function that returned the result.
    """
    if inspect.isgenerator(result):
        raise TypeError(f"{source}: expected a result, found a generator")
    _reject_asynchronous(result, source)


def list_results(result: Any, item_type: type | UnionType, source: str, noun: str) -> list[Any]:
    """The items of a result that is None, one item, or an iterable of items and Nones. Raises ``TypeError``.

    ``source`` names the function that returned the result, and ``noun`` names an item, as in "an action".
    """
    if result is None:
        return []
    if isinstance(result, item_type):
        return [result]
    _reject_asynchronous(result, source)
    if not isinstance(result, Iterable) or isinstance(result, str | bytes | Mapping):
        raise TypeError(f"{source}: expected None, {noun} or an iterable of them, found {describe_value(result)}")
    items = list(_iterate_generator(result, source) if isinstance(result, Generator) else result)
    for position, item in enumerate(items):
        if item is not None and not isinstance(item, item_type):
            _reject_asynchronous(item, source)
            raise TypeError(f"{source}: expected {noun} at index {position}, found {describe_value(item)}")
    return [item for item in items if item is not None]


def describe_value(value: object) -> str:
    return "None" if value is None else f"the {type(value).__name__} {reprlib.repr(value)}"


def _iterate_generator(generator: Generator[Any, None, Any], source: str) -> Iterator[Any]:
    returned = yield from generator
    if returned is not None:
        raise TypeError(f"{source}: a generator must yield its results, but it returned {describe_value(returned)}")


def _reject_asynchronous(result: object, source: str) -> None:
    if inspect.iscoroutine(result):
        result.close()  # Otherwise Python also warns that the coroutine was never awaited.
    if inspect.isawaitable(result) or inspect.isasyncgen(result):
        raise TypeError(f"{source}: expected a result, found {type(result).__name__}; use def instead of async def")
