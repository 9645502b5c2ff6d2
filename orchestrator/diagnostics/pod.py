"""Why a pod does not run, is not ready, or ended."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time, rfc3339
from orchestrator.client.kinds import NODES, PODS
from orchestrator.diagnostics.containers import explain_not_ready, explain_not_running, explain_restarts
from orchestrator.diagnostics.deletions.finalizers import explain_pending_deletion
from orchestrator.diagnostics.node import MACHINE_REMEDY, NODE_REMEDY, choose_remedy, explain_node
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.scheduling import explain_unscheduled
from orchestrator.diagnostics.search import RootCause, Search, State, get_object, is_missing
from orchestrator.diagnostics.suspension import explain_suspension
from orchestrator.diagnostics.text import (
    find_condition,
    find_latest_event,
    format_namespace_flag,
    is_condition_true,
    judge_wait,
    object_title,
    quote_event,
    suggest_replacement,
    to_clause,
)

DISRUPTION_TEXTS = {
    "PreemptionByScheduler": "was removed to make room for a pod of higher priority",
    "DeletionByTaintManager": "was evicted because it does not tolerate a taint of its node",
    "EvictionByEvictionAPI": "was evicted by request, as kubectl drain does",
    "DeletionByPodGC": "was deleted because its node is gone",
    "TerminationByKubelet": "was ended by its node",
}
"""The reasons of the condition ``DisruptionTarget``."""
FAILURE_REMEDIES = {
    "DeadlineExceeded": "Raise spec.activeDeadlineSeconds, or make the work shorter.",
    "Evicted": "Request as much as the pod uses (resources.requests), or free room on the node.",
}
"""What to do after a failure of a whole pod, by ``status.reason``."""
JOB_FINALIZER = "batch.kubernetes.io/job-tracking"
REJECTION_REASONS = ("NodeAffinity", "NodePorts", "TaintToleration")
"""Reasons for which a kubelet refuses a pod, besides a lack of resources."""


def explain_pod(pod: Object) -> Search[RootCause | None]:
    if suspension := (yield from explain_suspension(PODS, pod)):
        return suspension
    name = object_title(PODS, pod)
    disrupted = _explain_disruption(name, pod)
    if disrupted is not None:
        node_reason = yield from _explain_lost_node(name, pod)
        if node_reason is None or not pod["metadata"].get("deletionTimestamp"):
            deleted_at = pod["metadata"].get("deletionTimestamp")
            return (yield from _explain_mounted_volume(name, pod)) or disrupted.with_state(
                (yield from judge_wait(deleted_at))
            )
        return RootCause(
            f"{disrupted.sentence}; it stays, because {node_reason.sentence}",
            (yield from _suggest_out_of_service_taint(pod)),
            node_reason.path,
        )
    status = pod.get("status") or {}
    if pod["metadata"].get("deletionTimestamp"):
        deletion_reason = yield from explain_pending_deletion(PODS, pod)
        if pod["metadata"].get("finalizers") == [JOB_FINALIZER] and status.get("phase") in ("Pending", "Running"):
            deletion_reason = None  # The Job counts the pod as soon as its containers have ended.
        return deletion_reason or (yield from _explain_termination(name, pod))
    if status.get("phase") == "Failed" and status.get("reason"):
        field = " (spec.activeDeadlineSeconds)" if status["reason"] == "DeadlineExceeded" else ""
        return RootCause(
            f"{name} failed with {status['reason']}: {to_clause(status.get('message', ''))}{field}",
            _suggest_failure_remedy(status["reason"], pod),
        )
    unscheduled = yield from explain_unscheduled(pod)
    if unscheduled is not None:
        return unscheduled
    if status.get("phase") == "Succeeded":
        return None
    if is_condition_true(pod, "Ready"):
        return _explain_pending_resize(name, pod) or (yield from explain_restarts(pod))
    node_reason = yield from _explain_lost_node(name, pod)
    cause = node_reason or (yield from explain_not_running(pod)) or (yield from explain_not_ready(pod))
    return cause or (yield from _explain_start(name, pod))


def _explain_start(name: str, pod: Object) -> Search[RootCause]:
    """Explain an unready pod for which nothing has failed."""
    scheduled_at = (find_condition(pod, "PodScheduled") or {}).get("lastTransitionTime")
    if (yield from judge_wait(scheduled_at or pod["metadata"].get("creationTimestamp"))) is State.FAILING:
        return explain_unknown(PODS, pod, "is not ready")
    return RootCause(f"{name} is starting on {pod['spec']['nodeName']}", "Wait.", state=State.IN_PROGRESS)


def _suggest_failure_remedy(reason: str, pod: Object) -> str:
    if reason.startswith("OutOf") or reason in REJECTION_REASONS:
        node = pod["spec"].get("nodeName")
        return f"{node} refused it. Leave spec.nodeName to the scheduler, or name a node that fits, in a new pod."
    return FAILURE_REMEDIES.get(reason, suggest_replacement(pod))


def _explain_pending_resize(name: str, pod: Object) -> RootCause | None:
    for type in ("PodResizePending", "PodResizeInProgress"):
        resize = find_condition(pod, type)
        if resize is not None and resize["status"] == "True" and resize.get("reason"):
            return RootCause(
                f"{name} keeps its earlier resources, because its resize is held up ({resize['reason']}): "
                f"{to_clause(resize.get('message', ''))}",
                f"Ask for other resources, or make room on {pod['spec'].get('nodeName')}.",
            )
    return None


def _explain_disruption(name: str, pod: Object) -> RootCause | None:
    target = find_condition(pod, "DisruptionTarget")
    if target is None or target["status"] != "True":
        return None
    description = DISRUPTION_TEXTS.get(target.get("reason", ""), "was disrupted")
    return RootCause(f"{name} {description}: {to_clause(target.get('message', ''))}", suggest_replacement(pod))


def _suggest_out_of_service_taint(pod: Object) -> Search[str]:
    taint = f"kubectl taint nodes {pod['spec'].get('nodeName')} node.kubernetes.io/out-of-service=:NoExecute"
    remedy = yield from choose_remedy(pod, MACHINE_REMEDY, NODE_REMEDY)
    return f"{remedy} If it is off for good: {taint}"


def _explain_mounted_volume(name: str, pod: Object) -> Search[RootCause | None]:
    deleted_at = pod["metadata"].get("deletionTimestamp")
    if not deleted_at or (failure := (yield from find_latest_event(pod, "FailedUnmount"))) is None:
        return None
    return RootCause(
        f"{name} is being deleted, but {quote_event(failure)}",
        "Check the pods of the CSI driver and their logs. A forced deletion does not protect the mounted volume.",
        state=(yield from judge_wait(deleted_at)),
    )


def _explain_termination(name: str, pod: Object) -> Search[RootCause]:
    node_reason = yield from _explain_lost_node(name, pod)
    if node_reason is not None:
        return RootCause(
            f"{name} is being deleted, but its node cannot confirm it: {node_reason.sentence}",
            (yield from _suggest_out_of_service_taint(pod)),
        )
    if unmount := (yield from _explain_mounted_volume(name, pod)):
        return unmount
    grace = pod["metadata"].get("deletionGracePeriodSeconds", 30)
    since = rfc3339(parse_time(pod["metadata"]["deletionTimestamp"]) - grace)  # Restarts stop containers too.
    if (failure := (yield from find_latest_event(pod, "FailedKillPod", since=since))) is not None:
        return RootCause(
            f"{name} is being deleted, but the container runtime did not stop it: {quote_event(failure)}",
            "The node keeps trying. If the pod stays, check the container engine and its log.",
            state=(yield from judge_wait(pod["metadata"]["deletionTimestamp"])),
        )
    hook = yield from find_latest_event(pod, "FailedPreStopHook", since=since)
    if hook is not None:
        return RootCause(
            f"{name} is being deleted; its preStop hook failed: {quote_event(hook)}",
            "Correct lifecycle.preStop; the pod ends without it.",
        )
    return RootCause(
        f"{name} is being deleted; its containers have {grace} s to end (terminationGracePeriodSeconds)",
        f"Wait, or end it at once: kubectl delete{format_namespace_flag(pod)} {name} --grace-period=1",
        state=(yield from judge_wait(pod["metadata"]["deletionTimestamp"])),
    )


def _explain_lost_node(name: str, pod: Object) -> Search[RootCause | None]:
    node_name = pod["spec"].get("nodeName")
    if not node_name:
        return None
    node = yield from get_object(NODES, node_name)
    if node is None:
        if not (yield from is_missing(NODES, node_name)):
            return None
        return RootCause(
            f"{name} cannot run: its node {node_name} (spec.nodeName) does not exist",
            "Leave spec.nodeName to the scheduler, or start that node.",
        )
    if is_condition_true(node, "Ready"):
        return None
    reason = explain_node(node)
    cause = reason.sentence if reason else f"node/{node_name} is not ready"
    return RootCause(f"{name} cannot be reached: {cause}", reason.next if reason else "", (f"node/{node_name}",))
