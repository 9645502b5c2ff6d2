"""Why a pod does not run, is not ready, or ended."""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import NODES, PODS
from orchestrator.why.containers import why_not_ready, why_not_running, why_restarted
from orchestrator.why.deletion import why_deleting
from orchestrator.why.node import why_node
from orchestrator.why.scheduling import why_unscheduled
from orchestrator.why.search import Reason, Search, get, lacks
from orchestrator.why.text import condition, is_true, latest_event, place, sentence, title

DISRUPTED = {
    "PreemptionByScheduler": "was removed to make room for a pod of higher priority",
    "DeletionByTaintManager": "was evicted because it does not tolerate a taint of its node",
    "EvictionByEvictionAPI": "was evicted by request, as kubectl drain does",
    "DeletionByPodGC": "was deleted because its node is gone",
    "TerminationByKubelet": "was ended by its node",
}
"""The reasons of the condition ``DisruptionTarget``."""
FAILED = {
    "DeadlineExceeded": "Raise spec.activeDeadlineSeconds, or make the work shorter.",
    "Evicted": "Request as much as the pod uses (resources.requests), or free room on the node.",
}
"""What to do after a failure of a whole pod, by ``status.reason``."""
REJECTED = ("NodeAffinity", "NodePorts", "TaintToleration")
"""Reasons for which a kubelet refuses a pod, besides a lack of resources."""


def why_pod(pod: Object) -> Search[Reason | None]:
    name = title(PODS, pod)
    disrupted = _disruption(name, pod)
    if disrupted is not None:
        lost = yield from _lost_node(name, pod)
        if lost is None or not pod["metadata"].get("deletionTimestamp"):
            return disrupted
        return Reason(f"{disrupted.sentence}; it stays, because {lost.sentence}", _force(pod), lost.path)
    status = pod.get("status") or {}
    if pod["metadata"].get("deletionTimestamp"):
        held = yield from why_deleting(PODS, pod)
        return held or (yield from _ending(name, pod))
    if status.get("phase") == "Failed" and status.get("reason"):
        return Reason(
            f"{name} failed with {status['reason']}: {sentence(status.get('message', ''))}",
            _after_failure(status["reason"], pod),
        )
    unscheduled = yield from why_unscheduled(pod)
    if unscheduled is not None:
        return unscheduled
    if status.get("phase") == "Succeeded":
        return None
    if is_true(pod, "Ready"):
        return _resize(name, pod) or (yield from why_restarted(pod))
    lost = yield from _lost_node(name, pod)
    return lost or (yield from why_not_running(pod)) or (yield from why_not_ready(pod))


def _after_failure(reason: str, pod: Object) -> str:
    if reason.startswith("OutOf") or reason in REJECTED:
        node = pod["spec"].get("nodeName")
        return f"{node} refused it. Leave spec.nodeName to the scheduler, or name a node that fits, in a new pod."
    return FAILED.get(reason, "Its workload replaces it, if it has one; otherwise create it again.")


def _resize(name: str, pod: Object) -> Reason | None:
    for type in ("PodResizePending", "PodResizeInProgress"):
        found = condition(pod, type)
        if found is not None and found["status"] == "True" and found.get("reason"):
            return Reason(
                f"{name} keeps its earlier resources, because its resize is held up ({found['reason']}): "
                f"{sentence(found.get('message', ''))}",
                f"Ask for other resources, or make room on {pod['spec'].get('nodeName')}.",
            )
    return None


def _disruption(name: str, pod: Object) -> Reason | None:
    target = condition(pod, "DisruptionTarget")
    if target is None or target["status"] != "True":
        return None
    what = DISRUPTED.get(target.get("reason", ""), "was disrupted")
    return Reason(f"{name} {what}: {sentence(target.get('message', ''))}", "Its workload replaces it, if it has one.")


def _force(pod: Object) -> str:
    taint = f"kubectl taint nodes {pod['spec'].get('nodeName')} node.kubernetes.io/out-of-service=:NoExecute"
    return f"Check the machine, its network and its kubelet. If it is off for good: {taint}"


def _ending(name: str, pod: Object) -> Search[Reason]:
    lost = yield from _lost_node(name, pod)
    if lost is not None:
        return Reason(f"{name} is being deleted, but its node cannot confirm it: {lost.sentence}", _force(pod))
    hook = yield from latest_event(pod, "FailedPreStopHook")
    if hook is not None:
        return Reason(
            f"{name} is being deleted; its preStop hook failed: {sentence(hook.get('message', ''))}",
            "Correct lifecycle.preStop; the pod ends without it.",
        )
    grace = pod["metadata"].get("deletionGracePeriodSeconds", 30)
    return Reason(
        f"{name} is being deleted; its containers have {grace} s to end (terminationGracePeriodSeconds)",
        f"Wait, or end it at once: kubectl delete{place(pod)} {name} --grace-period=1",
    )


def _lost_node(name: str, pod: Object) -> Search[Reason | None]:
    where = pod["spec"].get("nodeName")
    if not where:
        return None
    node = yield from get(NODES, where)
    if node is None:
        if not (yield from lacks(NODES, where)):
            return None
        return Reason(
            f"{name} cannot run: its node {where} (spec.nodeName) does not exist",
            "Leave spec.nodeName to the scheduler, or start that node.",
        )
    if is_true(node, "Ready"):
        return None
    found = why_node(node)
    cause = found.sentence if found else f"node/{where} is not ready"
    return Reason(f"{name} cannot be reached: {cause}", found.next if found else "", (f"node/{where}",))
