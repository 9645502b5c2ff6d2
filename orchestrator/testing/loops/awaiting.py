"""Recognizes the fixtures that expect coroutines from the cluster, so that those of released programs keep working.

The cluster of a synchronous test blocks in async fixtures too, unless a fixture evidently awaits its methods. The
cluster of an async test blocks in synchronous fixtures, unless a fixture evidently passes its coroutines on.
"""

import inspect
import re
from collections.abc import Callable
from functools import lru_cache
from typing import Any

METHOD = r"(cluster|kube_client|beside)\."
AWAITED_METHOD = re.compile(rf"\b(await|async with|async for \w+ in) {METHOD}")
SCHEDULED_METHOD = re.compile(rf"\b(run_until_complete|create_task|ensure_future|gather)\(\s*{METHOD}")
RETURNED_METHOD = re.compile(rf"\b(return|yield) {METHOD}")


def is_async_function(function: Callable[..., Any]) -> bool:
    return inspect.iscoroutinefunction(function) or inspect.isasyncgenfunction(function)


def awaits_cluster(fixture: Callable[..., Any]) -> bool:
    fixture = inspect.unwrap(fixture, stop=is_async_function)
    return is_async_function(fixture) and AWAITED_METHOD.search(_read_source(fixture)) is not None


def passes_coroutines_on(fixture: Callable[..., Any], name: str, test: Callable[..., Any]) -> bool:
    """Whether the fixture ``name`` gives a call of the cluster to the event loop, or to ``test`` to await."""
    source = _read_source(fixture)
    is_awaited = RETURNED_METHOD.search(source) and re.search(
        rf"\bawait {re.escape(name)}\b(?![.(])", _read_source(test)
    )
    return bool(is_awaited or SCHEDULED_METHOD.search(source))


@lru_cache(maxsize=256)
def _read_source(function: Callable[..., Any]) -> str:
    try:
        return inspect.getsource(function)
    except OSError, TypeError:
        return ""
