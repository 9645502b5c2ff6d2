"""The error that ends a benchmark, and a task group that raises it unwrapped."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager


class BenchmarkError(Exception):
    """A benchmark cannot start or continue. The message is one sentence that names the cause."""


@asynccontextmanager
async def open_task_group() -> AsyncIterator[asyncio.TaskGroup]:
    """A task group that raises its first error in place of an exception group."""
    try:
        async with asyncio.TaskGroup() as group:
            yield group
    except ExceptionGroup as errors:
        raise errors.exceptions[0] from None
