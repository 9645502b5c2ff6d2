"""Waits for the changes of a copy that take time without any write: evictions, and pods that start or stop."""

from __future__ import annotations

from collections.abc import Callable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import DAEMONSETS, NODES, PODS, REPLICASETS, STATEFULSETS
from orchestrator.controllers.nodes.taints import tolerates
from orchestrator.embedding.forks.restoring import POLL_SECONDS, START_SECONDS, has_ended, sum_probe_delays
from orchestrator.embedding.goal import find_condition
from orchestrator.embedding.unmet import Evidence, Unmet, is_ready
from orchestrator.embedding.verbs import ClusterVerbs, get_runtime

UNREACHABLE_TAINT = "node.kubernetes.io/unreachable"
NODE_LOSS_SECONDS = 15.0
"""How long after a node's last change of readiness its eviction may begin."""


async def wait_until_settled(cluster: ClusterVerbs, seconds: float) -> None:
    """Raises ``Unmet`` if a change is still pending after ``seconds``."""
    end = cluster.age() + seconds
    while True:
        await cluster.settle(timeout=max(end - cluster.age(), POLL_SECONDS))
        if not (pending := await find_pending_change(cluster)):
            return
        while pending:
            if cluster.age() >= end:
                raise Unmet("the copy", "to settle", seconds, Evidence(None, obstacle=pending), cluster.replay)
            await cluster.advance(POLL_SECONDS)
            pending = await find_pending_change(cluster)


async def find_pending_change(cluster: ClusterVerbs) -> str:
    """What will change when time passes; "" if nothing will."""
    runtime, now = get_runtime(cluster), cluster.system.clock.time()
    nodes = {node["metadata"]["name"]: node for node in (await cluster.client.list(NODES)).objects()}
    for pod in (await cluster.client.list(PODS)).objects():
        meta, node = pod["metadata"], nodes.get(pod["spec"].get("nodeName"))
        if node is None:
            continue
        if runtime.is_node_unreachable(node["metadata"]["name"]):
            activity = "awaits its eviction" if _awaits_eviction(pod, node, now) else ""
        else:
            activity = _describe_transition(pod, now, runtime.compute_start_seconds)
        if activity:
            return f"pod {meta['namespace']}/{meta['name']} {activity}"
    for kind in (REPLICASETS, STATEFULSETS, DAEMONSETS):
        for workload in (await cluster.client.list(kind)).objects():
            status, meta = workload["status"], workload["metadata"]
            ready = status.get("readyReplicas", status.get("numberReady", 0))
            if ready > status.get("availableReplicas", status.get("numberAvailable", 0)):
                return f"{kind.kind.lower()} {meta['namespace']}/{meta['name']} waits for minReadySeconds"
    return ""


def _awaits_eviction(pod: Object, node: Object, now: float) -> bool:
    """Whether the loss of ``node`` will still change the pod. Kubernetes evicts nothing if too many nodes are lost."""
    ready = find_condition(node, "Ready") or {}
    if has_ended(pod) or "lastTransitionTime" not in ready:
        return False
    if ready["status"] == "True" or now < parse_time(ready["lastTransitionTime"]) + NODE_LOSS_SECONDS:
        return True
    taints = {(taint["key"], taint["effect"]) for taint in node["spec"].get("taints") or ()}
    return (UNREACHABLE_TAINT, "NoExecute") in taints and not any(
        tolerates(toleration, UNREACHABLE_TAINT, "", "NoExecute") and "tolerationSeconds" not in toleration
        for toleration in pod["spec"].get("tolerations") or ()
    )


def _describe_transition(pod: Object, now: float, compute_start_seconds: Callable[[str, dict[str, str]], float]) -> str:
    """Whether the pod is within the time that its start or its stop may take; "" if it is not."""
    meta, spec = pod["metadata"], pod["spec"]
    if "deletionTimestamp" in meta:
        return "is stopping" if meta.get("deletionGracePeriodSeconds") else ""
    if has_ended(pod) or is_ready(pod):
        return ""
    containers = (*(spec.get("initContainers") or ()), *spec["containers"])
    delays = sum(compute_start_seconds(container["image"], meta.get("labels") or {}) for container in containers)
    started = parse_time(pod["status"].get("startTime") or meta["creationTimestamp"])
    return "is starting" if now < started + START_SECONDS + sum_probe_delays(pod) + delays else ""
