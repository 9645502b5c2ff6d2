"""Waits for the changes of a copy that take time without any write: evictions, and pods that start or stop."""

from collections.abc import Callable

from orchestrator.apimachinery.conditions import (
    find_condition,
)
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.kinds import DAEMONSETS, JOBS, NODES, REPLICASETS, STATEFULSETS
from orchestrator.controllers.jobs.backoff import compute_backoff
from orchestrator.controllers.nodes.taints import NO_EXECUTE, OUT_OF_SERVICE, compute_toleration_seconds
from orchestrator.controllers.nodes.zones import NORMAL_INTERVAL_SECONDS
from orchestrator.embedding.forks.outlines import read_pod_outlines
from orchestrator.embedding.forks.restoring import POLL_SECONDS, START_SECONDS, has_ended, sum_probe_delays
from orchestrator.embedding.unmet import Evidence, Unmet, is_ready
from orchestrator.embedding.verbs import ClusterVerbs, get_runtime
from orchestrator.kubelet.runtime.behaviour import add_job_label

NODE_LOSS_SECONDS = 15.0
"""How long after a node's last change of readiness its eviction may begin."""


async def wait_until_settled(cluster: ClusterVerbs, seconds: float) -> None:
    """Raises ``Unmet`` if a change is still pending after ``seconds``."""
    end = cluster.age() + seconds
    await _wait_for_pending_changes(cluster, end, seconds)
    # Only one back-off is awaited, because a Job whose pods always fail would keep the copy from settling.
    if backoff := max(map(_compute_job_backoff, (await cluster.client.list(JOBS)).objects()), default=0.0):
        await cluster.advance(max(min(backoff, end - cluster.age()), 0.0))
        await _wait_for_pending_changes(cluster, end, seconds)


def _compute_job_backoff(job: Object) -> float:
    """The longest time until the Job replaces its failed pods; 0 if the Job lacks no pod."""
    spec, status = job["spec"], job["status"]
    is_halted = any(condition["status"] == "True" for condition in status.get("conditions") or ())
    wanted = min(spec["parallelism"], spec.get("completions", spec["parallelism"]) - status.get("succeeded", 0))
    lacks_pods = status.get("failed") and status.get("active", 0) < wanted and not is_halted
    return compute_backoff(status["failed"]) if lacks_pods else 0.0


async def _wait_for_pending_changes(cluster: ClusterVerbs, end: float, seconds: float) -> None:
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
    lost = {name for name in nodes if runtime.is_node_unreachable(name)}
    # The node controller taints one lost node after the other.
    loss_seconds = NODE_LOSS_SECONDS + NORMAL_INTERVAL_SECONDS * (len(lost) - 1)
    for pod in await read_pod_outlines(cluster):
        meta, node_name = pod["metadata"], pod["spec"].get("nodeName")
        if not node_name:
            continue
        node = nodes.get(node_name)
        if node is None or ("deletionTimestamp" in meta and OUT_OF_SERVICE in _list_taint_keys(node)):
            activity = "" if meta.get("deletionGracePeriodSeconds") == 0 else "awaits its garbage collection"
        elif _awaits_eviction(pod, node) or (node_name in lost and _awaits_taint(pod, node, now - loss_seconds)):
            activity = "awaits its eviction"
        else:
            activity = "" if node_name in lost else _describe_transition(pod, now, runtime.compute_start_seconds)
        if activity:
            return f"pod {meta['namespace']}/{meta['name']} {activity}"
    for kind in (REPLICASETS, STATEFULSETS, DAEMONSETS):
        for workload in (await cluster.client.list(kind)).objects():
            status, meta = workload["status"], workload["metadata"]
            ready = status.get("readyReplicas", status.get("numberReady", 0))
            if ready > status.get("availableReplicas", status.get("numberAvailable", 0)):
                return f"{kind.kind.lower()} {meta['namespace']}/{meta['name']} waits for minReadySeconds"
    return ""


def _list_taint_keys(node: Object) -> list[str]:
    return [taint["key"] for taint in node["spec"].get("taints") or ()]


def _awaits_taint(pod: Object, node: Object, cutoff: float) -> bool:
    """Whether the loss of ``node`` is unnoticed, or was noticed after ``cutoff``.

    The wait is limited, because Kubernetes taints no node if too many nodes are lost.
    """
    ready = find_condition(node, "Ready") or {}
    if "lastTransitionTime" not in ready or has_ended(pod):
        return False
    return bool(ready["status"] == "True" or parse_time(ready["lastTransitionTime"]) > cutoff)


def _awaits_eviction(pod: Object, node: Object) -> bool:
    """Whether the node has a ``NoExecute`` taint that the pod does not tolerate for ever."""
    taints = [
        (taint["key"], taint.get("value", ""), "")
        for taint in node["spec"].get("taints") or ()
        if taint["effect"] == NO_EXECUTE
    ]
    return not has_ended(pod) and compute_toleration_seconds(pod["spec"].get("tolerations") or (), taints) is not None


def _describe_transition(pod: Object, now: float, compute_start_seconds: Callable[[str, dict[str, str]], float]) -> str:
    """Whether the pod is within the time that its start or its stop may take; "" if it is not."""
    meta, spec = pod["metadata"], pod["spec"]
    if "deletionTimestamp" in meta:
        return "is stopping" if meta.get("deletionGracePeriodSeconds") else ""
    if has_ended(pod) or is_ready(pod):
        return ""
    containers = (*(spec.get("initContainers") or ()), *spec["containers"])
    delays = sum(compute_start_seconds(container["image"], add_job_label(meta)) for container in containers)
    started = parse_time(pod["status"].get("startTime") or meta["creationTimestamp"])
    return "is starting" if now < started + START_SECONDS + sum_probe_delays(pod) + delays else ""
