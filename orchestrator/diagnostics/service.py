"""Why a Service or an Ingress leads nowhere."""

import json
import shlex
from collections.abc import Collection, Sequence
from difflib import SequenceMatcher
from heapq import nlargest

from orchestrator.api.ingress import (
    BORROWED_CLASSES,
    get_class_name,
    is_built_in_class,
    list_shadowed_routes,
    list_warnings,
    read_options,
)
from orchestrator.api.load_balancers import DEFERRED_REASON
from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    DAEMONSETS,
    DEPLOYMENTS,
    ENDPOINTSLICES,
    INGRESSCLASSES,
    INGRESSES,
    PODS,
    SECRETS,
    SERVICES,
    STATEFULSETS,
)
from orchestrator.client.view import View
from orchestrator.diagnostics.indexes import compute_once
from orchestrator.diagnostics.other import explain_unknown
from orchestrator.diagnostics.policy import explain_isolated_service
from orchestrator.diagnostics.search import RootCause, Search, State, get_object, is_missing, list_objects, list_views
from orchestrator.diagnostics.text import (
    find_latest_event,
    format_labels,
    format_namespace_flag,
    get_labels,
    is_condition_true,
    object_title,
)
from orchestrator.diagnostics.workloads.pods import explain_unready_pods
from orchestrator.diagnostics.workloads.replicas import explain_workload

OTHER_CONTROLLER_ADVICE = "Change the Ingress, or install the controller for which it was written."
MAX_SPELLING_CHECKS = 100


def explain_service(service: Object) -> Search[RootCause | None]:
    name, spec, namespace = object_title(SERVICES, service), service["spec"], service["metadata"]["namespace"]
    selector = spec.get("selector")
    if spec.get("type") == "ExternalName":
        return None
    if not selector:
        return (yield from _explain_selectorless(name, service))
    pods = yield from list_objects(PODS, namespace, labels=format_labels(selector))
    if not pods:
        idle_reason = yield from _explain_podless_workload(name, selector, namespace)
        if idle_reason is not None:
            return idle_reason
        namespace_pods = yield from list_objects(PODS, namespace)
        elsewhere = yield from list_objects(PODS, labels=format_labels(selector), optional=True)
        return _explain_unmatched_selector(name, selector, namespace_pods, elsewhere)
    port_reason = explain_port_mismatch(service, pods)
    if port_reason is not None:
        return port_reason
    if any(is_condition_true(pod, "Ready") for pod in pods) or spec.get("publishNotReadyAddresses"):
        return (yield from explain_isolated_service(name, service, pods)) or (
            yield from explain_missing_address(name, service)
        )
    reason = yield from explain_unready_pods(pods)
    if reason is None:
        return explain_unknown(SERVICES, service, f"has no ready pod among the {len(pods)} that spec.selector matches")
    return reason.explain(name, f"{name} has no endpoints, because ")


def explain_missing_address(name: str, service: Object) -> Search[RootCause | None]:
    spec = service["spec"]
    if spec.get("type") != "LoadBalancer":
        return None
    if ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress"):
        return None
    prefix = f"{name} has no external address"
    event = yield from find_latest_event(service, DEFERRED_REASON, "NoAddress")
    if event is not None and event["reason"] == DEFERRED_REASON:
        return RootCause(
            f"{prefix}: Podium leaves the Service to another load balancer, because {event['message']}",
            "Check that the other load balancer runs and has free addresses, such as an IPAddressPool of MetalLB.",
        )
    if not spec.get("loadBalancerClass") and (yield from find_latest_event(service, "NoAddress", optional=False)):
        if spec.get("loadBalancerIP"):
            cause = f"{spec['loadBalancerIP']} (spec.loadBalancerIP) is not a free one of the setting"
            return RootCause(
                f"{prefix}: {cause} loadBalancerAddresses", "Remove spec.loadBalancerIP, or extend the setting."
            )
        return RootCause(
            f"{prefix}: all of the setting loadBalancerAddresses are in use",
            "Delete another Service of type LoadBalancer, or extend the setting.",
        )
    class_text = f"of the class {spec['loadBalancerClass']} " if spec.get("loadBalancerClass") else ""
    ports = format_names(str(port["nodePort"]) for port in spec.get("ports") or () if port.get("nodePort"))
    return RootCause(
        f"{prefix}: nothing in the cluster provides load balancers {class_text}(spec.type LoadBalancer)",
        f"Install a load balancer controller, or use the port {ports} of any node.",
    )


