"""Why a Service or an Ingress leads nowhere."""

from __future__ import annotations

from collections.abc import Sequence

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
from orchestrator.why.policy import why_isolated
from orchestrator.why.search import Reason, Search, get, items, lacks
from orchestrator.why.text import is_true, labels, latest_event, listing, pairs, place, title
from orchestrator.why.workload import why_workload, worst


def why_service(service: Object) -> Search[Reason | None]:
    name, spec, namespace = title(SERVICES, service), service["spec"], service["metadata"]["namespace"]
    selector = spec.get("selector")
    if spec.get("type") == "ExternalName":
        return None
    if not selector:
        return (yield from _by_hand(name, service))
    pods = yield from items(PODS, namespace, labels=pairs(selector))
    if not pods:
        resting = yield from _resting(name, selector, namespace)
        if resting is not None:
            return resting
        everybody = yield from items(PODS, namespace)
        elsewhere = yield from items(PODS, labels=pairs(selector))
        return _no_match(name, selector, everybody, elsewhere)
    wrong = _wrong_port(name, spec.get("ports") or (), pods)
    if wrong is not None:
        return wrong
    if any(is_true(pod, "Ready") for pod in pods) or spec.get("publishNotReadyAddresses"):
        return (yield from why_isolated(name, service, pods)) or (yield from _no_address(name, service))
    found = yield from worst(pods)
    if found is None:
        return Reason(
            f"{name} has no endpoints: none of its {len(pods)} pods is ready yet", "Wait until one has started."
        )
    return Reason(f"{name} has no endpoints, because {found.sentence}", found.next, (name, *found.path))


def _no_address(name: str, service: Object) -> Search[Reason | None]:
    spec = service["spec"]
    if spec.get("type") != "LoadBalancer":
        return None
    if ((service.get("status") or {}).get("loadBalancer") or {}).get("ingress"):
        return None
    lacking = f"{name} has no external address"
    if (yield from latest_event(service, "NoAddress")) is not None:
        if spec.get("loadBalancerIP"):
            why = f"{spec['loadBalancerIP']} (spec.loadBalancerIP) is not a free one of the setting"
            return Reason(
                f"{lacking}: {why} loadBalancerAddresses", "Remove spec.loadBalancerIP, or extend the setting."
            )
        return Reason(
            f"{lacking}: all of the setting loadBalancerAddresses are in use",
            "Delete another Service of type LoadBalancer, or extend the setting.",
        )
    wanted = f"of the class {spec['loadBalancerClass']} " if spec.get("loadBalancerClass") else ""
    ports = listing(str(port["nodePort"]) for port in spec.get("ports") or () if port.get("nodePort"))
    return Reason(
        f"{lacking}: nothing in the cluster provides load balancers {wanted}(spec.type LoadBalancer)",
        f"Install a load balancer controller, or use the port {ports} of any node.",
    )


def _by_hand(name: str, service: Object) -> Search[Reason | None]:
    """Explains a Service without a selector, whose EndpointSlices are not written by the cluster."""
    meta = service["metadata"]
    slices = yield from items(
        ENDPOINTSLICES, meta["namespace"], labels=pairs({"kubernetes.io/service-name": meta["name"]})
    )
    if any(one.get("endpoints") for one in slices) or meta["name"] == "kubernetes":
        return None
    return Reason(
        f"{name} has no endpoints: it has no spec.selector, and no EndpointSlice names it",
        f"Set spec.selector, or create an EndpointSlice with the label kubernetes.io/service-name={meta['name']}.",
    )


def _resting(name: str, selector: Object, namespace: str) -> Search[Reason | None]:
    """Finds a workload whose pods the Service would select, but which has no pods."""
    for kind in (DEPLOYMENTS, STATEFULSETS, DAEMONSETS):
        for one in (yield from items(kind, namespace)):
            if selector.items() <= labels(one["spec"]["template"]).items():
                found = yield from why_workload(kind, one)
                if found is not None:
                    return Reason(f"{name} has no endpoints, because {found.sentence}", found.next, (name, *found.path))
    return None


def _no_match(name: str, selector: Object, pods: Sequence[Object], elsewhere: Sequence[Object]) -> Reason:
    """Explains a selector that matches no pod. Names the closest pod, because usually one label is misspelt."""

    def shared(pod: Object) -> int:
        labels = pod["metadata"].get("labels") or {}
        equal = [key for key, value in selector.items() if labels.get(key) == value]
        return 2 * len(equal) + len(labels.keys() & selector.keys())

    near = max(pods, key=shared, default=None)
    hint = ""
    if near is not None and shared(near):
        hint = f"; {title(PODS, near)} has {pairs({key: near['metadata']['labels'].get(key, '') for key in selector})}"
    elif elsewhere:
        places = listing(pod["metadata"]["namespace"] for pod in elsewhere)
        return Reason(
            f"{name} has no endpoints: pods with {pairs(selector)} run in another namespace only ({places})",
            "Create the Service in the namespace of its pods.",
        )
    return Reason(
        f"{name} has no endpoints: no pod has the labels of spec.selector {pairs(selector)}{hint}",
        "Correct spec.selector, or the labels of the pod template.",
    )


