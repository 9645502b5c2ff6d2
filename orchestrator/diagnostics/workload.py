"""Why a workload does not have the pods that it should have, and what decided their number."""

from __future__ import annotations

from collections.abc import Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.kinds import (
    DAEMONSETS,
    DEPLOYMENTS,
    NODES,
    PODS,
    REPLICASETS,
    RESOURCEQUOTAS,
    SERVICES,
    STATEFULSETS,
    Kind,
)
from orchestrator.diagnostics.pod import explain_pod
from orchestrator.diagnostics.search import RootCause, Search, is_missing, list_objects
from orchestrator.diagnostics.text import (
    find_condition,
    find_latest_event,
    format_labels,
    format_names,
    format_namespace_flag,
    format_taint,
    get_labels,
    is_condition_true,
    object_title,
    to_clause,
)

EXAMINED_PODS = 20
"""The most pods that are examined to explain a workload."""


def explain_workload(kind: Kind, obj: Object) -> Search[RootCause | None]:
    """Explains a Deployment, ReplicaSet, StatefulSet, DaemonSet or ReplicationController."""
    spec, status, name = obj["spec"], obj.get("status") or {}, object_title(kind, obj)
    if kind == DAEMONSETS:
        desired, ready = status.get("desiredNumberScheduled", 0), status.get("numberReady", 0)
        if not desired:
            return (yield from _explain_no_eligible_node(name, obj))
    else:
        desired, ready = spec.get("replicas", 1), status.get("readyReplicas", 0)
    updated = _count_updated_pods(kind, obj)
    creation_failure = yield from explain_pod_creation_failure(kind, obj)
    if creation_failure is not None and (ready < desired or updated < desired):
        return creation_failure
    if spec.get("paused") and updated < desired:
        return RootCause(
            f"{name} is paused (spec.paused), so its new template is not rolled out",
            f"kubectl rollout resume{format_namespace_flag(obj)} {name}",
        )
    if status.get("observedGeneration", 0) < obj["metadata"].get("generation", 0):
        return RootCause(
            f"{name} was changed, and its controller has not looked at it yet", "podium status shows the controllers."
        )
    if ready >= desired:
        if desired:
            return (yield from _explain_unfinished_rollout(kind, obj, desired, updated))
        command = f"kubectl scale{format_namespace_flag(obj)} {name} --replicas=1"
        return RootCause(f"{name} has no pods because spec.replicas is 0", command)
    pods = yield from _list_workload_pods(kind, obj)
    reason = (
        (yield from _explain_outdated_pod(kind, obj, pods))
        or (yield from explain_unready_pods(pods))
        or (yield from _explain_wait_for_old_pod(kind, obj, pods))
    )
    if reason is not None:
        return RootCause(reason.sentence, reason.next, (name, *reason.path))
    return RootCause(
        f"{name} has {ready} of {desired} pods ready; the others are starting",
        f"podium wait{format_namespace_flag(obj)} {name}",
    )


def _explain_wait_for_old_pod(kind: Kind, obj: Object, pods: Sequence[Object]) -> Search[RootCause | None]:
    """Explains a workload that cannot start a new pod until a terminating pod is gone."""
    recreates = (obj["spec"].get("strategy") or {}).get("type") == "Recreate"
    terminating_pod = next((pod for pod in pods if pod["metadata"].get("deletionTimestamp")), None)
    if terminating_pod is None or not (recreates or kind in (STATEFULSETS, DAEMONSETS)):
        return None
    reason = yield from explain_pod(terminating_pod)
    if reason is None:
        return None
    rule = " (spec.strategy.type Recreate)" if recreates else ""
    text = f"{object_title(kind, obj)} starts a new pod only when the old one is gone{rule}: {reason.sentence}"
    return RootCause(text, reason.next, (object_title(PODS, terminating_pod), *reason.path))


