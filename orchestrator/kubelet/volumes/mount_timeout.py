"""Runs file operations that may never end, as those on the mount of a dead server.

Threads of ``asyncio.to_thread`` are few and shared by all pods, so each of these operations gets one of its own.
"""

import asyncio
import os
import threading
from collections.abc import Callable
from pathlib import Path

from orchestrator.kubelet.runtime.errors import RuntimeFailure

TIMEOUT_SECONDS = 5.0


_stuck_threads: dict[Path, threading.Thread] = {}
"""The threads that did not end in time, by mount. There is at most one for each."""


async def run_with_timeout[Result](
    mount: Path, work: Callable[[], Result], seconds: float = TIMEOUT_SECONDS, *, while_responsive: bool = False
) -> Result:
    """The result of ``work``, which uses the files of ``mount``. Raises ``RuntimeFailure`` if it takes too long, or if
    an earlier one still runs. With ``while_responsive``, the time starts again if the mount responds."""
    stuck_thread = _stuck_threads.get(mount)
    if stuck_thread is not None and stuck_thread.is_alive():
        raise _unresponsive_mount_error(mount)
    _stuck_threads.pop(mount, None)
    loop = asyncio.get_running_loop()
    future: asyncio.Future[Result] = loop.create_future()

    def run_work() -> None:
        try:
            result = work()
        except Exception as failure:
            _call_in_loop(loop, _set_exception, future, failure)
        else:
            _call_in_loop(loop, _set_result, future, result)

    thread = threading.Thread(target=run_work, name=f"files of {mount.name}", daemon=True)
    thread.start()
    try:
        while not (await asyncio.wait([future], timeout=seconds))[0]:
            if not while_responsive:
                raise _unresponsive_mount_error(mount)
            await check_mount_responds(mount)
    except RuntimeFailure:
        _stuck_threads[mount] = thread
        raise
    finally:
        future.cancel()
    return future.result()


async def check_mount_responds(mount: Path) -> None:
    """Check that the file system of ``mount`` responds. Raises ``RuntimeFailure`` if it does not."""
    try:
        await run_with_timeout(mount, lambda: os.stat(mount))
    except OSError as failure:
        raise RuntimeFailure("FailedMount", f"{mount}: {failure.strerror}") from failure


def _unresponsive_mount_error(mount: Path) -> RuntimeFailure:
    return RuntimeFailure("FailedMount", f"the file system mounted at {mount} does not answer")


def _call_in_loop(loop: asyncio.AbstractEventLoop, *call: object) -> None:
    function, *arguments = call
    if not loop.is_closed():
        loop.call_soon_threadsafe(function, *arguments)  # type: ignore[arg-type]


def _set_result[Result](future: asyncio.Future[Result], result: Result) -> None:
    if not future.done():
        future.set_result(result)


def _set_exception[Result](future: asyncio.Future[Result], failure: Exception) -> None:
    if not future.done():
        future.set_exception(failure)
