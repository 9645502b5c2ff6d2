"""The pods of a workload, and how the reason of a plan continues with the pod that the plan waits for."""

from collections.abc import Iterable, Sequence

from orchestrator.api.reason import Reason
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.client.kinds import (
    PODS,
    Kind,
)
from orchestrator.client.view import View
from orchestrator.diagnostics.containers import explain_restarts
from orchestrator.diagnostics.pod import explain_pod
from orchestrator.diagnostics.pod_summary import summarize_pod
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    State,
    list_views,
)
from orchestrator.diagnostics.text import (
    format_labels,
    is_condition_true,
    object_title,
)

EXAMINED_PODS = 20
"""The most pods that are examined to explain a workload."""
INTENDED_FIELDS = ("paused", "suspend", "partition", "updateStrategy.type", "minAvailable", "maxUnavailable")
"""The endings of the fields by which a user holds back a controller on purpose."""


def list_selected(kind: Kind, workload: View) -> Search[list[View] | None]:
    """The objects that the workload's selector matches; None if the user may not list them."""
    return list_views(kind, workload.namespace, labels=workload.memoize(_format_own_selector))


def _format_own_selector(workload: View) -> str:
    return format_selector(workload.spec)


def format_selector(spec: Object) -> str:
    selector = spec.get("selector") or {}
    is_label_map = not selector.keys() & {"matchLabels", "matchExpressions"}  # as in a ReplicationController
    return format_labels(selector) if is_label_map else str(from_label_selector(selector))


def filter_owned(views: Iterable[View], *owners: View) -> list[View]:
    uids = {owner.uid for owner in owners}
    return [view for view in views if view.owner is not None and view.owner.uid in uids]


def explain_unready_pods(pods: Sequence[Object]) -> Search[RootCause | None]:
    """Explain the newest unready pod whose problem is known. Starting, ended and deleted pods come last."""
    unready = [pod for pod in pods if not is_condition_true(pod, "Ready") or pod["metadata"].get("deletionTimestamp")]
    unready.sort(key=lambda pod: (_is_active(pod), str(pod["metadata"].get("creationTimestamp"))), reverse=True)
    fallback: RootCause | None = None
    for pod in [pod for pod in unready if (pod.get("status") or {}).get("phase") != "Succeeded"][:EXAMINED_PODS]:
        cause = prepend_path(object_title(PODS, pod), (yield from explain_pod(pod)))
        if cause is None:
            continue
        if cause.state is not State.IN_PROGRESS and (cause.is_known or not pod["spec"].get("nodeName")):
            return cause
        fallback = cause if fallback is None or (cause.is_known and not fallback.is_known) else fallback
    return fallback


def _is_active(pod: Object) -> bool:
    return not pod["metadata"].get("deletionTimestamp") and (pod.get("status") or {}).get("phase") != "Failed"


def explain_crashing_pods(pods: Sequence[View]) -> Search[RootCause | None]:
    """Explain a pod that is ready only between two crashes."""
    for pod in pods:
        if (
            summarize_pod(pod).has_restarted
            and not pod.deleting
            and (cause := (yield from explain_restarts(pod.object, min_restarts=2)))
        ):
            return prepend_path(f"pod/{pod.name}", cause)
    return None


def explain_awaited_pod(reason: Reason, pods: Sequence[View]) -> Search[RootCause | None]:
    for pod in pods:
        if reason.awaited == f"pod/{pod.name}":
            return prepend_path(reason.awaited, (yield from explain_pod(pod.object)))
    return None


def report_reason(title: str, reason: Reason, cause: RootCause | None = None) -> RootCause:
    """Turn the reason of a plan for ``title`` into a diagnosis. ``cause`` explains the object that it waits for."""
    if cause is None:
        is_intended = reason.field.endswith(INTENDED_FIELDS)
        state = State.INTENDED if is_intended else State.IN_PROGRESS if reason.awaited else State.FAILING
        return RootCause(f"{title} {reason.clause}", reason.remedy or "Wait, or change that setting.", state=state)
    return cause.explain(title, f"{title} {reason.clause}: ")


def prepend_path(title: str, cause: RootCause | None) -> RootCause | None:
    return None if cause is None else cause.explain(title)
