"""Exceptions that are meant for the program and not for a supervisor, such as that of pytest-timeout."""

from __future__ import annotations

import asyncio

_NOT_PASSED_ON = (Exception, SystemExit, asyncio.CancelledError, GeneratorExit, KeyboardInterrupt)
"""asyncio itself raises ``KeyboardInterrupt`` out of the event loop."""


def is_interruption(error: BaseException | None) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return any(map(is_interruption, error.exceptions))
    return error is not None and not isinstance(error, _NOT_PASSED_ON)


def cancel_main_task(loop: asyncio.AbstractEventLoop) -> None:
    """Cancel the task for which ``run_until_complete`` waits. asyncio has no public way to find that task."""
    for task in asyncio.all_tasks(loop):
        callbacks = getattr(task, "_callbacks", None) or ()
        if any(getattr(callback, "__name__", "") == "_run_until_complete_cb" for callback, _ in callbacks):
            task.cancel()
