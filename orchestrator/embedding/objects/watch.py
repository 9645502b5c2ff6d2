"""The result of ``cluster.watch``: it collects changes from its creation on, also while nobody reads them."""

import asyncio
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable
from contextlib import aclosing, suppress
from functools import partial
from typing import Any, Self

from orchestrator.client.errors import TransportError
from orchestrator.client.reflector import WatchQuery
from orchestrator.embedding.kind_names import UnknownKind
from orchestrator.embedding.runtime import EmbeddedRuntime
from orchestrator.embedding.virtual_time.clock import running_loop
from orchestrator.embedding.watching import WatchEvent, watch_changes

MAX_UNREAD_EVENTS = 10_000
"""Further changes wait in the store's history. If the store compacts them, the reader gets a ``StatusError`` 410."""
QueryResolver = Callable[[], Awaitable[WatchQuery]]


class _Collector:
    """The task that fills a watch's queue. It has no reference to the watch, so a forgotten watch is finalized."""

    def __init__(self, runtime: EmbeddedRuntime, resolve_query: QueryResolver, revision: int) -> None:
        self._events: asyncio.Queue[WatchEvent] = asyncio.Queue(MAX_UNREAD_EVENTS)
        self._has_reader, self._has_news = asyncio.Event(), asyncio.Event()
        collecting = self._collect_events(runtime, resolve_query, revision or runtime.get_revision())
        self.task = runtime.watch_tasks.start(collecting, "watch")
        self.task.add_done_callback(lambda _: self._has_news.set())

    async def _collect_events(self, runtime: EmbeddedRuntime, resolve_query: QueryResolver, revision: int) -> None:
        try:
            query = await resolve_query()
        except UnknownKind:  # The program may define the kind before it reads the first event.
            await self._has_reader.wait()
            query = await resolve_query()
        async with aclosing(watch_changes(runtime.system, runtime.client, query, revision)) as changes:
            async for event in changes:
                await self._events.put(event)
                self._has_news.set()

    async def take_event(self) -> WatchEvent | None:
        """The next event, or None if the task was cancelled. Raises the task's exception after the last event."""
        self._has_reader.set()
        while self._events.empty():
            if self.task.done():
                return None if self.task.cancelled() else self.task.result()
            self._has_news.clear()
            await self._has_news.wait()
        return self._events.get_nowait()


class Watch(AsyncGenerator[WatchEvent]):
    """An iterator over changes. It ends with ``aclose``, an ``async with`` block or a cancelled ``async for``."""

    def __init__(self, runtime: EmbeddedRuntime, resolve_query: QueryResolver, revision: int) -> None:
        self._runtime = runtime
        self._start_collector = partial(_Collector, runtime, resolve_query, revision)
        self._is_closed = False
        self._collector: _Collector | None = None
        if runtime.usable.is_set() and running_loop() is not None:
            self._collector = self._start_collector()

    def __aiter__(self) -> AsyncIterator[WatchEvent]:
        return _ClosingIterator(self)

    async def asend(self, value: None) -> WatchEvent:
        event = None
        if not self._is_closed:
            self._collector = self._collector or self._start_collector()
            with self._runtime.request_time_context():
                event = await self._collector.take_event()
        if self._is_closed:
            raise StopAsyncIteration
        if event is None:
            raise TransportError("watch", "that its cluster or its test has ended")
        return event

    async def athrow(self, error: Any, value: Any = None, traceback: Any = None) -> WatchEvent:
        await self.aclose()
        raise value if isinstance(value, BaseException) else error

    async def aclose(self) -> None:
        self._is_closed = True
        if self._collector is not None and self._collector.task.cancel():
            with self._runtime.request_time_context():
                await asyncio.wait([self._collector.task])

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.aclose()

    def __del__(self) -> None:
        if self._collector is None or (task := self._collector.task).done():
            return
        if running_loop() is task.get_loop():
            task.cancel()
        else:
            with suppress(RuntimeError):  # A deterministic loop refuses. The task then ends with its cluster.
                task.get_loop().call_soon_threadsafe(task.cancel)


class _ClosingIterator(AsyncIterator[WatchEvent]):
    """Closes the watch if its loop is cancelled. After a single ``anext`` that times out, the watch stays open."""

    def __init__(self, watch: Watch) -> None:
        self._watch = watch

    async def __anext__(self) -> WatchEvent:
        try:
            return await anext(self._watch)
        except asyncio.CancelledError:
            await self._watch.aclose()
            raise

    async def aclose(self) -> None:
        await self._watch.aclose()
