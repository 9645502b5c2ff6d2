"""What all calls of container runtimes, device plugins and CSI drivers through grpclib need."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Iterator


@contextlib.contextmanager
def withdraw_own_cancellations() -> Iterator[None]:
    """grpclib ends a call by cancelling its task, and leaves that request counted.

    With Debian 12's Python 3.11.2, the task's next ``asyncio.timeout`` would then cancel the task for good.
    """
    task = asyncio.current_task()
    assert task is not None
    count = task.cancelling()
    try:
        yield
    except Exception:
        while task.cancelling() > count:
            task.uncancel()
        raise
