"""Keeps a key that the store refuses from failing the other keys of its batch."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from typing import TypeVar

from actors.errors import KeyRefused, LeaseLost, StoreFailed

T = TypeVar("T")


async def call_for_keys(
    call: Callable[[list[str]], Awaitable[Sequence[T]]], keys: list[str], harmless_key: str
) -> Sequence[T | StoreFailed]:
    """The result of ``call`` for each key, or the reason why there is none.

    A batch that fails is halved until the refused keys are alone. If the store does not say that a key is the cause,
    a call with ``harmless_key`` decides whether the store itself has failed.
    """
    try:
        return await call(keys)
    except UnicodeEncodeError as error:
        failure: StoreFailed = KeyRefused("of the actors", f"a key is not valid Unicode: {error.reason}")
    except StoreFailed as error:
        failure = error
    if len(keys) == 1 or isinstance(failure, LeaseLost):
        return [failure] * len(keys)
    if not isinstance(failure, KeyRefused):
        try:
            await call([harmless_key])
        except StoreFailed:
            return [failure] * len(keys)
    halves = keys[: len(keys) // 2], keys[len(keys) // 2 :]
    return [result for half in halves for result in await call_for_keys(call, half, harmless_key)]
