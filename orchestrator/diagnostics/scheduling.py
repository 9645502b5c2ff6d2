"""Why no node takes a pod, from the reasons that the scheduler's plugins give for the current objects."""

from typing import TYPE_CHECKING

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client import kinds
from orchestrator.client.kinds import (
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PODS,
)
from orchestrator.client.view import View
from orchestrator.controllers.volumes.ephemeral import build_ephemeral_claim
from orchestrator.diagnostics.admission import explain_refusal
from orchestrator.diagnostics.devices import explain_missing_devices
from orchestrator.diagnostics.node import NO_NODES_ADVICE, explain_node
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    get_object,
    is_missing,
    list_views,
    to_view,
)
from orchestrator.diagnostics.storage import explain_claim, volume_claim_name
from orchestrator.diagnostics.text import (
    find_condition,
    object_title,
    to_clause,
)

if TYPE_CHECKING:
    from orchestrator.scheduler.rejections import Rejection, SchedulingExplanation, Views

CLUSTER_KINDS = (
    kinds.NODES,
    kinds.PODS,
    kinds.NAMESPACES,
    kinds.STORAGECLASSES,
    kinds.CSINODES,
    kinds.CSIDRIVERS,
    kinds.CSISTORAGECAPACITIES,
    kinds.PERSISTENTVOLUMES,
    kinds.PERSISTENTVOLUMECLAIMS,
)
"""The kinds that the scheduler's filters read."""
MAX_REJECTIONS = 4
"""The most reasons of filters in one sentence."""
COMPARE_ADVICE = "Compare the pod's spec with the nodes: kubectl describe nodes"
DAEMON_PORT_ADVICE = (
    "Free the port on that node. If the DaemonSet's older pod uses the port, set maxSurge to 0 and maxUnavailable to 1."
)
"""A pod of a DaemonSet is tied to its node, so the usual advice to add a node does not help."""


def explain_unscheduled(pod: Object) -> Search[RootCause | None]:
    """Explain a pod without a node; None if the pod has a node."""
    name, spec, scheduled = object_title(PODS, pod), pod["spec"], find_condition(pod, "PodScheduled")
    if spec.get("nodeName"):
        return None
    if gates := format_names((gate["name"] for gate in spec.get("schedulingGates") or ()), none=""):
        sentence = f"{name} may not be scheduled yet: spec.schedulingGates has {gates}"
        return RootCause(sentence, "Its controller removes them.")
    scheduler = spec.get("schedulerName", "default-scheduler")
    if scheduled is None and scheduler != "default-scheduler":
        return RootCause(
            f"{name} waits for a scheduler named {scheduler} (spec.schedulerName), and none has looked at it",
            f"Start {scheduler}, or remove spec.schedulerName.",
        )
    return (
        (yield from _explain_unbound_claims(pod))
        or (yield from explain_missing_devices(pod))
        or (yield from _evaluate_filters(pod, to_clause((scheduled or {}).get("message", ""))))
    )


def _evaluate_filters(pod: Object, reported: str) -> Search[RootCause]:
    """Run the filters again. ``reported`` is the scheduler's own message, which is quoted if the filters cannot be
    run, or if they disagree with it because the scheduler has other plugins than the default profile."""
    from orchestrator.scheduler.rejections import explain_pending_pod  # This import loads numpy.

    views: dict[str, list[View]] = {"services": []}
    for kind in CLUSTER_KINDS:
        listed = yield from list_views(kind)
        if listed is None:
            return _quote_scheduler(pod, reported)
        views[kind.resource] = listed
    name = object_title(PODS, pod)
    if not views["nodes"]:
        return RootCause(f"{name} has no node: the cluster has none", NO_NODES_ADVICE, culprit="node/")
    explanation = explain_pending_pod(to_view(pod), views)
    if explanation.feasible:
        report = f"last reported: {reported}" if reported else "has not reported on it yet"
        sentence = f"{name} fits {format_names(explanation.feasible)} by the default plugins; the scheduler {report}"
        return RootCause(sentence, "Wait, or check that the scheduler runs.", is_known=False)
    if not explanation.rejections or (reported and not any(text in reported for text in explanation.messages)):
        return _quote_scheduler(pod, reported)
    return (yield from _report_rejections(pod, explanation, views))


def _quote_scheduler(pod: Object, reported: str) -> RootCause:
    name = object_title(PODS, pod)
    if not reported:
        sentence = f"{name} waits for the scheduler, which has not reported on it yet"
        return RootCause(sentence, "Check that the scheduler runs.", is_known=False)
    counts = reported.partition("available: ")[2].partition(". preemption")[0]
    return RootCause(f"{name} fits no node: {counts or reported}", COMPARE_ADVICE)


