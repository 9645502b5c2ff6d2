"""The entry point of the package: explains one object of any kind."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from orchestrator.apimachinery.encoded import Object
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
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    RESOURCECLAIMS,
    RESOURCEQUOTAS,
    SERVICES,
    STATEFULSETS,
    Kind,
)
from orchestrator.why.autoscaler import why_autoscaler
from orchestrator.why.budget import why_budget, why_drain
from orchestrator.why.deletion import why_deleting
from orchestrator.why.devices import why_resource_claim
from orchestrator.why.gone import why_gone
from orchestrator.why.job import why_cronjob, why_job
from orchestrator.why.node import why_static_pods
from orchestrator.why.other import why_conditions, why_quota, why_request
from orchestrator.why.pod import why_pod
from orchestrator.why.policy import why_policy
from orchestrator.why.references import BINDINGS, WEBHOOKS, why_binding, why_webhooks
from orchestrator.why.search import Reason, Search, get, items, lacks, past
from orchestrator.why.service import why_endpoints, why_ingress, why_service
from orchestrator.why.storage import why_claim, why_volume
from orchestrator.why.text import last_seen, sentence, title
from orchestrator.why.workload import why_replicaset, why_workload, worst

ENDED = frozenset(
    ("Preempted", "TaintManagerEviction", "Evicted", "NodeControllerEviction", "OwnerRefInvalidNamespace")
)
"""Reasons of events that say why an object was removed."""
Diagnosis = Callable[[Object], Search[Reason | None]]


def _at_once(diagnose: Callable[[Object], Reason | None]) -> Diagnosis:
    """Wraps a function that needs only the object, and no reads, as a ``Diagnosis``."""

    def search(obj: Object) -> Search[Reason | None]:
        yield from ()
        return diagnose(obj)

    return search


def _workload(kind: Kind) -> Diagnosis:
    return lambda obj: why_workload(kind, obj)


def _why_node(node: Object) -> Search[Reason | None]:
    return (yield from why_drain(node)) or (yield from why_static_pods(node))


def _why_namespace(namespace: Object) -> Search[Reason | None]:
    """Explains a namespace by its newest pod that has a problem."""
    pods = yield from items(PODS, namespace["metadata"]["name"])
    found = yield from worst(pods)
    if found is None:
        return None
    return Reason(found.sentence, found.next, (title(NAMESPACES, namespace), *found.path))


KINDS: dict[Kind, Diagnosis] = {
    PODS: why_pod,
    DEPLOYMENTS: _workload(DEPLOYMENTS),
    STATEFULSETS: _workload(STATEFULSETS),
    DAEMONSETS: _workload(DAEMONSETS),
    REPLICATIONCONTROLLERS: _workload(REPLICATIONCONTROLLERS),
    REPLICASETS: why_replicaset,
    JOBS: why_job,
    CRONJOBS: why_cronjob,
    NODES: _why_node,
    NAMESPACES: _why_namespace,
    ENDPOINTS: why_endpoints,
    ENDPOINTSLICES: why_endpoints,
    NETWORKPOLICIES: why_policy,
    **{kind: partial(why_binding, kind) for kind in BINDINGS},
    **{kind: partial(why_webhooks, kind) for kind in WEBHOOKS},
    SERVICES: why_service,
    INGRESSES: why_ingress,
    PERSISTENTVOLUMECLAIMS: why_claim,
    RESOURCECLAIMS: why_resource_claim,
    HORIZONTALPODAUTOSCALERS: why_autoscaler,
    PODDISRUPTIONBUDGETS: why_budget,
    PERSISTENTVOLUMES: _at_once(why_volume),
    RESOURCEQUOTAS: _at_once(why_quota),
    CERTIFICATESIGNINGREQUESTS: _at_once(why_request),
}


def explain(kind: Kind, name: str, namespace: str = "") -> Search[Reason | None]:
    """Why the object is in its state. None: nothing is wrong with it."""
    kind = next((one for one in KINDS if (one.group, one.resource) == (kind.group, kind.resource)), kind)
    obj = yield from get(kind, name, namespace)
    if obj is None:
        if not (yield from lacks(kind, name, namespace)):
            return Reason(f"you may not read {kind.kind.lower()}/{name}", "kubectl auth can-i --list")
        return (yield from _gone(kind, name, namespace))
    if kind != PODS:
        held = yield from why_deleting(kind, obj)
        if held is not None:
            return held
    diagnosis = KINDS.get(kind)
    return why_conditions(kind, obj) if diagnosis is None else (yield from diagnosis(obj))


def _gone(kind: Kind, name: str, namespace: str) -> Search[Reason]:
    """Explains an object that does not exist.

    Uses an event about its end, else who deleted it, else its last event. Events outlive their object by an hour.
    """
    named = f"{kind.kind.lower()}/{name}"
    where = f" in {namespace}" if kind.namespaced else ""
    about = f"involvedObject.name={name},involvedObject.kind={kind.kind}"
    events = yield from items(EVENTS, namespace or "default", fields=about)
    ended = [event for event in events if event.get("reason") in ENDED]
    if not ended:
        deleted = yield from why_gone(named, where, (yield from past(kind, name, namespace)))
        if deleted is not None:
            return deleted
    if not events:
        return Reason(
            f"{named} does not exist{where}, and no event of the last hour names it",
            f"Check name and namespace: kubectl get {kind.resource} -A",
        )
    event = max(ended or events, key=last_seen)
    return Reason(
        f"{named} no longer exists{where}; the last event about it, at {last_seen(event)}: "
        f"{event.get('reason')}, {sentence(event.get('message', ''))}",
        "Its workload replaces it, if it has one; otherwise create it again.",
    )
