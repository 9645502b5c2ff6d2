"""The entry point of the package: explains one object of any kind."""

from collections.abc import Callable
from functools import partial

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.field_selectors import escape_field_value
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.kinds import (
    CERTIFICATESIGNINGREQUESTS,
    CRONJOBS,
    DAEMONSETS,
    DEPLOYMENTS,
    ENDPOINTS,
    ENDPOINTSLICES,
    EVENTS,
    HORIZONTALPODAUTOSCALERS,
    INGRESSES,
    JOBS,
    NAMESPACES,
    NETWORKPOLICIES,
    NODES,
    PERSISTENTVOLUMECLAIMS,
    PERSISTENTVOLUMES,
    PODDISRUPTIONBUDGETS,
    PODS,
    RESOURCECLAIMS,
    RESOURCEQUOTAS,
    SERVICES,
    STATEFULSETS,
    Kind,
)
from orchestrator.diagnostics.deletions.cascade import explain_deletion
from orchestrator.diagnostics.deletions.deleted import explain_deleted
from orchestrator.diagnostics.devices import explain_resource_claim
from orchestrator.diagnostics.history.overwrites import explain_overwrites
from orchestrator.diagnostics.node import explain_static_pods
from orchestrator.diagnostics.other import explain_certificate_request, explain_conditions, explain_quota
from orchestrator.diagnostics.owners import adapt_advice
from orchestrator.diagnostics.permissions import report_forbidden_reads
from orchestrator.diagnostics.pod import explain_pod
from orchestrator.diagnostics.policy import explain_network_policy
from orchestrator.diagnostics.references import BINDING_KINDS, WEBHOOK_KINDS, explain_role_binding, explain_webhooks
from orchestrator.diagnostics.refused_apply import explain_refused_apply
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    State,
    Subject,
    get_object,
    is_missing,
    list_objects,
    list_versions,
)
from orchestrator.diagnostics.service import explain_endpoints, explain_ingress, explain_service
from orchestrator.diagnostics.storage import explain_claim, explain_volume
from orchestrator.diagnostics.surprises import SURPRISE_FINDERS
from orchestrator.diagnostics.suspension import explain_suspension
from orchestrator.diagnostics.text import event_timestamp, judge_wait, object_title, to_clause
from orchestrator.diagnostics.traffic.shared_address import explain_shared_address
from orchestrator.diagnostics.warning_events import explain_warnings
from orchestrator.diagnostics.workloads.autoscaler import explain_autoscaler
from orchestrator.diagnostics.workloads.budget import explain_budget, explain_drain
from orchestrator.diagnostics.workloads.cronjob import explain_cronjob
from orchestrator.diagnostics.workloads.job import explain_job
from orchestrator.diagnostics.workloads.pods import explain_unready_pods
from orchestrator.diagnostics.workloads.replicas import WORKLOAD_KINDS, explain_workload

REMOVAL_REASONS = frozenset(
    ("Preempted", "TaintManagerEviction", "Evicted", "NodeControllerEviction", "OwnerRefInvalidNamespace")
)
"""Reasons of events that say why an object was removed."""
DELETION_SECONDS = 5.0
"""How long finalizers may take before a deletion counts as stuck."""
Diagnoser = Callable[[Object], Search[RootCause | None]]


def _wrap_as_search(diagnose: Callable[[Object], RootCause | None]) -> Diagnoser:
    """Wraps a function that needs only the object, and no reads, as a ``Diagnoser``."""

    def run_diagnosis(obj: Object) -> Search[RootCause | None]:
        yield from ()
        return diagnose(obj)

    return run_diagnosis


def _explain_node(node: Object) -> Search[RootCause | None]:
    return (yield from explain_drain(node)) or (yield from explain_static_pods(node))


def _is_replaced(pod: Object) -> bool:
    """Whether the pod has failed and has a controller, whose state says whether the failure still matters."""
    return (pod.get("status") or {}).get("phase") == "Failed" and controller_of(pod["metadata"]) is not None


def _explain_namespace(namespace: Object) -> Search[RootCause | None]:
    """Explains a namespace by its newest pod that has a problem, or else by a workload that lacks pods."""
    name = namespace["metadata"]["name"]
    pods = yield from list_objects(PODS, name)
    reason = yield from explain_unready_pods([pod for pod in pods if not _is_replaced(pod)])
    for kind in (DEPLOYMENTS, STATEFULSETS, DAEMONSETS, JOBS):
        for workload in (yield from list_objects(kind, name)) if reason is None else ():
            if reason is None and workload["spec"].get("replicas") != 0 and not controller_of(workload["metadata"]):
                reason = yield from DIAGNOSERS[kind](workload)
    if reason is None:
        return None
    return reason.explain(object_title(NAMESPACES, namespace))


