"""A cluster for code without an event loop: it runs in its own thread, and each call blocks until it is done."""

from __future__ import annotations

import asyncio
import builtins
import threading
from collections.abc import Callable, Coroutine, Iterator
from types import TracebackType
from typing import TYPE_CHECKING, Any, TypeVar

from actors.deprecation.members import DeprecatedAlias, DeprecatedAttribute, HasDeprecatedMembers
from orchestrator.cluster.host.loop import create_event_loop
from orchestrator.embedding.fields import Fields
from orchestrator.embedding.goal import Goal
from orchestrator.embedding.injection.fault_delegation import make_blocking_fault_method
from orchestrator.embedding.injection.injector import Faults
from orchestrator.embedding.manifests import Manifest
from orchestrator.embedding.remote import CrossLoopProxy
from orchestrator.embedding.request_log import LoggedRequest
from orchestrator.embedding.verbs import ClusterVerbs
from orchestrator.embedding.virtual_time.guest import Guest
from orchestrator.embedding.watching import WatchEvent
from orchestrator.embedding.webhooks import WebhookServing
from orchestrator.kubelet.runtime.behaviour import Rule

if TYPE_CHECKING:
    from orchestrator.embedding.forks.recorded import Skipped

T = TypeVar("T")


class BlockingCluster(HasDeprecatedMembers):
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
        self._loop: asyncio.AbstractEventLoop
        self._stopping: asyncio.Event
        self.cluster: ClusterVerbs
        """The asynchronous cluster; use it only in code that runs on its loop."""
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
        self._loop, self._stopping = asyncio.get_running_loop(), asyncio.Event()
        cluster = self._make_cluster()
        async with cluster:
            self.cluster = cluster
            self.faults = BlockingFaults(self, cluster.faults)
            self.client = CrossLoopProxy(cluster.client, self.call)
            """The typed client. Its methods block."""
            self._started.set()
            await self._stopping.wait()

    def stop(self) -> None:
        """Stop the cluster and its thread. A second call does nothing."""
        if self._thread.is_alive():
            self._loop.call_soon_threadsafe(self._stopping.set)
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
        self.stop()

    def call(self, coroutine: Coroutine[Any, Any, T]) -> T:
        """Run ``coroutine`` on the cluster's loop and return its result."""
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()

    def fork(self, at: int | str = 0, *, serve: bool = False) -> BlockingCluster:
        """A copy of the cluster that runs in its own thread: ``with cluster.fork() as copy``."""
        source: Any = self.cluster  # This is a ``Cluster``; importing that class here would be circular.
        return BlockingCluster(self.call(source._prepare_fork(at, serve=serve)))

    @property
    def skipped(self) -> builtins.list[Skipped]:
        """What could not be copied, each with the reason. Only for a copy that ``fork`` has made."""
        copy: Any = self.cluster
        return list(copy.skipped)

    def changes(self, within: float = 600.0) -> builtins.list[str]:
        """What became of the pods of each workload. Only for a copy that ``fork`` has made."""
        copy: Any = self.cluster
        return self.call(copy.changes(within))

    def apply(self, manifest: Manifest, *, namespace: str = "") -> builtins.list[Fields]:
        return self.call(self.cluster.apply(manifest, namespace=namespace))

    def get(self, what: str, name: str = "", *, namespace: str = "") -> Fields:
        return self.call(self.cluster.get(what, name, namespace=namespace))

    def find(self, what: str, name: str = "", *, namespace: str = "") -> Fields | None:
        return self.call(self.cluster.find(what, name, namespace=namespace))

    def list(
        self, what: str, *, namespace: str | None = "", selector: str = "", fields: str = "", **labels: str
    ) -> builtins.list[Fields]:
        return self.call(self.cluster.list(what, namespace=namespace, selector=selector, fields=fields, **labels))

    def delete(self, what: str, name: str = "", *, namespace: str = "", **options: Any) -> None:
        self.call(self.cluster.delete(what, name, namespace=namespace, **options))

    def watch(self, what: str, **options: Any) -> Iterator[WatchEvent]:
        """Every change in order. The watch ends when the iterator is closed."""
        changes = self.cluster.watch(what, **options)
        try:
            while True:
                yield self.call(_next_event(changes))
        finally:
            self.call(_close_watch(changes))

    def why(self, what: str, name: str = "", *, namespace: str = "", chain: bool = False) -> str:
        return self.call(self.cluster.why(what, name, namespace=namespace, chain=chain))

    def wait(self, what: str, goal: Goal = "Ready", *, namespace: str = "", timeout: float = 60.0) -> Fields | None:
        return self.call(self.cluster.wait(what, goal, namespace=namespace, timeout=timeout))

    def kubeconfig(self, *, namespace: str = "") -> str:
        return self.cluster.kubeconfig(namespace=namespace)

    def list_requests(self, who: str = "*", *, verb: str = "*", path: str = "*") -> builtins.list[LoggedRequest]:
        return self.cluster.list_requests(who, verb=verb, path=path)

    asked = DeprecatedAlias("list_requests")

    def beside(self, program: Coroutine[Any, Any, Any], **options: Any) -> Guest:
        return self.call(self.cluster.beside(program, **options))

    def webhooks(self, port: int = 0) -> WebhookServing:
        return self.cluster.webhooks(port)

    def advance(self, seconds: float = 0.0, **spans: float) -> None:
        self.call(self.cluster.advance(seconds, **spans))

    def settle(self, **options: float) -> None:
        self.call(self.cluster.settle(**options))

    def pause(self, seconds: float) -> None:
        self.call(self.cluster.pause(seconds))

    def behave(self, *rules: Rule) -> None:
        self._loop.call_soon_threadsafe(self.cluster.behave, *rules)

    # The methods of ``faults``, under their short names

    @property
    def injecting(self) -> Faults:
        return self.cluster.faults

    do = make_blocking_fault_method(Faults.do)
    kill = make_blocking_fault_method(Faults.kill)
    power_off = make_blocking_fault_method(Faults.power_off)
    revive = make_blocking_fault_method(Faults.revive)
    partition = make_blocking_fault_method(Faults.partition)
    drop = make_blocking_fault_method(Faults.drop)
    delay = make_blocking_fault_method(Faults.delay)
    refuse = make_blocking_fault_method(Faults.refuse)
    time_out = make_blocking_fault_method(Faults.time_out)
    fail_write = make_blocking_fault_method(Faults.fail_write)
    hold_watch = make_blocking_fault_method(Faults.hold_watch)
    old_list = make_blocking_fault_method(Faults.old_list)
    outage = make_blocking_fault_method(Faults.outage)
    cut_watches = make_blocking_fault_method(Faults.cut_watches)
    slow_disk = make_blocking_fault_method(Faults.slow_disk)
    fail_pull = make_blocking_fault_method(Faults.fail_pull)
    clock_skew = make_blocking_fault_method(Faults.clock_skew)
    run_plan = make_blocking_fault_method(Faults.run_plan)
    suffer = DeprecatedAlias("run_plan")
    heal = make_blocking_fault_method(Faults.heal)


