"""Proxies for objects that live on a cluster's event loop."""

import inspect
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from functools import partial, wraps
from typing import Any, Concatenate, Self, overload

from orchestrator.embedding.objects.watch import Watch
from orchestrator.embedding.proxies.portal import Portal
from orchestrator.embedding.virtual_time.clock import running_loop
from orchestrator.embedding.virtual_time.guest import Guest
from orchestrator.embedding.watching import WatchEvent


class Proxy:
    """Has the members of ``target``, and runs its methods through ``portal``.

    An async method blocks. With ``awaitable`` it returns a coroutine instead, if its caller runs on an event loop.
    """

    def __init__(self, target: Any, portal: Portal, *, awaitable: bool = False) -> None:
        self._target = target
        self._portal = portal
        self._is_awaitable = awaitable

    def __getattr__(self, name: str) -> Any:
        if name == "_target" or name.startswith("__"):
            raise AttributeError(name)
        member = getattr(self._target, name)
        is_method = inspect.ismethod(member) or inspect.iscoroutinefunction(member)
        return partial(self._call_method, member) if is_method else member

    def _will_caller_await(self) -> bool:
        return self._is_awaitable and (running_loop() is not None or self._portal.is_always_awaited)

    def _call_method(self, method: Callable[..., Any], /, *args: Any, **options: Any) -> Any:
        call = partial(method, *args, **options)
        result = call() if inspect.iscoroutinefunction(method) else self._portal.call_function(call)
        if not inspect.iscoroutine(result):
            return self._wrap_result(result)
        if self._will_caller_await():
            return self._await_method(result)
        return self._wrap_result(self._portal.call(result))

    async def _await_method(self, coroutine: Coroutine[Any, Any, Any]) -> Any:
        return self._wrap_result(await self._portal.call_async(coroutine))

    def _wrap_result(self, result: Any) -> Any:
        if isinstance(result, AsyncGenerator):
            return WatchProxy(result, self._portal)
        if isinstance(result, Guest) and self._is_awaitable and not self._portal.is_caller_inside():
            return Proxy(result, self._portal, awaitable=True)
        return result


class WatchProxy(Generator[WatchEvent]):
    """A watch for both ``for`` and ``async for``. It ends with ``close``, ``aclose`` or a ``with`` block."""

    def __init__(self, watch: AsyncGenerator[WatchEvent], portal: Portal) -> None:
        self._watch = watch
        self._portal = portal

    async def _take_event(self) -> WatchEvent:
        return await anext(self._watch)

    async def _close_watch(self) -> None:
        await self._watch.aclose()

    def send(self, value: None) -> WatchEvent:
        try:
            return self._portal.call(self._take_event())
        except StopAsyncIteration:
            raise StopIteration from None

    def throw(self, error: Any, value: Any = None, traceback: Any = None) -> WatchEvent:
        self.close()
        raise value if isinstance(value, BaseException) else error

    def close(self) -> None:
        if not self._portal.loop.is_closed():
            self._portal.call(self._close_watch())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> WatchEvent:
        return await self._portal.call_async(self._take_event())

    async def aclose(self) -> None:
        await self._portal.call_async(self._close_watch())

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.aclose()


@overload
def forward_method[**P, T](
    name: str,
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]],
) -> Callable[Concatenate[Any, P], T]: ...
@overload
def forward_method[**P](
    name: str, method: Callable[Concatenate[Any, P], Watch]
) -> Callable[Concatenate[Any, P], WatchProxy]: ...
@overload
def forward_method[**P, T](name: str, method: Callable[Concatenate[Any, P], T]) -> Callable[Concatenate[Any, P], T]: ...
def forward_method(name: str, method: Callable[..., Any]) -> Callable[..., Any]:
    """A method of a proxy with the signature and docstring of ``method``. The target may override ``method``."""

    @wraps(method)
    def call_target(proxy: Proxy, /, *args: Any, **options: Any) -> Any:
        return proxy._call_method(getattr(proxy._target, name), *args, **options)

    return call_target


def forward_attribute(name: str) -> Any:
    """A property of a proxy that reads and writes the attribute ``name`` of the target."""
    return property(
        lambda proxy: getattr(proxy._target, name), lambda proxy, value: setattr(proxy._target, name, value)
    )
