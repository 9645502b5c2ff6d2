"""One cluster for many tests: it runs in its own thread, and each test gets a namespace of its own."""

import copy
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from orchestrator.apimachinery.errors import StatusError
from orchestrator.embedding.blocking import BlockingCluster, ClusterProxy, get_portal
from orchestrator.embedding.faults import describe
from orchestrator.embedding.verbs import ClusterVerbs, get_runtime
from orchestrator.kubelet.runtime.notices import Cause


class NamespacedCluster(ClusterProxy):
    """The shared cluster with a new namespace as the default of every method. ``awaited`` is for async code."""

    def __init__(self, blocking: BlockingCluster, namespace: str, *, awaited: bool, folder: Path | None = None) -> None:
        view = copy.copy(blocking.cluster)  # The copy has the same runtime.
        view.namespace = self._own_namespace = namespace
        view.folder = blocking.folder = folder  # Sharing this setting is safe, because tests run one at a time.
        super().__init__(view, get_portal(blocking), awaitable=awaited)
        blocking.apply({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
        blocking.wait("serviceaccount/default", "exists", namespace=namespace)

    def delete_own_namespace(self) -> None:
        """Delete the namespace without waiting until it is gone. Its Services go at once, to free their NodePorts."""
        for service in self.call(self.cluster.list("services", namespace=self._own_namespace)):
            with suppress(StatusError):  # The namespace's deletion removes a Service that this request does not.
                self.call(self.cluster.delete("service", service.metadata.name, namespace=self._own_namespace))
        if self.call(self.cluster.find("namespace", self._own_namespace)) is not None:
            self.call(self.cluster.delete("namespace", self._own_namespace))


@contextmanager
def restore_afterwards(shared: ClusterProxy) -> Iterator[None]:
    """End the faults, behaviours, controllers, programs and watches that begin within this context."""
    checkpoint = get_portal(shared).call_function(lambda: Checkpoint(shared.cluster))
    try:
        yield
    finally:
        shared.call(checkpoint.restore())


class Checkpoint:
    """What is in force in a cluster before a test, for example because a fixture of the module has set it up."""

    def __init__(self, cluster: ClusterVerbs) -> None:
        self._cluster = cluster
        self._runtime = runtime = get_runtime(cluster)
        self._rules = runtime.rules
        self._faults = list(runtime.standing_faults)
        self._fault_count = runtime.fault_count
        self._unreachable_nodes = self._find_unreachable_nodes()
        self._powered_off = set(runtime.off)
        self._controller_count = len(runtime.own_controllers)
        self._stopped_controllers = set(runtime.stopped_controllers)
        self._guest_count = len(runtime.guests)
        self._watch_tasks = set(runtime.watch_tasks)

    async def restore(self) -> None:
        """Raises the exception that a program beside the cluster has ended with."""
        runtime = self._runtime
        if runtime.rules != self._rules:
            runtime.behave(*self._rules)
        for task in set(runtime.watch_tasks) - self._watch_tasks:
            task.cancel()
        with runtime.let_time_pass():
            if runtime.fault_count != self._fault_count:
                await self._restore_faults()
            while len(runtime.own_controllers) > self._controller_count:
                await runtime.system.stop_actor(runtime.own_controllers.pop())
            for name in sorted(runtime.stopped_controllers ^ self._stopped_controllers):
                await runtime.switch_controller(name, is_running=name not in self._stopped_controllers)
            await runtime.guests.stop(keep=self._guest_count)

    async def _restore_faults(self) -> None:
        faults, runtime = self._cluster.faults, self._runtime
        unreachable_nodes = self._find_unreachable_nodes() - self._unreachable_nodes
        await faults.heal()
        await self._cluster.wait("namespace/default", "exists")  # The test may have killed the API server.
        for node in sorted(runtime.off - self._powered_off):
            await faults.revive(node)
        for node in sorted(unreachable_nodes):
            await self._cluster.wait(f"node/{node}", "Ready")
        for fault in self._faults:
            await faults.do(fault)
        inherited = tuple(map(describe, self._faults))  # These faults may yet match a request of a later test.
        runtime.record.discard(Cause.FAULT, lambda text: text.endswith(inherited))

    def _find_unreachable_nodes(self) -> set[str]:
        return set(filter(self._runtime.is_node_unreachable, self._runtime.node_names()))
