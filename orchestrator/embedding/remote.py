"""Calls the methods of an object that lives on another event loop."""

from __future__ import annotations

import inspect
from collections.abc import Callable, Coroutine
from typing import Any


class CrossLoopProxy:
    """A proxy for ``target`` that passes the coroutines of its async methods to ``run``."""

    def __init__(self, target: Any, run: Callable[[Coroutine[Any, Any, Any]], Any]) -> None:
        self._target = target
        self._run = run

    def __getattr__(self, name: str) -> Any:
        attribute = getattr(self._target, name)
        if not inspect.iscoroutinefunction(attribute):
            return attribute
        return lambda *args, **options: self._run(attribute(*args, **options))
