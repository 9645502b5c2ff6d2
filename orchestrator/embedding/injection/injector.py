"""Fault injection: ``cluster.faults`` makes parts of an embedded cluster fail, and repairs them."""

from collections.abc import Sequence

from orchestrator.embedding import faults
from orchestrator.embedding.faults import Fault
from orchestrator.embedding.injection.faulty_cluster import FAULT_ACTOR_PATH, FaultyCluster
from orchestrator.embedding.injection.node_taint import set_out_of_service
from orchestrator.embedding.plan import KillOne, Plan
from orchestrator.embedding.virtual_time.advancing_transport import TimePassingContext
from orchestrator.kubelet.runtime.notices import Cause


class Faults:
    """The faults of one cluster. Each method returns when its fault is in effect.

    Faults of requests hit both components and HTTPS clients. ``who`` is a shell pattern of users, such as
    ``system:node:*``, or of User-Agents, such as ``kubectl*``; ``verb`` names one or more verbs (``create,patch``);
    ``path`` is a pattern of resources (``pods``) or URL paths (``*/pods/web-*``). A fault ends after ``times`` effects;
    0: it stays until ``heal``. Methods that name a node raise ``NoSuchNode``.
    """

    def __init__(self, cluster: FaultyCluster, passing: TimePassingContext) -> None:
        self._cluster = cluster
        self._passing = passing
        self.off = cluster.off
        """Nodes without power."""
        self.history = cluster.fault_history
        """The newest faults, a line each: when and what."""
        self.counts = cluster.counts
        """How often each fault was injected, and how often each of its effects occurred."""

    async def do(self, fault: Fault) -> bool:
        """Inject ``fault``, one of ``orchestrator.embedding.faults``. False: there was nothing to kill or cut."""
        with self._passing():
            return await self._cluster.inject(fault)

    async def kill(self, what: str) -> bool:
        """Crash the actor at a path, or cut a machine's power and taint its node as out of service.

        With the taint Kubernetes deletes the node's pods at once; after ``power_off`` the control plane has to detect
        the loss. ``revive`` undoes both.
        """
        if self._cluster.is_actor_path(what):
            return await self.do(faults.Kill(what))
        await self.do(faults.PowerOff(what))
        await set_out_of_service(self._cluster.client, what, is_tainted=True)
        return True

    async def power_off(self, node: str) -> None:
        """Cut a machine's power: its kubelet and containers end, its Node and Pod objects stay unchanged."""
        await self.do(faults.PowerOff(node))

    async def revive(self, node: str) -> None:
        """Restore a machine's power and remove the out-of-service taint of its node.

        If the Node object was deleted, the machine registers a new one.
        """
        await self.do(faults.PowerOn(node))
        await set_out_of_service(self._cluster.client, node, is_tainted=False)

    async def partition(self, nodes: str | Sequence[str]) -> None:
        """Disconnect nodes from the API server until ``heal()``. Their containers keep running."""
        await self.do(faults.Partition((nodes,) if isinstance(nodes, str) else tuple(nodes)))

    async def drop(self, share: float, who: str = "*", *, verb: str = "*", path: str = "*", times: int = 0) -> None:
        """Lose this share (0 to 1) of the requests: half of the losses hit the request, half its response."""
        await self.do(faults.Drop(share, who, verb, path, times))

    async def delay(self, seconds: float, who: str = "*", *, verb: str = "*", path: str = "*", times: int = 0) -> None:
        """Delay each request, and each response, by a random time up to ``seconds``."""
        await self.do(faults.Delay(seconds, who, verb, path, times))

    async def refuse(
        self,
        code: int,
        who: str = "*",
        *,
        verb: str = "*",
        path: str = "*",
        times: int = 0,
        retry_after: int = 0,
        message: str = "",
    ) -> None:
        """Answer requests with an HTTP error, such as 409, 429 with ``retry_after`` seconds, 500 or 503.

        410 for the verb ``watch`` is an expired revision.
        """
        await self.do(faults.Refuse(code, who, verb, path, times, retry_after, message))

    async def time_out(
        self,
        seconds: float,
        who: str = "*",
        *,
        applied: bool = False,
        verb: str = "*",
        path: str = "*",
        times: int = 0,
    ) -> None:
        """Answer requests with 504 after ``seconds``. ``applied``: the server performs them nevertheless."""
        await self.do(faults.TimeOut(seconds, applied, who, verb, path, times))

    async def fail_write(
        self, effect: str, who: str = "*", *, verb: str = "*", path: str = "*", fields: str = "", nth: int = 1
    ) -> None:
        """Fail the ``nth`` matching write of an HTTPS client that changes something, including all ``fields``.

        ``effect`` is "withhold" (apply it, and do not respond until ``heal``), "lose" (apply it, and respond with 504),
        "delay" (apply it, and respond a second after its watch event) or "reject" (409 if it has a resource version,
        else 500). ``fields`` is as ``spec.replicas,metadata.labels``.
        """
        await self.do(faults.FailWrite(effect, who, verb, path, tuple(fields.replace(",", " ").split()), nth))

    async def fail_pod(
        self,
        effect: str,
        pod: str = "*",
        *,
        selector: str = "",
        after: float = 0.0,
        times: int = 1,
        phase: str = "Running",
        container: str = "",
        seconds: float = 0.0,
    ) -> None:
        """Hit the first matching pod that stays in ``phase`` for ``after`` seconds. The pod need not exist yet.

        ``pod`` is a shell pattern of ``NAME`` (outside kube-system) or ``NAMESPACE/NAME``; ``selector`` selects labels.
        The ``effect`` on the pod is "evict" (node pressure), "preempt", "drain" (the Eviction API), "delete" or
        "oom-kill" (of ``container``, by default the first). On its node: "kill-node", "shut-down-node" (gracefully),
        "power-off" or "partition", for ``seconds`` if given. On its open streams: "cut-streams", "stall-streams" or
        "end-logs". "outage" stops the API server for ``seconds``. ``counts[effect]`` counts the hits.
        """
        await self.do(faults.FailPod(effect, pod, selector, after, times, phase, container, seconds))

    async def hold_watch(self, resource: str, who: str = "*") -> None:
        """Hold back the watch events of ``resource`` from HTTPS clients, and deliver them at ``heal``."""
        await self.do(faults.HoldWatch(resource, who))

    async def old_list(self, resource: str, revision: int, who: str = "*") -> None:
        """Answer HTTPS lists of ``resource`` from an earlier revision, if they accept any (``resourceVersion=0``)."""
        await self.do(faults.OldList(resource, revision, who))

    async def outage(self, seconds: float, who: str = "*") -> None:
        """Break all connections and watches; for ``seconds`` there is no API server. Returns when the outage begins."""
        await self.do(faults.Outage(seconds, who))

    async def cut_watches(self, resource: str = "*", who: str = "*", *, silent: bool = False) -> bool:
        """End open watches, ``silent`` without notifying the watcher. False: there was none.

        A subresource selects streams instead: ``pods/log``, ``pods/exec``, or ``pods/*`` for all.
        """
        return await self.do(faults.CutWatches(resource, silent, who))

    async def slow_disk(self, seconds: float) -> None:
        """Delay each append to the log by a random time up to ``seconds``."""
        await self.do(faults.SlowDisk(seconds))

    async def fail_pull(self, image: str, message: str = "manifest unknown") -> None:
        """Make pulls of images that match the shell pattern ``image`` fail with ``message``."""
        await self.do(faults.FailPull(image, message))

    async def clock_skew(self, node: str, seconds: float) -> None:
        """Set a node's wall clock ahead by ``seconds``, or behind when negative."""
        await self.do(faults.ClockSkew(node, seconds))

    async def run_plan(self, plan: Plan) -> list[str]:
        """Inject each fault of ``plan`` at its time, then heal everything and restore power.

        Returns a line for each fault: when and what. Raises ``ValueError`` for an unknown kind of fault.
        """
        cluster = self._cluster
        clock = cluster.system.clock
        start_time = clock.monotonic()
        lines: list[str] = []

        async def inject(fault: Fault) -> None:
            lines.append(f"{clock.monotonic() - start_time:7.3f} s  {faults.describe(fault)}")
            await self.do(fault)

        with self._passing(), cluster.record.ignore(Cause.FAULT):  # A random fault need not match a request.
            for step in plan.steps(cluster.node_names()):
                await clock.sleep(max(start_time + step.at - clock.monotonic(), 0.0))
                fault = step.fault
                await inject(faults.Kill(self._pick_actor_path(fault.share)) if isinstance(fault, KillOne) else fault)
            for node in sorted(self.off):
                await inject(faults.PowerOn(node))
            await inject(faults.Heal())
        return lines

    def _pick_actor_path(self, share: float) -> str:
        """The path of a running actor, chosen by ``share`` (0: the first, near 1: the last). Never the injector."""
        paths = [path for path in self._cluster.system.cells if path and path != FAULT_ACTOR_PATH]
        return paths[int(share * len(paths))]

    async def heal(self) -> None:
        """End every fault except lost power."""
        await self.do(faults.Heal())
