"""Why a ReplicaSet, ReplicationController, Deployment, StatefulSet or DaemonSet lacks the pods that it should have."""

from collections.abc import Sequence

import msgspec

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    CONTROLLERREVISIONS,
    DAEMONSETS,
    DEPLOYMENTS,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    STATEFULSETS,
    Kind,
)
from orchestrator.client.view import View
from orchestrator.controllers.framework.ownership import build_controller_reference
from orchestrator.controllers.workloads import daemonset_plan, daemonset_pod, statefulset_plan, statefulset_pod
from orchestrator.controllers.workloads.controller_revisions import plan_history
from orchestrator.controllers.workloads.deployment_plan import plan_deployment
from orchestrator.controllers.workloads.deployment_revisions import find_new_replicaset
from orchestrator.controllers.workloads.statefulset_members import StatefulSetMembers
from orchestrator.controllers.workloads.template import pod_from_template
from orchestrator.diagnostics.admission import explain_refusal
from orchestrator.diagnostics.deletions.finalizers import explain_pending_deletion
from orchestrator.diagnostics.other import explain_unknown, explain_unobserved
from orchestrator.diagnostics.pod_summary import summarize_pod
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    State,
    Subject,
    get_object,
    list_views,
    read_time,
    to_view,
)
from orchestrator.diagnostics.text import (
    format_namespace_flag,
    format_taint,
    object_title,
)
from orchestrator.diagnostics.workloads.pods import (
    explain_awaited_pod,
    explain_crashing_pods,
    explain_unready_pods,
    filter_owned,
    list_selected,
    prepend_path,
    report_reason,
)

WORKLOAD_KINDS = (DEPLOYMENTS, STATEFULSETS, DAEMONSETS, REPLICASETS, REPLICATIONCONTROLLERS)


def explain_workload(kind: Kind, obj: Object) -> Search[RootCause | None]:
    """Explain an object of one of ``WORKLOAD_KINDS``: by its controller's plan, and otherwise by its pods."""
    workload, name = to_view(obj), object_title(kind, obj)
    if workload.status.get("observedGeneration", 0) < workload.generation and kind != DEPLOYMENTS:
        unobserved = yield from _evaluate_plan(kind, workload, (yield from list_selected(PODS, workload)))
        return unobserved or explain_unobserved(name)
    if kind != DAEMONSETS and not workload.spec.get("replicas", 1):
        return _explain_zero_replicas(name, workload).with_state(State.INTENDED)
    pods = yield from list_selected(PODS, workload)
    return (yield from _evaluate_plan(kind, workload, pods)) or (yield from _explain_status(kind, workload, pods or []))


def _explain_zero_replicas(name: str, workload: View) -> RootCause:
    flag = format_namespace_flag(workload.object)
    if workload.owner is not None and workload.owner.kind == DEPLOYMENTS.kind:
        owner = f"deployment/{workload.owner.name}"
        return RootCause(f"{name} has no pods: {owner} uses another one, or none", f"podium why{flag} {owner}")
    return RootCause(f"{name} has no pods because spec.replicas is 0", f"kubectl scale{flag} {name} --replicas=1")


def _evaluate_plan(kind: Kind, workload: View, pods: list[View] | None) -> Search[RootCause | None]:
    if pods is None:
        return None
    if kind == DEPLOYMENTS:
        return (yield from _explain_deployment(workload, pods))
    explain = {STATEFULSETS: _explain_statefulset, DAEMONSETS: _explain_daemonset}.get(kind)
    owned = filter_owned(pods, workload)
    return (yield from (explain(workload, owned) if explain else _explain_missing_replica(kind, workload, owned)))


def _explain_missing_replica(kind: Kind, workload: View, pods: Sequence[View]) -> Search[RootCause | None]:
    if sum(not (pod.deleting or summarize_pod(pod).is_finished) for pod in pods) >= workload.spec.get("replicas", 1):
        return None
    template, reference = workload.spec.get("template") or {}, build_controller_reference(workload)
    manifest = pod_from_template(template, workload.namespace, reference, generate_name=f"{workload.name}-")
    return (yield from explain_refusal(kind, workload.object, PODS, manifest))


def _explain_deployment(deployment: View, pods: Sequence[View]) -> Search[RootCause | None]:
    selected = yield from list_selected(REPLICASETS, deployment)
    if selected is None:
        return None
    name, replicasets = f"deployment/{deployment.name}", filter_owned(selected, deployment)
    new = find_new_replicaset(deployment, replicasets)
    old_pods = filter_owned(pods, *(view for view in replicasets if view is not new))
    running_old_pods = [pod.object for pod in old_pods if not summarize_pod(pod).is_finished]
    planned = plan_deployment(
        deployment, replicasets, old_pods_run=bool(running_old_pods), now=(yield from read_time())
    )
    if planned.create is not None:
        return (yield from explain_refusal(DEPLOYMENTS, deployment.object, REPLICASETS, planned.create))
    new_pods = filter_owned(pods, new) if new else []
    refusal = (yield from _explain_missing_replica(REPLICASETS, new, new_pods)) if new else None
    if planned.reason is None:
        return prepend_path(name, refusal)
    if deployment.spec.get("paused"):
        return report_reason(name, planned.reason)
    cause = (
        refusal
        or (yield from explain_unready_pods([pod.object for pod in new_pods]))
        or (yield from explain_unready_pods(running_old_pods))
        or (yield from explain_crashing_pods(new_pods))
        or _explain_min_ready_seconds(deployment)
    )
    if cause is not None and planned.reason.awaited and len(replicasets) > 1 and cause.state is State.FAILING:
        undo = f"kubectl rollout undo{format_namespace_flag(deployment.object)} {name}"
        separator = " " if cause.next.endswith(".") else " · "  # A full stop would be pasted with a command.
        cause = msgspec.structs.replace(cause, next=f"{cause.next}{separator}Or go back: {undo}")
    return report_reason(name, planned.reason, cause)


