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
from orchestrator.why.pod import why_pod
from orchestrator.why.search import Reason, Search, items, lacks
from orchestrator.why.text import (
    condition,
    is_true,
    labels,
    latest_event,
    listing,
    pairs,
    place,
    sentence,
    taint_text,
    title,
)

EXAMINED_PODS = 20
"""The most pods that are examined to explain a workload."""


def why_workload(kind: Kind, obj: Object) -> Search[Reason | None]:
    """Explains a Deployment, ReplicaSet, StatefulSet, DaemonSet or ReplicationController."""
    spec, status, name = obj["spec"], obj.get("status") or {}, title(kind, obj)
    if kind == DAEMONSETS:
        wanted, ready = status.get("desiredNumberScheduled", 0), status.get("numberReady", 0)
        if not wanted:
            return (yield from _no_node(name, obj))
    else:
        wanted, ready = spec.get("replicas", 1), status.get("readyReplicas", 0)
    updated = _updated(kind, obj)
    refused = yield from refusal(kind, obj)
    if refused is not None and (ready < wanted or updated < wanted):
        return refused
    if spec.get("paused") and updated < wanted:
        return Reason(
            f"{name} is paused (spec.paused), so its new template is not rolled out",
            f"kubectl rollout resume{place(obj)} {name}",
        )
    if status.get("observedGeneration", 0) < obj["metadata"].get("generation", 0):
        return Reason(
            f"{name} was changed, and its controller has not looked at it yet", "podium status shows the controllers."
        )
    if ready >= wanted:
        if wanted:
            return (yield from _unfinished(kind, obj, wanted, updated))
        command = f"kubectl scale{place(obj)} {name} --replicas=1"
        return Reason(f"{name} has no pods because spec.replicas is 0", command)
    pods = yield from _pods(kind, obj)
    found = (
        (yield from _outdated(kind, obj, pods)) or (yield from worst(pods)) or (yield from _awaited(kind, obj, pods))
    )
    if found is not None:
        return Reason(found.sentence, found.next, (name, *found.path))
    return Reason(
        f"{name} has {ready} of {wanted} pods ready; the others are starting", f"podium wait{place(obj)} {name}"
    )


def _awaited(kind: Kind, obj: Object, pods: Sequence[Object]) -> Search[Reason | None]:
    """Explains a workload that cannot start a new pod until a terminating pod is gone."""
    recreates = (obj["spec"].get("strategy") or {}).get("type") == "Recreate"
    ending = next((pod for pod in pods if pod["metadata"].get("deletionTimestamp")), None)
    if ending is None or not (recreates or kind in (STATEFULSETS, DAEMONSETS)):
        return None
    found = yield from why_pod(ending)
    if found is None:
        return None
    rule = " (spec.strategy.type Recreate)" if recreates else ""
    said = f"{title(kind, obj)} starts a new pod only when the old one is gone{rule}: {found.sentence}"
    return Reason(said, found.next, (title(PODS, ending), *found.path))


def _outdated(kind: Kind, obj: Object, pods: Sequence[Object]) -> Search[Reason | None]:
    """Explains a StatefulSet whose ordered update is stuck on an outdated pod that is not ready.

    The controller does not replace such a pod, even if the new template would repair it.
    """
    if kind != STATEFULSETS or obj["spec"].get("podManagementPolicy") == "Parallel":
        return None
    current = (obj.get("status") or {}).get("updateRevision")
    found = yield from worst([pod for pod in pods if labels(pod).get("controller-revision-hash") != current])
    if found is None:
        return None
    return Reason(
        f"{title(kind, obj)} does not roll out its new template while a pod of an older one is not ready: "
        f"{found.sentence}",
        f"kubectl delete{place(obj)} {found.path[0]}",
        found.path,
    )


def _updated(kind: Kind, obj: Object) -> int:
    """The number of the workload's pods that have the current template."""
    status = obj.get("status") or {}
    if kind == DAEMONSETS:
        return int(status.get("updatedNumberScheduled", 0))
    if kind in (DEPLOYMENTS, STATEFULSETS):
        return int(status.get("updatedReplicas", 0))
    return int(status.get("replicas", 0))  # a ReplicaSet leaves its pods as they are