class BlockingFaults:
    """The ``cluster.faults`` of a blocking cluster: the methods of ``Faults``, each of which blocks its caller."""

    def __init__(self, cluster: BlockingCluster, faults: Faults) -> None:
        self.call = cluster.call
        self.injecting = faults
        self.off = faults.off
        self.history = faults.history
        self.counts = faults.counts

    suffered = DeprecatedAttribute("history")

    do = make_blocking_fault_method(Faults.do)
    kill = make_blocking_fault_method(Faults.kill)
    power_off = make_blocking_fault_method(Faults.power_off)
    revive = make_blocking_fault_method(Faults.revive)
    partition = make_blocking_fault_method(Faults.partition)
    drop = make_blocking_fault_method(Faults.drop)
    delay = make_blocking_fault_method(Faults.delay)
    refuse = make_blocking_fault_method(Faults.refuse)
    time_out = make_blocking_fault_method(Faults.time_out)
    fail_write = make_blocking_fault_method(Faults.fail_write)
    hold_watch = make_blocking_fault_method(Faults.hold_watch)
    old_list = make_blocking_fault_method(Faults.old_list)
    outage = make_blocking_fault_method(Faults.outage)
    cut_watches = make_blocking_fault_method(Faults.cut_watches)
    slow_disk = make_blocking_fault_method(Faults.slow_disk)
    fail_pull = make_blocking_fault_method(Faults.fail_pull)
    clock_skew = make_blocking_fault_method(Faults.clock_skew)
    run_plan = make_blocking_fault_method(Faults.run_plan)
    suffer = DeprecatedAlias("run_plan")
    heal = make_blocking_fault_method(Faults.heal)


async def _next_event(changes: Any) -> WatchEvent:
    event: WatchEvent = await anext(changes)
    return event


async def _close_watch(changes: Any) -> None:
    await changes.aclose()