def _report_rejections(pod: Object, explanation: SchedulingExplanation, views: Views) -> Search[RootCause]:
    from orchestrator.diagnostics.remedies.node_changes import choose_checked_remedy  # This import loads numpy.

    name, rejections = object_title(PODS, pod), explanation.rejections[:MAX_REJECTIONS]
    clauses = [_format_rejection(rejection, len(views["nodes"])) for rejection in rejections]
    reasons = [rejection.reason for rejection in rejections]
    is_daemon_pod = any(owner["kind"] == "DaemonSet" for owner in pod["metadata"].get("ownerReferences") or ())
    remedy = choose_checked_remedy(to_view(pod), views, rejections)
    if is_daemon_pod and reasons[0].field == "hostPort":
        remedy = DAEMON_PORT_ADVICE
    if explanation.preemption is not None:
        clauses.append(explanation.preemption.clause)
        reasons.append(explanation.preemption)
        remedy = explanation.preemption.remedy or remedy
    for reason in reasons:
        cause = yield from _explain_awaited(reason.awaited, pod["metadata"]["namespace"])
        if cause is not None:
            clauses.append(cause.sentence)
            remedy = cause.next
    text = "; ".join(clauses)
    sentence = f"{name} {text.removeprefix('it ')}" if text.startswith("it ") else f"{name} fits no node: {text}"
    return RootCause(sentence, remedy or COMPARE_ADVICE)


def _format_rejection(rejection: Rejection, node_count: int) -> str:
    clause = rejection.reason.clause
    if len(rejection.nodes) == node_count:
        return clause
    return f"{'of' if clause.startswith('none ') else 'on'} {format_names(rejection.nodes)}, {clause}"


def _explain_awaited(title: str, namespace: str) -> Search[RootCause | None]:
    """Explain the node or the claim to which the reason of a filter refers."""
    kind_name, _, name = title.partition("/")
    if kind_name == "node" and (node := (yield from get_object(NODES, name))):
        return explain_node(node)
    if kind_name == "persistentvolumeclaim" and (
        claim := (yield from get_object(PERSISTENTVOLUMECLAIMS, name, namespace))
    ):
        return (yield from explain_claim(claim, used=True))
    return None


def _explain_unbound_claims(pod: Object) -> Search[RootCause | None]:
    """Explain the first claim of the pod that is missing or not bound. The scheduler checks no node before then."""
    namespace = pod["metadata"]["namespace"]
    for volume in pod["spec"].get("volumes") or ():
        name = volume_claim_name(pod, volume)
        claim = (yield from get_object(PERSISTENTVOLUMECLAIMS, name, namespace)) if name else None
        if claim is not None:
            reason = yield from _explain_unusable_claim(pod, volume, claim)
        elif name and (yield from is_missing(PERSISTENTVOLUMECLAIMS, name, namespace)):
            reason = yield from _explain_missing_claim(pod, volume, name)
        else:
            continue
        if reason is not None:
            return reason
    return None


def _explain_missing_claim(pod: Object, volume: Object, name: str) -> Search[RootCause]:
    if "ephemeral" in volume:
        manifest = build_ephemeral_claim(to_view(pod), volume)
        if refusal := (yield from explain_refusal(PODS, pod, PERSISTENTVOLUMECLAIMS, manifest)):
            return refusal
    return report_missing_claim(object_title(PODS, pod), pod["metadata"]["namespace"], volume, name)


def report_missing_claim(title: str, namespace: str, volume: Object, name: str) -> RootCause:
    return RootCause(
        f"{title} needs persistentvolumeclaim/{name}, which does not exist (spec.volumes)",
        f"Create the claim in {namespace}, or correct spec.volumes[{volume['name']}].",
    )


def _explain_unusable_claim(pod: Object, volume: Object, claim: Object) -> Search[RootCause | None]:
    name, title = object_title(PODS, pod), object_title(PERSISTENTVOLUMECLAIMS, claim)
    owner_uids = [reference["uid"] for reference in claim["metadata"].get("ownerReferences") or ()]
    if "ephemeral" in volume and pod["metadata"]["uid"] not in owner_uids:
        return RootCause(
            f"{name} needs a new {title} for its ephemeral volume {volume['name']}, and a claim of that name exists",
            "Delete that claim, or give the pod or the volume another name.",
        )
    if claim["metadata"].get("deletionTimestamp"):
        remedy = "Wait until it is gone, and create the claim again."
        return RootCause(f"{name} needs {title}, which is being deleted", remedy)
    is_bound = (claim.get("status") or {}).get("phase") == "Bound"
    return None if is_bound else (yield from explain_claim(claim, used=True))
