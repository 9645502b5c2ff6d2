"""Finds out whether an async fixture of a synchronous test awaits the cluster.

The cluster of such a test blocks in async code too, and released programs rely on that. So its methods become
awaitable only if a fixture evidently awaits them.
"""

from __future__ import annotations

import inspect
import re
from collections.abc import Callable
from typing import Any

AWAITED_METHOD = re.compile(r"\b(await|async with|async for \w+ in) (cluster|kube_client|beside)\.")


def is_async_function(function: Callable[..., Any]) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)


def awaits_cluster(fixture: Callable[..., Any]) -> bool:
    fixture = inspect.unwrap(fixture, stop=is_async_function)
    try:
        return is_async_function(fixture) and AWAITED_METHOD.search(inspect.getsource(fixture)) is not None
    except OSError:
        return False
