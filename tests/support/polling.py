"""Waits for a condition that sets no event, such as the state of another process. Each wait returns the first true
result of its condition."""

import asyncio
import inspect
import time


async def wait_until(condition, *, timeout_seconds=20.0, interval_seconds=0.02, description=""):
    """Poll a function or coroutine function on the event loop's clock. A timeout of None means no limit."""
    result = None
    try:
        async with asyncio.timeout(timeout_seconds) as deadline:
            while True:
                result = condition()
                if inspect.isawaitable(result):
                    result = await result
                if result:
                    return result
                await asyncio.sleep(interval_seconds)
    except TimeoutError as error:
        if not deadline.expired():
            raise
        raise _timeout_error(description or condition, timeout_seconds, result) from error


def block_until(condition, *, timeout_seconds=20.0, interval_seconds=0.1, description="", retry_on=()):
    """Poll a function in a test that is not async. The exception types ``retry_on`` count as a false result."""
    deadline = time.monotonic() + timeout_seconds
    while True:
        try:
            if result := condition():
                return result
        except retry_on as error:
            result = error
        if time.monotonic() >= deadline:
            raise _timeout_error(description or condition, timeout_seconds, result)
        time.sleep(interval_seconds)


def _timeout_error(description, timeout_seconds, last_result):
    return AssertionError(f"{description}: not within {timeout_seconds:g} s; last result: {last_result!r}")
