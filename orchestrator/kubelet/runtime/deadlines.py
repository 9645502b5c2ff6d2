"""Gives the operations of a runtime a deadline, so that a silent engine causes a failure and not an endless wait."""

import asyncio
import functools
import inspect
from collections.abc import Awaitable, Callable
from typing import Any

from orchestrator.kubelet.metrics.operations import OPERATION_TYPES, add_measurement
from orchestrator.kubelet.runtime.errors import RuntimeFailure

OPERATION_SECONDS = 240.0
"""The most time for one operation, which may wait for its turn and make several requests. The Kubernetes kubelet allows
as much for a sandbox."""
UNLIMITED_OPERATIONS = frozenset(("ensure_image", "load_images", "unpack_image", "exec", "remove_tree", "set_owners"))
"""The operations whose duration depends on an amount of data, or that get their timeout from the caller."""


def add_deadlines[RuntimeClass: type](runtime_class: RuntimeClass) -> RuntimeClass:
    """Make each public coroutine method of the class raise ``RuntimeFailure`` after ``OPERATION_SECONDS``.

    The operations that have an ``operation_type`` are also measured for the node's metrics.
    """
    for name, method in inspect.getmembers(runtime_class, inspect.iscoroutinefunction):
        if not name.startswith("_") and name not in UNLIMITED_OPERATIONS:
            setattr(runtime_class, name, _add_deadline(name, method))
        if name in OPERATION_TYPES:
            setattr(runtime_class, name, add_measurement(getattr(runtime_class, name), OPERATION_TYPES[name]))
    return runtime_class


def _add_deadline(name: str, method: Callable[..., Awaitable[Any]]) -> Callable[..., Awaitable[Any]]:
    @functools.wraps(method)
    async def call_with_deadline(*arguments: Any, **options: Any) -> Any:
        try:
            async with asyncio.timeout(OPERATION_SECONDS):
                return await method(*arguments, **options)
        except TimeoutError as failure:
            raise RuntimeFailure(
                "RuntimeTimeout", f"the container runtime did not answer in time ({name})"
            ) from failure

    return call_with_deadline
