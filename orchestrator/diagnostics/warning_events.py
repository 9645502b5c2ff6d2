"""The Warning Events of an object and of the objects behind it, whose causes show in no status."""

import re
from collections.abc import Iterable, Iterator

from orchestrator.api.reason import MAX_LISTED, format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client import boundary, refused_apply
from orchestrator.client.kinds import EVENTS, INGRESSES, JOBS, NODES, PODS, SECRETS, SERVICES, Kind
from orchestrator.client.reporters import PROXY_START
from orchestrator.diagnostics.freshness import get_event_host, is_abandoned
from orchestrator.diagnostics.node import STATIC_POD_REASONS
from orchestrator.diagnostics.refused_apply import explain_refusal_event
from orchestrator.diagnostics.search import RootCause, Search, get_object, list_objects, list_views
from orchestrator.diagnostics.surprises import list_ingress_routes
from orchestrator.diagnostics.text import (
    event_timestamp,
    format_labels,
    is_newer,
    list_warnings,
    list_warnings_by_uid,
    object_title,
    quote_event,
    to_clause,
)
from orchestrator.diagnostics.workloads.pods import format_selector
from orchestrator.diagnostics.workloads.replicas import WORKLOAD_KINDS

JUDGED_REASONS = frozenset(
    (
        *("BackOff", "Failed", "Unhealthy", "ErrImageNeverPull", "InspectFailed", "FailedPostStartHook", "Evicted"),
        *("FailedMount", "FailedAttachVolume", "FailedCreatePodSandBox", "FailedMapVolume", "FailedScheduling"),
        *("FailedCreate", "FailedBinding", "FailedDaemonPod", "ReplicaSetCreateError", "ProvisioningFailed"),
        *("BackoffLimitExceeded", "DeadlineExceeded", "NodeNotReady", "NoAddress", "FailedGetScale", "Rebooted"),
        *("FailedGetResourceMetric", "FailedComputeMetricsReplicas", "InvalidSchedule", "UnparseableSchedule"),
        *STATIC_POD_REASONS,
        *("ListenFailed", "HostPortUnreachable", "BadCertificate", "FailedPrepareDynamicResources", boundary.REASON),
        refused_apply.REASON,
    )
)
"""The reasons for which a diagnosis checks whether the cause still exists. All other warnings are quoted."""
JUDGED_FOR_POLICY = ("NetworkPolicy", "NotEnforced")
"""The warning of a pod with this reason is quoted."""
LISTEN_FAILURE = re.compile(r"cannot listen on \w+ (?P<address>\S+):(?P<port>\d+)(?=: )")
LOOPBACK_CLUSTER_IP = re.compile(r"127\.(9[6-9]|10\d|11[01])\.")
"""The addresses in 127.96.0.0/12."""


def explain_warnings(kind: Kind, obj: Object) -> Search[RootCause | None]:
    """Explain an object in good state by a warning whose cause lasts, and which keeps clients from the object."""
    for owner_kind, owner, event in (yield from _list_chain_warnings(kind, obj)):
        explain = EXPLAINERS.get(event.get("reason", ""))
        if explain and (cause := (yield from explain(owner, event))):
            titles = dict.fromkeys((object_title(kind, obj), object_title(owner_kind, owner)))
            return RootCause(cause.sentence, cause.next, tuple(titles))
    return None


def describe_warnings(kind: Kind, obj: Object) -> Search[list[str]]:
    warnings = yield from _list_chain_warnings(kind, obj)
    limits = describe_port_limits((owner, event) for owner_kind, owner, event in warnings if owner_kind == SERVICES)
    return [*limits, *quote_warnings(event for _, _, event in warnings)]


def describe_port_limits(warnings: Iterable[tuple[Object, Object]]) -> Iterator[str]:
    """One note for all harmless limits among the pairs of a Service and its Event."""
    titles = {object_title(SERVICES, service) for service, event in warnings if is_harmless_port_limit(service, event)}
    if titles:
        yield f"without root, ports below 1024 stay closed at the ClusterIP of {format_names(sorted(titles))}"


def quote_warnings(events: Iterable[Object]) -> Iterator[str]:
    """The newest warning of each reason that no diagnosis judges."""
    events = (
        event for event in events if (event["involvedObject"].get("kind"), event.get("reason")) != JUDGED_FOR_POLICY
    )
    newest = {event.get("reason", ""): event for event in sorted(events, key=event_timestamp)}
    for reason, event in newest.items():
        if reason not in JUDGED_REASONS:
            about = event["involvedObject"]
            yield f"{about.get('kind', '').lower()}/{about.get('name')} has the warning {reason}: {quote_event(event)}"