def _wrong_port(name: str, ports: Sequence[Object], pods: Sequence[Object]) -> Reason | None:
    declared = [port for pod in pods for port in _ports(pod)]
    names, numbers = {port.get("name") for port in declared}, {port["containerPort"] for port in declared}
    for port in ports:
        target = port.get("targetPort", port["port"])
        if isinstance(target, str) and target not in names:
            return Reason(
                f"{name} has no endpoints for port {port['port']}: no container has a port named {target} (targetPort)",
                f"Correct targetPort; the pods have {listing(str(one) for one in names if one)}.",
            )
        if isinstance(target, int) and numbers and target not in numbers:
            return Reason(
                f"{name} sends port {port['port']} to {target} (targetPort), and its pods declare "
                f"{listing(str(one) for one in numbers)} only",
                "Correct targetPort, unless a program listens there that containerPort does not mention.",
            )
        protocols = {
            one.get("protocol", "TCP") for one in declared if target in (one.get("name"), one["containerPort"])
        }
        if protocols and port.get("protocol", "TCP") not in protocols:
            return Reason(
                f"{name} sends port {port['port']} by {port.get('protocol', 'TCP')} (protocol), and its pods declare "
                f"{target} for {listing(protocols)} only",
                "Correct the protocol of the Service's port.",
            )
        others = [pod for pod in pods if isinstance(target, str) and not _has_port(pod, target)]
        if others:
            return Reason(
                f"{name} also selects {listing(title(PODS, pod) for pod in others)} (spec.selector), where no port is "
                f"named {target} (targetPort)",
                "Add a label to spec.selector that tells the applications apart, or name the port in these pods.",
            )
    return None


def _has_port(pod: Object, name: str) -> bool:
    return any(port.get("name") == name for port in _ports(pod))


def _ports(pod: Object) -> list[Object]:
    """The ports of all containers, including init containers, because sidecars are init containers."""
    containers = (*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ()))
    return [port for container in containers for port in container.get("ports") or ()]


def why_endpoints(obj: Object) -> Search[Reason | None]:
    """Explains Endpoints or an EndpointSlice by the state of its Service."""
    meta = obj["metadata"]
    service = yield from get(SERVICES, labels(obj).get("kubernetes.io/service-name", meta["name"]), meta["namespace"])
    return None if service is None else (yield from why_service(service))


def why_ingress(ingress: Object) -> Search[Reason | None]:
    name, spec, namespace = title(INGRESSES, ingress), ingress["spec"], ingress["metadata"]["namespace"]
    paths = [path for rule in spec.get("rules") or () for path in (rule.get("http") or {}).get("paths") or ()]
    backends = [path["backend"] for path in paths] + ([spec["defaultBackend"]] if spec.get("defaultBackend") else [])
    for backend in backends:
        wanted = backend.get("service")
        if wanted is None:
            continue
        service = yield from get(SERVICES, wanted["name"], namespace)
        if service is None:
            if not (yield from lacks(SERVICES, wanted["name"], namespace)):
                continue
            return Reason(
                f"{name} leads to service/{wanted['name']}, which does not exist in {namespace}",
                "Create the Service, or correct the backend.",
            )
        ports = {value for port in service["spec"].get("ports") or () for value in (port["port"], port.get("name"))}
        port = wanted.get("port") or {}
        asked = port.get("number", port.get("name"))
        if asked not in ports:
            return Reason(
                f"{name} leads to port {asked} of service/{wanted['name']}, which has "
                f"{listing(str(one['port']) for one in service['spec'].get('ports') or ())}",
                "Correct the port of the backend.",
            )
        found = yield from why_service(service)
        if found is not None:
            return Reason(found.sentence, found.next, (name, *found.path))
    for one in spec.get("tls") or ():
        secret = one.get("secretName")
        if secret and (yield from lacks(SECRETS, secret, namespace)):
            return Reason(
                f"{name} has no certificate: secret/{secret} (spec.tls) does not exist in {namespace}",
                f"kubectl create secret tls{place(ingress)} {secret} --cert=FILE --key=FILE",
            )
    if not ((ingress.get("status") or {}).get("loadBalancer") or {}).get("ingress"):
        return (yield from _unserved(name, spec.get("ingressClassName")))
    return None


def _unserved(name: str, wanted: str | None) -> Search[Reason]:
    known = [one["metadata"]["name"] for one in (yield from items(INGRESSCLASSES))]
    if wanted and wanted not in known:
        return Reason(
            f"{name} has no address: ingressclass/{wanted} (spec.ingressClassName) does not exist; "
            f"there is {listing(known)}",
            "Correct spec.ingressClassName, or install the controller of that class.",
        )
    return Reason(
        f"{name} has no address: no controller serves it (ingressClassName {wanted or 'is not set'}; "
        f"there is {listing(known)})",
        "Install an ingress controller, and name its class.",
    )
