"""Starts tasks in a later turn of the event loop, whatever task factory the loop has."""

import asyncio
from collections.abc import Coroutine
from contextvars import Context
from typing import Any
from weakref import WeakKeyDictionary

_TRIED_FACTORIES = WeakKeyDictionary[asyncio.AbstractEventLoop, tuple[object, bool]]()


def schedule_task[T](
    loop: asyncio.AbstractEventLoop, coroutine: Coroutine[Any, Any, T], name: str, context: Context | None = None
) -> asyncio.Task[T]:
    """Create a task that begins in a later turn of the event loop, even if the loop's task factory is eager.

    An eager task would run a handler in the middle of the call that sends the message.
    """
    if loop.get_task_factory() is not None and _has_eager_factory(loop):
        return asyncio.Task(coroutine, loop=loop, name=name, context=context)
    return loop.create_task(coroutine, name=name, context=context)


def _has_eager_factory(loop: asyncio.AbstractEventLoop) -> bool:
    """Tries the loop's factory once, because a tool such as Sentry may have wrapped an eager factory."""

    async def return_at_once() -> None:
        pass

    factory, is_eager = _TRIED_FACTORIES.get(loop, (None, False))
    if factory is not loop.get_task_factory():
        is_eager = loop.create_task(return_at_once(), name="check for eager tasks").done()
        _TRIED_FACTORIES[loop] = loop.get_task_factory(), is_eager
    return is_eager