DIAGNOSERS: dict[Kind, Diagnoser] = {
    PODS: explain_pod,
    **{kind: partial(explain_workload, kind) for kind in WORKLOAD_KINDS},
    JOBS: explain_job,
    CRONJOBS: explain_cronjob,
    NODES: _explain_node,
    NAMESPACES: _explain_namespace,
    ENDPOINTS: explain_endpoints,
    ENDPOINTSLICES: explain_endpoints,
    NETWORKPOLICIES: explain_network_policy,
    **{kind: partial(explain_role_binding, kind) for kind in BINDING_KINDS},
    **{kind: partial(explain_webhooks, kind) for kind in WEBHOOK_KINDS},
    SERVICES: explain_service,
    INGRESSES: explain_ingress,
    PERSISTENTVOLUMECLAIMS: explain_claim,
    RESOURCECLAIMS: explain_resource_claim,
    HORIZONTALPODAUTOSCALERS: explain_autoscaler,
    PODDISRUPTIONBUDGETS: explain_budget,
    PERSISTENTVOLUMES: _wrap_as_search(explain_volume),
    RESOURCEQUOTAS: _wrap_as_search(explain_quota),
    CERTIFICATESIGNINGREQUESTS: _wrap_as_search(explain_certificate_request),
}


def explain_object(kind: Kind, name: str, namespace: str = "", *, is_named: bool = True) -> Search[RootCause | None]:
    """Why the object is in its state. None: nothing is wrong with it.

    ``is_named`` is false in a survey, which diagnoses the contents of a namespace one by one.
    """
    return report_forbidden_reads(f"{kind.kind.lower()}/{name}", _diagnose_object(kind, name, namespace, is_named))


def _diagnose_object(kind: Kind, name: str, namespace: str, is_named: bool) -> Search[RootCause | None]:
    kind = next((known for known in DIAGNOSERS if (known.group, known.resource) == (kind.group, kind.resource)), kind)
    obj = yield from get_object(kind, name, namespace)
    if obj is None:
        if not (yield from is_missing(kind, name, namespace)):
            return RootCause(
                f"you may not read {kind.kind.lower()}/{name}", "kubectl auth can-i --list", state=State.UNCHECKED
            )
        return (yield from _explain_missing_object(kind, name, namespace))
    if kind != PODS and (suspension := (yield from explain_suspension(kind, obj))):
        return suspension
    if kind != PODS and (refusal := (yield from explain_refused_apply(obj))):
        return refusal
    if deleted_at := obj["metadata"].get("deletionTimestamp"):  # For a pod, this is the end of its grace period.
        deletion = yield from explain_deletion(kind, obj)
        if deletion is None or deletion.state is State.IN_PROGRESS:
            return deletion
        return deletion.with_state((yield from judge_wait(deleted_at, DELETION_SECONDS)))
    if is_named and (conflict := (yield from explain_overwrites(Subject(kind, namespace, name)))):
        return conflict
    diagnoser = DIAGNOSERS.get(kind)
    if kind == NAMESPACES and not is_named:
        return None
    cause = explain_conditions(kind, obj) if diagnoser is None else (yield from diagnoser(obj))
    if cause is not None:
        return (yield from adapt_advice(kind, obj, (yield from _excuse_new_object(obj, cause))))
    if kind == PODS and is_named and (cause := (yield from explain_shared_address(obj))):
        return cause
    if cause := (yield from explain_warnings(kind, obj)):
        return cause
    return (yield from SURPRISE_FINDERS[kind](obj)) if kind in SURPRISE_FINDERS else None


def _excuse_new_object(obj: Object, cause: RootCause) -> Search[RootCause]:
    """A symptom without a known cause is usual while the controllers catch up with a new or changed object."""
    if cause.is_known or cause.state is not State.FAILING:
        return cause
    meta = obj["metadata"]
    changes = [entry.get("time", "") for entry in meta.get("managedFields") or () if not entry.get("subresource")]
    return cause.with_state((yield from judge_wait(max([meta.get("creationTimestamp", ""), *changes]))))


def _explain_missing_object(kind: Kind, name: str, namespace: str) -> Search[RootCause]:
    """Explains an object that does not exist.

    Uses an event about its end, else who deleted it, else its last event. Events outlive their object by an hour.
    """
    object_name = f"{kind.kind.lower()}/{name}"
    where = f" in {namespace}" if kind.namespaced else ""
    field_selector = f"involvedObject.name={escape_field_value(name)},involvedObject.kind={kind.kind}"
    events = yield from list_objects(EVENTS, namespace or "default", fields=field_selector, optional=True)
    ended = [event for event in events if event.get("reason") in REMOVAL_REASONS]
    ended = [event for event in ended if not event.get("message", "").startswith("Cancelling deletion")]
    if not ended:
        deleted = yield from explain_deleted(object_name, where, (yield from list_versions(kind, name, namespace)))
        if deleted is not None:
            return deleted
    if not events:
        return RootCause(
            f"{object_name} does not exist{where}, and no event of the last hour was found for it",
            f"Check name and namespace: kubectl get {kind.resource} -A",
            is_known=False,
        )
    event = max(ended or events, key=event_timestamp)
    return RootCause(
        f"{object_name} no longer exists{where}; the last event about it, at {event_timestamp(event)}: "
        f"{event.get('reason')}, {to_clause(event.get('message', ''))}",
        "Its workload replaces it, if it has one; otherwise create it again.",
    )