def _explain_outdated_pod(kind: Kind, obj: Object, pods: Sequence[Object]) -> Search[RootCause | None]:
    """Explains a StatefulSet whose ordered update is stuck on an outdated pod that is not ready.

    The controller does not replace such a pod, even if the new template would repair it.
    """
    if kind != STATEFULSETS or obj["spec"].get("podManagementPolicy") == "Parallel":
        return None
    current = (obj.get("status") or {}).get("updateRevision")
    reason = yield from explain_unready_pods(
        [pod for pod in pods if get_labels(pod).get("controller-revision-hash") != current]
    )
    if reason is None:
        return None
    return RootCause(
        f"{object_title(kind, obj)} does not roll out its new template while a pod of an older one is not ready: "
        f"{reason.sentence}",
        f"kubectl delete{format_namespace_flag(obj)} {reason.path[0]}",
        reason.path,
    )


def _count_updated_pods(kind: Kind, obj: Object) -> int:
    """The number of the workload's pods that have the current template."""
    status = obj.get("status") or {}
    if kind == DAEMONSETS:
        return int(status.get("updatedNumberScheduled", 0))
    if kind in (DEPLOYMENTS, STATEFULSETS):
        return int(status.get("updatedReplicas", 0))
    return int(status.get("replicas", 0))  # a ReplicaSet leaves its pods as they are


def _explain_unfinished_rollout(kind: Kind, obj: Object, desired: int, updated: int) -> Search[RootCause | None]:
    """Explains an unfinished rollout: enough pods are ready, but some are outdated or not ready for long enough."""
    spec, status, name = obj["spec"], obj.get("status") or {}, object_title(kind, obj)
    strategy = spec.get("updateStrategy") or {}
    if updated < desired and strategy.get("type") == "OnDelete":
        return RootCause(
            f"{desired - updated} of {desired} pods of {name} have an older template, because spec.updateStrategy.type "
            "is OnDelete",
            "Delete these pods, or set the type to RollingUpdate.",
        )
    partition = (strategy.get("rollingUpdate") or {}).get("partition", 0)
    if partition and updated < desired:
        return RootCause(
            f"{name} keeps the pods below number {partition} at the older template "
            "(spec.updateStrategy.rollingUpdate.partition)",
            "Set the partition to 0 to update them all.",
        )
    if status.get("numberMisscheduled"):
        stray = yield from explain_unready_pods((yield from _list_workload_pods(kind, obj)))
        if stray is not None:
            return RootCause(stray.sentence, stray.next, (name, *stray.path))
    if updated < desired or status.get("unavailableReplicas") or status.get("numberUnavailable"):
        pods = yield from _list_workload_pods(kind, obj)
        reason = yield from explain_unready_pods(pods)
        if reason is None and (awaited := (yield from _explain_wait_for_old_pod(kind, obj, pods))) is not None:
            return RootCause(awaited.sentence, awaited.next, (name, *awaited.path))
        if reason is not None:
            return RootCause(
                f"{name} cannot finish its rollout, and older pods still serve: {reason.sentence}",
                f"{reason.next} Or go back: kubectl rollout undo{format_namespace_flag(obj)} {name}".lstrip(),
                (name, *reason.path),
            )
    available = status.get("numberAvailable" if kind == DAEMONSETS else "availableReplicas", 0)
    if available < desired and spec.get("minReadySeconds"):
        return RootCause(
            f"{name} has {available} of {desired} pods available: each must be ready for {spec['minReadySeconds']} s "
            "(spec.minReadySeconds)",
            "Wait, or lower spec.minReadySeconds.",
        )
    governing = spec.get("serviceName")
    if kind != STATEFULSETS or not governing:
        return None
    if not (yield from is_missing(SERVICES, governing, obj["metadata"]["namespace"])):
        return None
    return RootCause(
        f"{name} runs, but its pods have no names in DNS: service/{governing} (spec.serviceName) does not exist",
        f"Create the headless Service {governing}.",
    )


def explain_unready_pods(pods: Sequence[Object]) -> Search[RootCause | None]:
    """Explains the newest unready pod that has a problem. Older pods may come from an outdated template."""
    troubled = [
        pod for pod in pods if not is_condition_true(pod, "Ready") and not pod["metadata"].get("deletionTimestamp")
    ]
    troubled.sort(key=lambda pod: str(pod["metadata"].get("creationTimestamp")), reverse=True)
    for pod in troubled[:EXAMINED_PODS]:
        reason = yield from explain_pod(pod)
        if reason is not None:
            return RootCause(reason.sentence, reason.next, (object_title(PODS, pod), *reason.path))
    return None


