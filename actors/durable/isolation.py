"""The failures of a batch of keys: a key that the store refuses fails alone, and no caller is left waiting."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from typing import Any

from actors._core.interruptions import is_crash
from actors.errors import KeyRefused, LeaseLost, StoreFailed
from actors.exit import describe_error


async def call_for_keys[T](
    call: Callable[[list[str]], Awaitable[Sequence[T]]], keys: list[str], harmless_key: str
) -> Sequence[T | StoreFailed]:
    """The result of ``call`` for each key, or the reason why there is none.

    A batch that fails is halved until the refused keys are alone. If the store does not say that a key is the cause,
    a call with ``harmless_key`` decides whether the store itself has failed.
    """
    try:
        return await call(keys)
    except (UnicodeEncodeError, StoreFailed) as error:
        failure = convert_failure(error)
    if len(keys) == 1 or isinstance(failure, LeaseLost):
        return [failure] * len(keys)
    if not isinstance(failure, KeyRefused):
        try:
            await call([harmless_key])
        except StoreFailed:
            return [failure] * len(keys)
    halves = keys[: len(keys) // 2], keys[len(keys) // 2 :]
    return [result for half in halves for result in await call_for_keys(call, half, harmless_key)]


def convert_failure(error: BaseException) -> StoreFailed:
    """The failure that callers get if a call of the store has raised ``error``."""
    if isinstance(error, StoreFailed):
        return error
    if isinstance(error, UnicodeEncodeError):
        return KeyRefused("of the actors", f"a key is not valid Unicode: {error.reason}")
    return StoreFailed("of the actors", describe_error(error))


def fail_waiters(waiters: Iterable[asyncio.Future[Any]], error: BaseException) -> None:
    """Raise ``StoreFailed`` in those of ``waiters`` that have no result, unless ``error`` is no crash."""
    for waiter in waiters:
        if is_crash(error) and not waiter.done():
            waiter.set_exception(convert_failure(error))
            waiter.exception()  # Whoever waits for it may have gone.