def _explain_statefulset(statefulset: View, pods: Sequence[View]) -> Search[RootCause | None]:
    name, status = f"statefulset/{statefulset.name}", statefulset.status
    revision = status.get("updateRevision", "")
    wanted, now = statefulset_pod.read_statefulset_info(statefulset), (yield from read_time())
    members = StatefulSetMembers(statefulset.name, wanted.selector, wanted.min_ready_seconds).load(pods, now)
    snapshot = statefulset_plan.StatefulSetSnapshot(wanted, members, status.get("currentRevision", ""), revision, now)
    planned = statefulset_plan.plan_statefulset(snapshot)
    if planned.create:
        return (yield from _explain_missing_ordinal(statefulset, planned.create[0], revision))
    if planned.reason is None:
        return None
    cause = yield from explain_awaited_pod(planned.reason, pods)
    return report_reason(name, planned.reason, cause or _explain_min_ready_seconds(statefulset))


def _explain_missing_ordinal(statefulset: View, ordinal: int, revision: str) -> Search[RootCause | None]:
    obj, reference = statefulset.object, build_controller_reference(statefulset)
    for template in statefulset_pod.get_claim_templates(statefulset):
        claim = statefulset_pod.make_claim(statefulset, template, ordinal, [])
        name = claim["metadata"]["name"]
        existing = yield from get_object(PERSISTENTVOLUMECLAIMS, name, statefulset.namespace)
        if existing is None:
            cause = yield from explain_refusal(STATEFULSETS, obj, PERSISTENTVOLUMECLAIMS, claim)
        else:
            cause = yield from explain_pending_deletion(PERSISTENTVOLUMECLAIMS, existing)
        if cause is not None:
            return cause
    pod = statefulset_pod.make_pod(statefulset, statefulset.spec["template"], revision, ordinal, reference)
    return (yield from explain_refusal(STATEFULSETS, obj, PODS, pod))


def _explain_daemonset(daemonset: View, pods: Sequence[View]) -> Search[RootCause | None]:
    nodes, revisions = (yield from list_views(NODES)), (yield from list_selected(CONTROLLERREVISIONS, daemonset))
    if nodes is None or revisions is None:
        return None
    reference, collisions = build_controller_reference(daemonset), daemonset.status.get("collisionCount", 0)
    revision_hash = plan_history(daemonset, filter_owned(revisions, daemonset), reference, collisions).hash
    daemon_info, now = daemonset_pod.read_daemonset_info(daemonset), (yield from read_time())
    snapshot = daemonset_plan.take_snapshot(daemon_info, nodes, pods, revision_hash, now)
    planned = daemonset_plan.plan_daemon_pods(snapshot, lambda node: 0.0)
    if planned.create:
        pod = daemonset_pod.build_daemon_pod(daemonset, revision_hash, planned.create[0], reference)
        return (yield from explain_refusal(DAEMONSETS, daemonset.object, PODS, pod))
    reason = None if planned.delete else daemonset_plan.explain_waiting(snapshot, nodes)
    if reason is None:
        return None
    cause = yield from explain_awaited_pod(reason, pods)
    if not snapshot.desired and reason.owner:
        taints = format_names(format_taint(taint) for node in nodes for taint in node.spec.get("taints") or ())
        cause = RootCause(f"the nodes have {taints}", reason.remedy)
    cause = cause or (_explain_min_ready_seconds(daemonset) if reason.awaited else None)
    return report_reason(f"daemonset/{daemonset.name}", reason, cause)


def _count_pods(workload: View) -> tuple[int, int, int]:
    """The numbers of desired, ready and available pods, by the workload's status."""
    status = workload.status
    if "desiredNumberScheduled" in status:
        return status["desiredNumberScheduled"], status.get("numberReady", 0), status.get("numberAvailable", 0)
    return workload.spec.get("replicas", 1), status.get("readyReplicas", 0), status.get("availableReplicas", 0)


def _explain_min_ready_seconds(workload: View) -> RootCause | None:
    (_, ready, available), seconds = _count_pods(workload), workload.spec.get("minReadySeconds")
    if not seconds or available >= ready:
        return None
    sentence = f"{available} of {ready} ready pods are available: each must be ready for {seconds} s"
    return RootCause(
        f"{sentence} (spec.minReadySeconds)", "Wait, or lower spec.minReadySeconds.", state=State.IN_PROGRESS
    )


def _explain_status(kind: Kind, workload: View, pods: Sequence[View]) -> Search[RootCause | None]:
    """Explain a workload whose plan is not held back."""
    name, (desired, ready, _) = Subject(kind, workload.namespace, workload.name).title, _count_pods(workload)
    pods = [pod for pod in pods if pod.owner is not None] if kind == DEPLOYMENTS else filter_owned(pods, workload)
    if workload.status.get("observedGeneration", 0) < workload.generation:
        return explain_unobserved(name)
    if ready < desired or workload.status.get("numberMisscheduled"):
        cause = prepend_path(name, (yield from explain_unready_pods([pod.object for pod in pods])))
        if cause is not None or ready < desired:
            return cause or explain_unknown(kind, workload.object, f"has {ready} of {desired} pods ready")
    if cause := _explain_min_ready_seconds(workload):
        return RootCause(f"{name}: {cause.sentence}", cause.next, state=cause.state)
    return prepend_path(name, (yield from explain_crashing_pods(pods)))
