"""A proxy for a ``Cluster``: the generated members, and the few members that lead to other proxies."""

from __future__ import annotations

from collections.abc import AsyncIterator, Coroutine
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING, Any, TypeVar, cast

from actors.deprecation.members import DeprecatedAlias, DeprecatedAttribute, HasDeprecatedMembers
from orchestrator.embedding.cluster import Fork
from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.proxies.forwarding import Proxy
from orchestrator.embedding.proxies.members import ClusterMembers, FaultMembers
from orchestrator.embedding.proxies.portal import Portal
from orchestrator.embedding.verbs import ClusterVerbs

if TYPE_CHECKING:
    from orchestrator.embedding.blocking import BlockingCluster

T = TypeVar("T")


class BlockingFaults(FaultMembers):
    """The ``faults`` of a cluster's proxy."""

    def __init__(self, cluster: ClusterProxy, faults: Faults) -> None:
        super().__init__(faults, cluster._portal, awaitable=cluster._is_awaitable)
        self.call = cluster.call
        self.injecting = faults

    suffer = DeprecatedAlias("run_plan")
    suffered = DeprecatedAttribute("history")


class ClusterProxy(ClusterMembers, HasDeprecatedMembers):
    """Has every member of the running ``cluster``, including those that a subclass adds."""

    def __init__(self, cluster: ClusterVerbs, portal: Portal, *, awaitable: bool = False) -> None:
        super().__init__(cluster, portal, awaitable=awaitable)
        self.cluster = cluster
        """The asynchronous cluster; use it only in code that runs on its loop."""
        self.faults = BlockingFaults(self, cluster.faults)
        self.client = Proxy(cluster.client, portal, awaitable=awaitable)

    @property
    def injecting(self) -> Faults:
        """The faults of the asynchronous cluster."""
        return self.cluster.faults

    def call(self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run ``coroutine`` on the cluster's loop and return its result."""
        return self._portal.call(coroutine)

    def fork(self, at: int | str = 0, *, serve: bool = False) -> BlockingCluster:
        """A copy of the cluster that runs in its own thread: ``with cluster.fork() as copy``."""
        from orchestrator.embedding.blocking import BlockingCluster  # That module imports this module.

        if self._will_caller_await():
            return cast(BlockingCluster, self._fork_on_running_loop(at, serve=serve))
        return BlockingCluster(self.call(self._target._prepare_fork(at, serve=serve)))

    @asynccontextmanager
    async def _fork_on_running_loop(self, at: int | str, *, serve: bool) -> AsyncIterator[Fork]:
        create_fork = await self._portal.call_async(self._target._prepare_fork(at, serve=serve))
        async with create_fork() as copy:
            yield copy

    asked = DeprecatedAlias("list_requests")
    suffer = DeprecatedAlias("run_plan")


def get_portal(cluster: ClusterProxy) -> Portal:
    """The way into the loop of ``cluster``, for Podium's own tools."""
    return cluster._portal


def run_on_cluster(cluster: ClusterProxy, coroutine: Coroutine[Any, Any, Any]) -> Any:
    """Run ``coroutine`` like a method of ``cluster``: the result is a coroutine if the caller awaits these methods."""
    return cluster._portal.call_async(coroutine) if cluster._will_caller_await() else cluster.call(coroutine)
