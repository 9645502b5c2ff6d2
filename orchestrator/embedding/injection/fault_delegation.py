"""Wraps the methods of ``cluster.faults`` as methods of the cluster, with the same arguments."""

from collections.abc import Callable, Coroutine
from functools import wraps
from typing import Any, Concatenate

from orchestrator.embedding.injection.injector import Faults

type Method[**P, T] = Callable[Concatenate[Faults, P], Coroutine[Any, Any, T]]


def delegate_to_faults[**P, T](method: Method[P, T]) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """A method that calls ``method`` on the attribute ``faults`` of its object."""

    @wraps(method)
    async def call_fault_method(owner: Any, /, *args: P.args, **options: P.kwargs) -> T:
        return await method(owner.faults, *args, **options)

    return call_fault_method