def _explain_selectorless(name: str, service: Object) -> Search[RootCause | None]:
    """Explains a Service without a selector, whose EndpointSlices are not written by the cluster."""
    meta = service["metadata"]
    slices = yield from list_objects(
        ENDPOINTSLICES, meta["namespace"], labels=format_labels({"kubernetes.io/service-name": meta["name"]})
    )
    is_built_in = meta["name"] == "kubernetes" or (meta["namespace"], meta["name"]) == ("kube-system", "kube-dns")
    if is_built_in or any(endpoint_slice.get("endpoints") for endpoint_slice in slices):
        return None
    return RootCause(
        f"{name} has no endpoints: it has no spec.selector, and no EndpointSlice names it",
        f"Set spec.selector, or create an EndpointSlice with the label kubernetes.io/service-name={meta['name']}.",
    )


def _explain_podless_workload(name: str, selector: Object, namespace: str) -> Search[RootCause | None]:
    """Finds a workload whose pods the Service would select, but which has no pods."""
    for kind in (DEPLOYMENTS, STATEFULSETS, DAEMONSETS):
        for workload in (yield from list_objects(kind, namespace)):
            if selector.items() <= get_labels(workload["spec"]["template"]).items():
                reason = yield from explain_workload(kind, workload)
                if reason is not None:
                    cause = reason.explain(name, f"{name} has no endpoints, because ")
                    return cause.with_state(State.FAILING) if cause.state is State.INTENDED else cause
    return None


def _explain_unmatched_selector(
    name: str, selector: Object, pods: Sequence[Object], elsewhere: Sequence[Object]
) -> RootCause:
    """Explains a selector that matches no pod. Names the closest pod, because usually one label is misspelt."""

    def score_similarity(pod: Object) -> int:
        labels = pod["metadata"].get("labels") or {}
        equal = [key for key, value in selector.items() if labels.get(key) == value]
        return 2 * len(equal) + len(labels.keys() & selector.keys())

    def score_spelling(pod: Object) -> float:
        labels = pod["metadata"].get("labels") or {}
        return sum(SequenceMatcher(None, value, labels.get(key, "")).ratio() for key, value in selector.items())

    candidates = nlargest(MAX_SPELLING_CHECKS, pods, key=score_similarity)
    closest = max(candidates, key=lambda pod: (score_similarity(pod), score_spelling(pod)), default=None)
    hint = ""
    if closest is not None and score_similarity(closest):
        hint = (
            f"; {object_title(PODS, closest)} has "
            f"{format_labels({key: closest['metadata']['labels'].get(key, '') for key in selector})}"
        )
    elif elsewhere:
        namespaces = format_names(pod["metadata"]["namespace"] for pod in elsewhere)
        return RootCause(
            f"{name} has no endpoints: pods with {format_labels(selector)} (spec.selector) run "
            f"in another namespace only ({namespaces})",
            "Create the Service in the namespace of its pods.",
        )
    return RootCause(
        f"{name} has no endpoints: no pod has the labels of spec.selector {format_labels(selector)}{hint}",
        "Correct spec.selector, or the labels of the pod template.",
    )


