"""Tries one connection to a pod of a Service, because no object says whether a program listens on the target port."""

from collections.abc import Iterator

import msgspec

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import INGRESSES, PODS, SERVICES, Kind
from orchestrator.diagnostics.containers import get_runtime_name, iter_containers
from orchestrator.diagnostics.search import FORBIDDEN, Connect, RootCause, Search, ask, get_object, list_views
from orchestrator.diagnostics.service import list_container_ports, suggest_target_port
from orchestrator.diagnostics.surprises import list_ingress_routes
from orchestrator.diagnostics.text import (
    format_labels,
    format_namespace_flag,
    is_condition_true,
    object_title,
    to_clause,
)

MAX_CONNECTIONS = 8
"""The most ports that are tried for one answer."""
NOT_TRIED = "not checked: whether its pods accept connections"


class ConnectionCheck(msgspec.Struct, frozen=True):
    """The cause if a connection has failed. Otherwise ``facts`` say what was tried, and what was not."""

    cause: RootCause | None = None
    facts: tuple[str, ...] = ()


def check_connections(kind: Kind, obj: Object) -> Search[ConnectionCheck]:
    """Try each TCP port of a Service, or of the Services of an Ingress, on one ready pod."""
    services = [obj]
    if kind == INGRESSES:
        services = []
        for name in dict.fromkeys(name for _, name in list_ingress_routes(obj)):
            services += filter(None, [(yield from get_object(SERVICES, name, obj["metadata"]["namespace"]))])
    facts: list[str] = []
    for service in services[:MAX_CONNECTIONS]:
        check = yield from _check_service(service)
        if check.cause is not None:
            return check
        facts += check.facts
    if skipped := services[MAX_CONNECTIONS:]:
        facts.append(f"not checked: the pods of {format_names(object_title(SERVICES, entry) for entry in skipped)}")
    return ConnectionCheck(facts=tuple(dict.fromkeys(facts)))


def _check_service(service: Object) -> Search[ConnectionCheck]:
    pod = yield from find_ready_pod(service)
    if pod is None:
        return ConnectionCheck(facts=("not checked: whether anything answers there",))
    if get_runtime_name(pod) == "simulated":
        return ConnectionCheck()
    title, targets, facts = object_title(PODS, pod), list_tcp_targets(service, pod)[:MAX_CONNECTIONS], []
    for port, number in targets:
        error = yield from ask(Connect(pod["metadata"]["namespace"], pod["metadata"]["name"], number))
        if error is None or error is FORBIDDEN:
            return ConnectionCheck(facts=(NOT_TRIED + ", because you may not use pods/portforward" * bool(error),))
        if error:
            return ConnectionCheck(_explain_failed_connection(service, port, pod, number, error))
        facts.append(f"{title} accepts connections on port {number}")
    if not all(is_port_probed(pod, number) for _, number in targets):
        # A port-forward reaches the localhost of a pod, whereas Services and probes use the pod's address.
        facts.append("not checked: whether the program listens on all addresses, and not only on localhost")
    tried = [port for port, _ in targets]
    if others := [str(port["port"]) for port in service["spec"].get("ports") or () if port not in tried]:
        facts.append(f"not checked: port {format_names(others)}")
    return ConnectionCheck(facts=tuple(facts))


def _explain_failed_connection(service: Object, port: Object, pod: Object, number: int, error: str) -> RootCause:
    name, title = object_title(SERVICES, service), object_title(PODS, pod)
    prefix = f"{name} sends port {port['port']} to {number} (targetPort)"
    if not any(text in error.lower() for text in ("refused", "connect call failed")):
        sentence = f"{prefix}, and a connection to that port of {title} has failed: {to_clause(error)}"
        return RootCause(sentence, "Ask again, or check the node of the pod.", (name, title), is_known=False)
    logs = f"kubectl logs{format_namespace_flag(pod)} {pod['metadata']['name']}"
    probed = set(_iter_probed_ports(pod)) - {number}
    remedy = suggest_target_port(service, port, probed) or (
        f"Set targetPort to the port on which the program listens. Its log may name that port: {logs}"
    )
    return RootCause(f"{prefix}, where {title} refuses connections", remedy, (name, title))


def find_ready_pod(service: Object) -> Search[Object | None]:
    selector = service["spec"].get("selector")
    if not selector or service["spec"].get("type") == "ExternalName":
        return None
    pods = yield from list_views(PODS, service["metadata"]["namespace"], labels=format_labels(selector))
    return next((pod.object for pod in pods or () if not pod.deleting and is_condition_true(pod.object, "Ready")), None)


def list_tcp_targets(service: Object, pod: Object) -> list[tuple[Object, int]]:
    """Each TCP port of the Service, with the number of its target in the pod."""
    ports = [port for port in service["spec"].get("ports") or () if port.get("protocol", "TCP") == "TCP"]
    return [(port, number) for port in ports if (number := _resolve_port(pod, port.get("targetPort", port["port"])))]


def is_port_probed(pod: Object, number: int) -> bool:
    return number in _iter_probed_ports(pod)


def _iter_probed_ports(pod: Object) -> Iterator[int]:
    for container, _ in iter_containers(pod):
        for field in ("readinessProbe", "livenessProbe", "startupProbe"):
            probe = container.get(field) or {}
            if action := probe.get("httpGet") or probe.get("tcpSocket") or probe.get("grpc"):
                yield from filter(None, [_resolve_port(pod, action["port"])])


def _resolve_port(pod: Object, port: int | str) -> int:
    """The number of a port, which may be given by its name; 0 if the pod has no such name."""
    if isinstance(port, int):
        return port
    return next((entry["containerPort"] for entry in list_container_ports(pod) if entry.get("name") == port), 0)