def _list_workload_pods(kind: Kind, obj: Object) -> Search[list[Object]]:
    selector = obj["spec"].get("selector") or {}
    match_labels = selector if kind.kind == "ReplicationController" else selector.get("matchLabels") or {}
    pods = yield from list_objects(PODS, obj["metadata"]["namespace"], labels=format_labels(match_labels))
    if kind.kind == "ReplicationController":
        return pods
    label_selector = from_label_selector(selector)
    return [pod for pod in pods if label_selector.matches(pod["metadata"].get("labels") or {})]


def explain_pod_creation_failure(kind: Kind, obj: Object) -> Search[RootCause | None]:
    """Explains why the API server refuses new pods: a quota, pod security, a webhook or a missing ServiceAccount."""
    failed = find_condition(obj, "ReplicaFailure")
    message = to_clause(failed.get("message", "")) if failed is not None and failed["status"] == "True" else ""
    if not message and kind != DEPLOYMENTS:
        event = yield from find_latest_event(obj, "FailedCreate")
        message = to_clause(event.get("message", "")) if event is not None else ""
        message = message.partition("Error creating: ")[2] or message
    if not message:
        return None
    name = object_title(kind, obj)
    if "exceeded quota" in message:
        return RootCause(
            f"{name} cannot create pods: {message}",
            f"Raise the quota, or ask for less: kubectl describe{format_namespace_flag(obj)} {RESOURCEQUOTAS.resource}",
        )
    if "violates PodSecurity" in message:
        return RootCause(
            f"{name} cannot create pods: {message}", "Change securityContext, or the labels of the namespace."
        )
    if "admission webhook" in message or "failed calling webhook" in message:
        return RootCause(
            f"{name} cannot create pods: {message}", "Ask whoever runs the webhook, or repair its Service."
        )
    if "AdmissionPolicy" in message:
        return RootCause(f"{name} cannot create pods: {message}", "Change spec.template as the policy demands.")
    if "must specify" in message:
        return RootCause(
            f"{name} cannot create pods: {message}",
            "Set these resources in the template, or a default for them in a LimitRange.",
        )
    return RootCause(f"{name} cannot create pods: {message}", "Correct spec.template, or create what it names.")


def _explain_no_eligible_node(name: str, obj: Object) -> Search[RootCause | None]:
    nodes = yield from list_objects(NODES)
    selector = obj["spec"]["template"]["spec"].get("nodeSelector")
    if not nodes:
        return RootCause(f"{name} has no pods: the cluster has no node", "Add a node.")
    if selector:
        return RootCause(
            f"{name} has no pods: no node has the labels of nodeSelector {format_labels(selector)}",
            "Correct the selector, or label a node: kubectl label node NAME KEY=VALUE",
        )
    taints = format_names(format_taint(taint) for node in nodes for taint in node["spec"].get("taints") or ())
    return RootCause(
        f"{name} has no pods: no node passes its affinity and tolerations (taints of the nodes: {taints})",
        "Add a toleration to the template, or correct its affinity.",
    )


def explain_replicaset(obj: Object) -> Search[RootCause | None]:
    """Explains a ReplicaSet. An old ReplicaSet of a Deployment has no pods on purpose."""
    owner = next(
        (reference for reference in obj["metadata"].get("ownerReferences") or () if reference.get("controller")), None
    )
    if not obj["spec"].get("replicas", 1) and owner is not None:
        return RootCause(
            f"{object_title(REPLICASETS, obj)} has no pods: "
            f"{owner['kind'].lower()}/{owner['name']} uses another one, or none",
            f"podium why{format_namespace_flag(obj)} {owner['kind'].lower()}/{owner['name']}",
        )
    return (yield from explain_workload(REPLICASETS, obj))