def explain_port_mismatch(service: Object, pods: Sequence[Object]) -> RootCause | None:
    name, ports = object_title(SERVICES, service), service["spec"].get("ports") or ()
    declared = [port for pod in pods for port in list_container_ports(pod)]
    names, numbers = {port.get("name") for port in declared}, {port["containerPort"] for port in declared}
    for port in ports:
        target = port.get("targetPort", port["port"])
        protocol = port.get("protocol", "TCP")
        candidates = {entry["containerPort"] for entry in declared if entry.get("protocol", "TCP") == protocol}
        if isinstance(target, str) and target not in names:
            return RootCause(
                f"{name} has no endpoints for port {port['port']}: no container has a port named {target} (targetPort)",
                suggest_target_port(service, port, candidates)
                or f"Correct targetPort; the pods have {format_names(filter(None, names))}.",
            )
        if isinstance(target, int) and numbers and target not in numbers:
            return RootCause(
                f"{name} sends port {port['port']} to {target} (targetPort), and its pods declare "
                f"{format_names(str(number) for number in numbers)} only",
                suggest_target_port(service, port, candidates, f"Unless a program listens on {target} too, correct")
                or "Correct targetPort, unless a program listens there that containerPort does not mention.",
            )
        protocols = {
            container_port.get("protocol", "TCP")
            for container_port in declared
            if target in (container_port.get("name"), container_port["containerPort"])
        }
        if protocols and protocol not in protocols:
            return RootCause(
                f"{name} sends port {port['port']} by {protocol} (protocol), and its pods declare "
                f"{target} for {format_names(protocols)} only",
                "Correct the protocol of the Service's port.",
            )
        others = [pod for pod in pods if isinstance(target, str) and not _has_port(pod, target)]
        if others:
            return RootCause(
                f"{name} also selects {format_names(object_title(PODS, pod) for pod in others)} (spec.selector), "
                "where no port is "
                f"named {target} (targetPort)",
                "Add a label to spec.selector that tells the applications apart, or name the port in these pods.",
            )
    return None


def suggest_target_port(service: Object, port: Object, numbers: Collection[int], verb: str = "Correct") -> str:
    """The command that leads ``port`` to the only one of the pods' port ``numbers``; "" if there is a choice."""
    if len(numbers) != 1:
        return ""
    path = f"/spec/ports/{service['spec']['ports'].index(port)}/targetPort"
    patch = json.dumps([{"op": "add", "path": path, "value": min(numbers)}], separators=(",", ":"))
    target = f"{format_namespace_flag(service)} {object_title(SERVICES, service)}"
    return f"{verb} targetPort: kubectl patch{target} --type=json -p {shlex.quote(patch)}"


def _has_port(pod: Object, name: str) -> bool:
    return any(port.get("name") == name for port in list_container_ports(pod))


def list_container_ports(pod: Object) -> list[Object]:
    """The ports of all containers, including init containers, because sidecars are init containers."""
    containers = (*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ()))
    return [port for container in containers for port in container.get("ports") or ()]


def explain_endpoints(obj: Object) -> Search[RootCause | None]:
    """Explains Endpoints or an EndpointSlice by the state of its Service."""
    meta = obj["metadata"]
    service = yield from get_object(
        SERVICES, get_labels(obj).get("kubernetes.io/service-name", meta["name"]), meta["namespace"]
    )
    return None if service is None else (yield from explain_service(service))


def explain_ingress(ingress: Object) -> Search[RootCause | None]:
    name, spec, namespace = object_title(INGRESSES, ingress), ingress["spec"], ingress["metadata"]["namespace"]
    options = read_options(ingress)
    if options.access_control and (yield from _is_built_in(options.class_name)):
        return RootCause(f"{name} {options.describe_access_control()}", OTHER_CONTROLLER_ADVICE)
    for _, backend in list_ingress_backends(ingress):
        if reason := (yield from explain_ingress_backend(ingress, backend)):
            return reason
        service = yield from get_object(SERVICES, backend["name"], namespace)
        if service is not None and (reason := (yield from explain_service(service))):
            return reason.explain(name)
    for tls in spec.get("tls") or ():
        if reason := (yield from explain_missing_certificate(ingress, tls.get("secretName", ""))):
            return reason
    if not ((ingress.get("status") or {}).get("loadBalancer") or {}).get("ingress"):
        return (yield from _explain_unserved_ingress(name, options.class_name))
    return None


def list_ingress_backends(ingress: Object) -> list[tuple[str, Object]]:
    """Host and path of each rule that leads to a Service, with the rule's ``backend.service``."""
    spec = ingress["spec"]
    backends = [
        (f"{rule.get('host') or '*'}{path.get('path', '/')}", path["backend"])
        for rule in spec.get("rules") or ()
        for path in (rule.get("http") or {}).get("paths") or ()
    ]
    backends.append(("all other requests", spec.get("defaultBackend") or {}))
    return [(route, backend["service"]) for route, backend in backends if backend.get("service")]


