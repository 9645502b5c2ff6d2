"""Decides where a kubelet's work runs: inline in the actor's handler, or in tasks.

Inline work makes thousands of simulated nodes affordable. If the runtime does I/O, the work runs in tasks, so that the
handler waits neither for the runtime nor for the API server. The seeded simulation runs both dispatchers.
"""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any, ClassVar, Protocol

from actors import Context
from orchestrator.kubelet.pods.worker import PodWorker
from orchestrator.kubelet.runtime.runtime import Runtime


class Dispatcher(Protocol):
    uses_tasks: ClassVar[bool]

    def run(self, work: Coroutine[Any, Any, None], name: str) -> Awaitable[None]:
        """Run work that calls the runtime or the API server. The work may still be under way afterwards."""

    def run_in_turn(self, work: Callable[..., Awaitable[object]], *arguments: object) -> Awaitable[object]:
        """Like ``run`` for the work of the pod watch, which begins when all earlier work of the watch has ended."""

    def is_turn_taken(self) -> bool:
        """Whether ``run_in_turn`` would have to wait."""

    async def reply_with[T](self, work: Coroutine[Any, Any, T], name: str) -> T:
        """Answer the current message with the result of the work. The handler must return this method's result."""

    async def read_files[T](self, read: Callable[[], T]) -> T:
        """Call a function that blocks."""

    def get_worker_class(self) -> type[PodWorker]: ...


class InlineDispatcher:
    """Starts no tasks, and no threads, which virtual time could not wait for. All kubelets share one instance."""

    uses_tasks: ClassVar[bool] = False

    def run(self, work: Coroutine[Any, Any, None], name: str) -> Awaitable[None]:
        return work

    def run_in_turn(self, work: Callable[..., Awaitable[object]], *arguments: object) -> Awaitable[object]:
        return work(*arguments)

    def is_turn_taken(self) -> bool:
        return False

    async def reply_with[T](self, work: Coroutine[Any, Any, T], name: str) -> T:
        return await work

    async def read_files[T](self, read: Callable[[], T]) -> T:
        return read()

    def get_worker_class(self) -> type[PodWorker]:
        return PodWorker


class TaskDispatcher:
    """Starts tasks that belong to the kubelet's actor."""

    uses_tasks: ClassVar[bool] = True

    def __init__(self, context: Context) -> None:
        self._context = context
        self._turns = asyncio.Lock()

    async def run(self, work: Coroutine[Any, Any, None], name: str) -> None:
        self._context.task(work, name)

    async def run_in_turn(self, work: Callable[..., Awaitable[object]], *arguments: object) -> None:
        self._context.task(self._take_turn(work, arguments), "pod watch")

    async def _take_turn(self, work: Callable[..., Awaitable[object]], arguments: tuple[object, ...]) -> None:
        async with self._turns:
            await work(*arguments)

    def is_turn_taken(self) -> bool:
        return self._turns.locked()

    async def reply_with[T](self, work: Coroutine[Any, Any, T], name: str) -> T:
        return self._context.later(work, name)

    async def read_files[T](self, read: Callable[[], T]) -> T:
        return await asyncio.to_thread(read)

    def get_worker_class(self) -> type[PodWorker]:
        from orchestrator.kubelet.pods.task_worker import TaskPodWorker

        return TaskPodWorker


INLINE_DISPATCHER = InlineDispatcher()


def choose_dispatcher(runtime: Runtime, context: Context) -> Dispatcher:
    return TaskDispatcher(context) if runtime.does_io else INLINE_DISPATCHER
