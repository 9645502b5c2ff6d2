"""A cluster for code without an event loop: it runs in its own thread, and each call blocks until it is done."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Callable
from types import TracebackType

from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.embedding.proxies.cluster_proxy import BlockingFaults as BlockingFaults
from orchestrator.embedding.proxies.cluster_proxy import ClusterProxy
from orchestrator.embedding.proxies.portal import Portal
from orchestrator.embedding.verbs import ClusterVerbs, get_runtime


class BlockingCluster(ClusterProxy):
    """A cluster with the verbs of ``Cluster``, each of which blocks its caller: ``with Cluster.start(nodes=3) as
    cluster``.

    Methods may be called from several threads and raise what the verb raises. With ``serve`` the loop is the daemon's
    (uvloop); without it asyncio's own, because virtual time needs to see which callbacks are ready.
    """

    def __init__(self, make: Callable[[], ClusterVerbs], *, serve: bool = False) -> None:
        self._make_cluster = make
        self._new_loop = create_event_loop if serve else asyncio.SelectorEventLoop
        self._started = threading.Event()
        self._failure: BaseException | None = None
        self._stopping: asyncio.Event
        self._thread = threading.Thread(target=self._run_thread, name="podium cluster", daemon=True)
        self._thread.start()
        self._started.wait()
        self._raise_thread_failure()

    def _run_thread(self) -> None:
        try:
            with asyncio.Runner(loop_factory=self._new_loop) as runner:
                runner.run(self._run_until_stopped())
        except BaseException as failure:
            self._failure = failure
        finally:
            self._started.set()

    async def _run_until_stopped(self) -> None:
        self._stopping = asyncio.Event()
        cluster = self._make_cluster()
        async with cluster:
            super().__init__(cluster, Portal(asyncio.get_running_loop()))
            self._started.set()
            await self._stopping.wait()

    def stop(self) -> None:
        """Stop the cluster and its thread. A second call does nothing."""
        if self._thread.is_alive():
            self._portal.loop.call_soon_threadsafe(self._stopping.set)
            self._thread.join()
        self._raise_thread_failure()

    def _raise_thread_failure(self) -> None:
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure

    def __enter__(self) -> BlockingCluster:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        get_runtime(self.cluster).explain_failure(error)
        self.stop()