def _unfinished(kind: Kind, obj: Object, wanted: int, updated: int) -> Search[Reason | None]:
    """Explains an unfinished rollout: enough pods are ready, but some are outdated or not ready for long enough."""
    spec, status, name = obj["spec"], obj.get("status") or {}, title(kind, obj)
    strategy = spec.get("updateStrategy") or {}
    if updated < wanted and strategy.get("type") == "OnDelete":
        return Reason(
            f"{wanted - updated} of {wanted} pods of {name} have an older template, because spec.updateStrategy.type "
            "is OnDelete",
            "Delete these pods, or set the type to RollingUpdate.",
        )
    partition = (strategy.get("rollingUpdate") or {}).get("partition", 0)
    if partition and updated < wanted:
        return Reason(
            f"{name} keeps the pods below number {partition} at the older template "
            "(spec.updateStrategy.rollingUpdate.partition)",
            "Set the partition to 0 to update them all.",
        )
    if status.get("numberMisscheduled"):
        stray = yield from worst((yield from _pods(kind, obj)))
        if stray is not None:
            return Reason(stray.sentence, stray.next, (name, *stray.path))
    if updated < wanted or status.get("unavailableReplicas") or status.get("numberUnavailable"):
        pods = yield from _pods(kind, obj)
        found = yield from worst(pods)
        if found is None and (awaited := (yield from _awaited(kind, obj, pods))) is not None:
            return Reason(awaited.sentence, awaited.next, (name, *awaited.path))
        if found is not None:
            return Reason(
                f"{name} cannot finish its rollout, and older pods still serve: {found.sentence}",
                f"{found.next} Or go back: kubectl rollout undo{place(obj)} {name}".lstrip(),
                (name, *found.path),
            )
    available = status.get("numberAvailable" if kind == DAEMONSETS else "availableReplicas", 0)
    if available < wanted and spec.get("minReadySeconds"):
        return Reason(
            f"{name} has {available} of {wanted} pods available: each must be ready for {spec['minReadySeconds']} s "
            "(spec.minReadySeconds)",
            "Wait, or lower spec.minReadySeconds.",
        )
    governing = spec.get("serviceName")
    if kind != STATEFULSETS or not governing:
        return None
    if not (yield from lacks(SERVICES, governing, obj["metadata"]["namespace"])):
        return None
    return Reason(
        f"{name} runs, but its pods have no names in DNS: service/{governing} (spec.serviceName) does not exist",
        f"Create the headless Service {governing}.",
    )


def worst(pods: Sequence[Object]) -> Search[Reason | None]:
    """Explains the newest unready pod that has a problem. Older pods may come from an outdated template."""
    troubled = [pod for pod in pods if not is_true(pod, "Ready") and not pod["metadata"].get("deletionTimestamp")]
    troubled.sort(key=lambda pod: str(pod["metadata"].get("creationTimestamp")), reverse=True)
    for pod in troubled[:EXAMINED_PODS]:
        found = yield from why_pod(pod)
        if found is not None:
            return Reason(found.sentence, found.next, (title(PODS, pod), *found.path))
    return None


def _pods(kind: Kind, obj: Object) -> Search[list[Object]]:
    selector = obj["spec"].get("selector") or {}
    simple = selector if kind.kind == "ReplicationController" else selector.get("matchLabels") or {}
    found = yield from items(PODS, obj["metadata"]["namespace"], labels=pairs(simple))
    if kind.kind == "ReplicationController":
        return found
    chosen = from_label_selector(selector)
    return [pod for pod in found if chosen.matches(pod["metadata"].get("labels") or {})]


def refusal(kind: Kind, obj: Object) -> Search[Reason | None]:
    """Explains why the API server refuses new pods: a quota, pod security, a webhook or a missing ServiceAccount."""
    failed = condition(obj, "ReplicaFailure")
    message = sentence(failed.get("message", "")) if failed is not None and failed["status"] == "True" else ""
    if not message and kind != DEPLOYMENTS:
        event = yield from latest_event(obj, "FailedCreate")
        message = sentence(event.get("message", "")) if event is not None else ""
        message = message.partition("Error creating: ")[2] or message
    if not message:
        return None
    name = title(kind, obj)
    if "exceeded quota" in message:
        return Reason(
            f"{name} cannot create pods: {message}",
            f"Raise the quota, or ask for less: kubectl describe{place(obj)} {RESOURCEQUOTAS.resource}",
        )
    if "violates PodSecurity" in message:
        return Reason(
            f"{name} cannot create pods: {message}", "Change securityContext, or the labels of the namespace."
        )
    if "admission webhook" in message or "failed calling webhook" in message:
        return Reason(f"{name} cannot create pods: {message}", "Ask whoever runs the webhook, or repair its Service.")
    if "AdmissionPolicy" in message:
        return Reason(f"{name} cannot create pods: {message}", "Change spec.template as the policy demands.")
    if "must specify" in message:
        return Reason(
            f"{name} cannot create pods: {message}",
            "Set these resources in the template, or a default for them in a LimitRange.",
        )
    return Reason(f"{name} cannot create pods: {message}", "Correct spec.template, or create what it names.")


def _no_node(name: str, obj: Object) -> Search[Reason | None]:
    nodes = yield from items(NODES)
    selector = obj["spec"]["template"]["spec"].get("nodeSelector")
    if not nodes:
        return Reason(f"{name} has no pods: the cluster has no node", "Add a node.")
    if selector:
        return Reason(
            f"{name} has no pods: no node has the labels of nodeSelector {pairs(selector)}",
            "Correct the selector, or label a node: kubectl label node NAME KEY=VALUE",
        )
    taints = listing(taint_text(taint) for node in nodes for taint in node["spec"].get("taints") or ())
    return Reason(
        f"{name} has no pods: no node passes its affinity and tolerations (taints of the nodes: {taints})",
        "Add a toleration to the template, or correct its affinity.",
    )


def why_replicaset(obj: Object) -> Search[Reason | None]:
    """Explains a ReplicaSet. An old ReplicaSet of a Deployment has no pods on purpose."""
    owner = next((one for one in obj["metadata"].get("ownerReferences") or () if one.get("controller")), None)
    if not obj["spec"].get("replicas", 1) and owner is not None:
        return Reason(
            f"{title(REPLICASETS, obj)} has no pods: {owner['kind'].lower()}/{owner['name']} uses another one, or none",
            f"podium why{place(obj)} {owner['kind'].lower()}/{owner['name']}",
        )
    return (yield from why_workload(REPLICASETS, obj))
