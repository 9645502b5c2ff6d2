"""Tells the outcomes of tests, such as that of pytest-timeout, from crashes. An outcome is meant for the program."""

import asyncio

TEST_FRAMEWORKS = ("_pytest", "hypothesis")
"""The packages that end a test with an exception that is no ``Exception``."""


def is_interruption(error: BaseException | None) -> bool:
    if isinstance(error, BaseExceptionGroup):
        return any(map(is_interruption, error.exceptions))
    if error is None or isinstance(error, Exception):
        return False
    return any(base.__module__.partition(".")[0] in TEST_FRAMEWORKS for base in type(error).__mro__)


def is_crash(error: BaseException) -> bool:
    """Whether ``error`` reports a bug or a failure, as every ``Exception`` and the panic of a Rust extension do."""
    is_request_to_end = isinstance(error, asyncio.CancelledError | KeyboardInterrupt | SystemExit | GeneratorExit)
    return not is_request_to_end and not is_interruption(error)


def cancel_main_task(loop: asyncio.AbstractEventLoop) -> None:
    """Cancel the task for which ``run_until_complete`` waits. asyncio has no public way to find that task."""
    for task in asyncio.all_tasks(loop):
        callbacks = getattr(task, "_callbacks", None) or ()
        if any(getattr(callback, "__name__", "") == "_run_until_complete_cb" for callback, _ in callbacks):
            task.cancel()
