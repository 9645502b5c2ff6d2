"""A cluster for code without an event loop: it runs in its own thread, and each call blocks until it is done."""

from __future__ import annotations

import asyncio
import builtins
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from types import TracebackType
from typing import TYPE_CHECKING, Any, cast

from actors.threaded.loop_thread import LoopThread
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.proxies.forwarding import Proxy
from orchestrator.embedding.proxies.members import ClusterMembers, FaultMembers
from orchestrator.embedding.proxies.portal import Portal
from orchestrator.embedding.verbs import ClusterVerbs, get_runtime

if TYPE_CHECKING:
    from orchestrator.embedding.forks.recorded import Skipped


class BlockingFaults(FaultMembers):
    """The ``faults`` of a cluster's proxy."""

    def __init__(self, cluster: ClusterProxy, faults: Faults) -> None:
        super().__init__(faults, cluster._portal, awaitable=cluster._is_awaitable)
        self.call = cluster.call


class ClusterProxy(ClusterMembers):
    """Has every member of the running ``cluster``, including those that a subclass adds."""

    def __init__(self, cluster: ClusterVerbs, portal: Portal, *, awaitable: bool = False) -> None:
        super().__init__(cluster, portal, awaitable=awaitable)
        self.cluster = cluster
        """The asynchronous cluster; use it only in code that runs on its loop."""
        self.faults = BlockingFaults(self, cluster.faults)
        self.client = Proxy(cluster.client, portal, awaitable=awaitable)

    def call[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run ``coroutine`` on the cluster's loop and return its result."""
        return self._portal.call(coroutine)

    def fork(self, at: int | str = 0, *, serve: bool = False) -> BlockingCluster:
        """A copy of the cluster that runs in its own thread: ``with cluster.fork() as copy``."""
        if self._will_caller_await():
            return cast(BlockingCluster, self._fork_on_running_loop(at, serve=serve))
        return BlockingCluster(self.call(self._target._prepare_fork(at, serve=serve)))

    @asynccontextmanager
    async def _fork_on_running_loop(self, at: int | str, *, serve: bool) -> AsyncIterator[ClusterVerbs]:
        create_fork = await self._portal.call_async(self._target._prepare_fork(at, serve=serve))
        async with create_fork() as copy:
            yield copy

    @property
    def skipped(self) -> builtins.list[Skipped]:
        """What could not be copied, each with the reason. Only for a copy that ``fork`` has made."""
        return list(self._target.skipped)

    def changes(self, within: float = 600.0) -> builtins.list[str]:
        """What became of the pods of each workload. Only for a copy that ``fork`` has made."""
        changes: builtins.list[str] = self.call(self._target.changes(within))
        return changes


class BlockingCluster(ClusterProxy):
    """A cluster with the verbs of ``Cluster``, each of which blocks its caller: ``with Cluster.start(nodes=3) as
    cluster``.

    Methods may be called from several threads and raise what the verb raises. With ``serve`` the loop is the daemon's
    (uvloop); without it asyncio's own, because virtual time needs to see which callbacks are ready.
    """

    def __init__(self, make: Callable[[], ClusterVerbs], *, serve: bool = False) -> None:
        create_loop = create_event_loop if serve else asyncio.SelectorEventLoop
        self._thread = LoopThread("podium cluster", make, self._attach_to_cluster, create_loop)

    def _attach_to_cluster(self, cluster: ClusterVerbs) -> Portal:
        super().__init__(cluster, Portal(asyncio.get_running_loop()))
        return self._portal

    def stop(self) -> None:
        """Stop the cluster and its thread. A second call does nothing."""
        self._thread.stop()

    def __enter__(self) -> BlockingCluster:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        get_runtime(self.cluster).explain_failure(error)
        self.stop()


def get_portal(cluster: ClusterProxy) -> Portal:
    """The way into the loop of ``cluster``, for Podium's own tools."""
    return cluster._portal


def run_on_cluster(cluster: ClusterProxy, coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Run ``coroutine`` like a method of ``cluster``: the result is a coroutine if the caller awaits these methods."""
    return cluster._portal.call_async(coroutine) if cluster._will_caller_await() else cluster.call(coroutine)