def _list_chain_warnings(kind: Kind, obj: Object) -> Search[list[tuple[Kind, Object, Object]]]:
    """Each warning of the object, of an Ingress's Services, and of the first pods of a workload or a Service."""
    uid = obj["metadata"]["name"] if kind == NODES else ""  # A kubelet reports under the name of its node.
    found = [(kind, obj, event) for event in (yield from list_warnings(obj, uid))]
    namespace, spec = obj["metadata"].get("namespace", ""), obj.get("spec") or {}
    pods = None
    if kind == INGRESSES:
        for name in dict.fromkeys(service for _, service in list_ingress_routes(obj)):
            if service := (yield from get_object(SERVICES, name, namespace)):
                found += yield from _list_chain_warnings(SERVICES, service)
    elif kind == SERVICES and spec.get("selector"):
        pods = yield from list_views(PODS, namespace, labels=format_labels(spec["selector"]))
    elif kind in (*WORKLOAD_KINDS, JOBS):
        pods = yield from list_views(PODS, namespace, labels=format_selector(spec))
    for pod in [pod for pod in pods or () if not pod.deleting][:MAX_LISTED]:  # Replicas have the same warnings.
        found += [(PODS, pod.object, event) for event in (yield from list_warnings_by_uid(pod.namespace, pod.uid))]
    return found


def _explain_listen_failure(service: Object, event: Object) -> Search[RootCause | None]:
    failure, _, remedy = event.get("message", "").partition("; ")
    match = LISTEN_FAILURE.match(failure)
    ports = {number for port in service["spec"].get("ports") or () for number in (port["port"], port.get("nodePort"))}
    if (
        match is None
        or int(match["port"]) not in ports
        or is_harmless_port_limit(service, event)
        or _has_left_address(service, match["address"])
        or (yield from _has_listen_failure_ended(service, event, match[0]))
    ):
        return None
    place = f"{match['address']}:{match['port']}"
    return RootCause(
        f"{object_title(SERVICES, service)} does not answer at {place}, because the proxy {to_clause(failure)}",
        f"{remedy[:1].upper()}{remedy[1:]}." if remedy else "Give the Service another port.",
    )


def _has_left_address(service: Object, address: str) -> bool:
    """Whether ``address`` is the loopback ClusterIP from the time before the cluster moved to containers."""
    return bool(LOOPBACK_CLUSTER_IP.match(address)) and not service["spec"].get("clusterIP", "").startswith("127.")


def is_harmless_port_limit(service: Object, event: Object) -> bool:
    """Whether the Event is about a ClusterIP's port that only root may open, and that clients have a way around.

    Pods call the API server directly, and a Service of type NodePort answers at its node ports.
    """
    meta, spec, message = service["metadata"], service["spec"], event.get("message", "")
    match = LISTEN_FAILURE.match(message)
    if match is None or match["address"] != spec.get("clusterIP") or ": Permission denied" not in message:
        return False
    return spec.get("type") == "NodePort" or (meta["namespace"], meta["name"]) == ("default", "kubernetes")


def _has_listen_failure_ended(service: Object, failure: Object, text: str) -> Search[bool]:
    """Whether the proxy has not repeated the warning, or has withdrawn it."""
    if (yield from is_abandoned(failure, PROXY_START)):
        return True
    meta = service["metadata"]
    fields = f"involvedObject.uid={meta['uid']},reason=ListenFailureEnded"
    ends = yield from list_objects(EVENTS, meta["namespace"], fields=fields, optional=True)
    ends = [event for event in ends if event.get("message", "").endswith(text.removeprefix("cannot listen on"))]
    return any(is_newer(event, failure) and get_event_host(failure) in ("", get_event_host(event)) for event in ends)


def _explain_bad_certificate(ingress: Object, event: Object) -> Search[RootCause | None]:
    for tls in ingress["spec"].get("tls") or ():
        name = tls.get("secretName", "")
        if event.get("message", "").startswith(f"secret/{name} cannot be used"):
            secret = yield from get_object(SECRETS, name, ingress["metadata"]["namespace"])
            if secret is not None and not is_newer(secret, event):
                sentence = f"{object_title(INGRESSES, ingress)} has no certificate: {to_clause(event['message'])}"
                return RootCause(sentence, f"Put a certificate and its key into tls.crt and tls.key of secret/{name}.")
    return None


def _explain_unreachable_host_port(pod: Object, event: Object) -> Search[RootCause | None]:
    yield from ()
    sentence = f"{object_title(PODS, pod)} is ready, but {to_clause(event.get('message', ''))}"
    return RootCause(sentence, "Correct hostIP or hostPort, or use a Service of type NodePort.")


EXPLAINERS = {
    refused_apply.REASON: explain_refusal_event,
    "ListenFailed": _explain_listen_failure,
    "BadCertificate": _explain_bad_certificate,
    "HostPortUnreachable": _explain_unreachable_host_port,
}