def explain_ingress_backend(ingress: Object, backend: Object) -> Search[RootCause | None]:
    """Explains a backend whose Service or port does not exist."""
    name, namespace = object_title(INGRESSES, ingress), ingress["metadata"]["namespace"]
    service = yield from get_object(SERVICES, backend["name"], namespace)
    if service is None:
        if not (yield from is_missing(SERVICES, backend["name"], namespace)):
            return None
        return RootCause(
            f"{name} leads to service/{backend['name']}, which does not exist in {namespace} (backend.service.name)",
            "Create the Service, or correct the backend.",
        )
    ports = {value for port in service["spec"].get("ports") or () for value in (port["port"], port.get("name"))}
    port = backend.get("port") or {}
    requested_port = port.get("number", port.get("name"))
    if requested_port in ports or (service["spec"].get("type") == "ExternalName" and "number" in port):
        return None
    return RootCause(
        f"{name} leads to port {requested_port} (backend.service.port) of service/{backend['name']}, which has "
        f"{format_names(str(service_port['port']) for service_port in service['spec'].get('ports') or ())}",
        "Correct the port of the backend.",
    )


def explain_missing_certificate(ingress: Object, secret: str) -> Search[RootCause | None]:
    name, namespace = object_title(INGRESSES, ingress), ingress["metadata"]["namespace"]
    if not secret or not (yield from is_missing(SECRETS, secret, namespace)):
        return None
    return RootCause(
        f"{name} has no certificate: secret/{secret} (spec.tls) does not exist in {namespace}",
        f"kubectl create secret tls{format_namespace_flag(ingress)} {secret} --cert=FILE --key=FILE",
    )


def explain_ignored_annotations(ingress: Object) -> Search[RootCause | None]:
    if not (yield from _is_built_in(get_class_name(ingress))) or not (warnings := list_warnings(ingress)):
        return None
    return RootCause(
        f"{object_title(INGRESSES, ingress)} is served, but {'; '.join(warnings)}", OTHER_CONTROLLER_ADVICE
    )


def explain_shadowed_route(ingress: Object) -> Search[RootCause | None]:
    if not (yield from _is_built_in(get_class_name(ingress))):
        return None
    others = (yield from list_views(INGRESSES)) or []
    classes = set()
    for class_name in compute_once(_list_class_names, others):
        if (yield from _is_built_in(class_name)):
            classes.add(class_name)
    shadowed = compute_once(_index_shadowed_routes, others, frozenset(classes)).get(ingress["metadata"]["uid"])
    if shadowed is None:
        return None
    route, winner = shadowed
    return RootCause(
        f"{object_title(INGRESSES, ingress)} gets no requests for {route}, because "
        f"{object_title(INGRESSES, winner)} in {winner['metadata']['namespace']} has the same host and path",
        "Change the host or the path of one of them.",
    )


def _list_class_names(ingresses: Sequence[View]) -> list[str]:
    return list(dict.fromkeys(get_class_name(ingress.object) for ingress in ingresses))


def _index_shadowed_routes(ingresses: Sequence[View], classes: frozenset[str]) -> dict[str, tuple[str, Object]]:
    """The first shadowed route of each Ingress with the Ingress that wins, by the loser's UID."""
    routes = list(list_shadowed_routes(view.object for view in ingresses if get_class_name(view.object) in classes))
    return {loser["metadata"]["uid"]: (route, winner) for route, loser, winner in reversed(routes)}


def _is_built_in(class_name: str) -> Search[bool]:
    return bool(class_name) and is_built_in_class(class_name, (yield from get_object(INGRESSCLASSES, class_name)))


def _explain_unserved_ingress(name: str, class_name: str) -> Search[RootCause]:
    classes = yield from list_views(INGRESSCLASSES)
    if classes is None:
        return RootCause(f"{name} has no address", "Check that a controller serves its class.", is_known=False)
    known = [ingress_class.name for ingress_class in classes]
    if class_name and class_name not in known:
        setting = f" The setting `ingress: {{classes: [{class_name}]}}` lets Podium serve it."
        return RootCause(
            f"{name} has no address: ingressclass/{class_name} (spec.ingressClassName) does not exist; "
            f"there is {format_names(known)}",
            "Correct spec.ingressClassName, or install the controller of that class."
            + setting * (class_name in BORROWED_CLASSES),
        )
    return RootCause(
        f"{name} has no address: no controller serves it (ingressClassName {class_name or 'is not set'}; "
        f"there is {format_names(known)})",
        "Install an ingress controller, and name its class.",
    )
