"""Wraps the methods of ``cluster.faults`` as methods of other classes, with the same arguments."""

from __future__ import annotations

from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any, Concatenate, ParamSpec, TypeVar

from orchestrator.embedding.injection import Faults

P = ParamSpec("P")
T = TypeVar("T")
Method = Callable[Concatenate[Faults, P], Coroutine[Any, Any, T]]


def of_faults(method: Method[P, T]) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A method that calls ``method`` on the attribute ``faults`` of its object."""

    @wraps(method)
    async def call(owner: Any, /, *args: P.args, **options: P.kwargs) -> T:
        return await method(owner.faults, *args, **options)

    return call


def blocking(method: Method[P, T]) -> Callable[Concatenate[Any, P], T]:
    """A blocking wrapper of ``method``: it calls it on ``owner.injecting`` and runs it with ``owner.call``."""

    @wraps(method)
    def call(owner: Any, /, *args: P.args, **options: P.kwargs) -> T:
        done: T = owner.call(method(owner.injecting, *args, **options))
        return done

    return call
