"""Objects that work, but probably not as their user expects.

Only the object that the user asks about is checked. It does not make its namespace or its Service a problem.
"""

from collections.abc import Callable, Sequence

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import DAEMONSETS, INGRESSES, NODES, PODS, SERVICES, STATEFULSETS, Kind
from orchestrator.client.view import View
from orchestrator.controllers.nodes.fit import check_node_fit
from orchestrator.controllers.nodes.taints import NO_EXECUTE, NO_SCHEDULE, get_taints, tolerates
from orchestrator.controllers.workloads.daemonset_pod import DaemonSetInfo, get_target_node, read_daemonset_info
from orchestrator.diagnostics.search import (
    RootCause,
    Search,
    State,
    get_object,
    is_missing,
    list_objects,
    list_views,
    to_view,
)
from orchestrator.diagnostics.service import (
    explain_ignored_annotations,
    explain_shadowed_route,
    list_container_ports,
    list_ingress_backends,
)
from orchestrator.diagnostics.text import format_labels, format_taint, is_condition_true, name_workload, object_title
from orchestrator.diagnostics.workloads.pods import filter_owned, list_selected

SELECTOR_ADVICE = "Unless that is intended, add a label to spec.selector that tells the applications apart."


def explain_skipped_nodes(obj: Object) -> Search[RootCause | None]:
    """Name the nodes on which a DaemonSet starts no pod, and what keeps the pod away."""
    daemonset = to_view(obj)
    nodes, pods = (yield from list_views(NODES)), (yield from list_selected(PODS, daemonset))
    if nodes is None or pods is None:
        return None
    info, served = read_daemonset_info(daemonset), set(map(get_target_node, filter_owned(pods, daemonset)))
    skipped: dict[str, list[str]] = {}
    for node in nodes:
        if node.name not in served and (obstacle := _describe_obstacle(info, node)):
            skipped.setdefault(obstacle, []).append(node.name)
    if not skipped:
        return None
    groups = format_names(f"{format_names(names)} ({obstacle})" for obstacle, names in skipped.items())
    return RootCause(
        f"{object_title(DAEMONSETS, obj)} runs, but skips {sum(map(len, skipped.values()))} of {len(nodes)} nodes: "
        f"{groups}",
        "If it should run there too, change its template, or the labels or taints of these nodes.",
        state=State.INTENDED,
    )


def _describe_obstacle(info: DaemonSetInfo, node: View) -> str:
    field = check_node_fit(info.spec, info.tolerations, node).field
    if field == "tolerations":
        taints = [
            format_taint(taint)
            for taint in get_taints(node)
            if taint["effect"] in (NO_SCHEDULE, NO_EXECUTE)
            and not any(
                tolerates(entry, taint["key"], taint.get("value", ""), taint["effect"]) for entry in info.tolerations
            )
        ]
        return f"no toleration for the taint {format_names(taints)}"
    if field == "nodeSelector":
        return f"no match for nodeSelector {format_labels(info.spec['nodeSelector'])}"
    return field and f"no match for {field}"


def explain_missing_pod_names(statefulset: Object) -> Search[RootCause | None]:
    service = statefulset["spec"].get("serviceName")
    if not service or not (yield from is_missing(SERVICES, service, statefulset["metadata"]["namespace"])):
        return None
    return RootCause(
        f"{object_title(STATEFULSETS, statefulset)} runs, but its pods have no names in DNS: "
        f"service/{service} (spec.serviceName) does not exist",
        f"Create the headless Service {service}.",
        state=State.NOTE,
    )


def explain_mixed_backends(service: Object) -> Search[RootCause | None]:
    """Explain a Service whose ready pods belong to different applications."""
    name, spec = object_title(SERVICES, service), service["spec"]
    if not spec.get("selector") or spec.get("type") == "ExternalName" or not spec.get("ports"):
        return None
    selected = yield from list_objects(PODS, service["metadata"]["namespace"], labels=format_labels(spec["selector"]))
    pods = [pod for pod in selected if is_condition_true(pod, "Ready")]
    declared = [(pod, {port["containerPort"] for port in list_container_ports(pod)}) for pod in pods]
    for port in spec["ports"]:
        target = port.get("targetPort", port["port"])
        others = [pod for pod, numbers in declared if numbers and target not in numbers]
        if isinstance(target, int) and others:
            return RootCause(
                f"{name} also sends port {port['port']} to {format_names(map(name_workload, others))} "
                f"(spec.selector), where no container declares the port {target} (targetPort)",
                SELECTOR_ADVICE,
            )
    if len(set(map(name_workload, pods))) < 2 or _share_program(pods):
        return None
    workloads = format_names(f"{name_workload(pod)} ({pod['spec']['containers'][0]['image']})" for pod in pods)
    return RootCause(
        f"{name} spreads its connections over different applications: {workloads} have the labels "
        f"{format_labels(spec['selector'])} (spec.selector)",
        SELECTOR_ADVICE,
    )


def _share_program(pods: Sequence[Object]) -> bool:
    """Whether all pods have an image of the same name, as a canary and its stable version do."""
    names = [
        {container["image"].partition("@")[0].rpartition("/")[2].partition(":")[0] for container in containers}
        for containers in (pod["spec"]["containers"] for pod in pods)
    ]
    return bool(set.intersection(*names))


def explain_served_ingress(ingress: Object) -> Search[RootCause | None]:
    for name in dict.fromkeys(service for _, service in list_ingress_routes(ingress)):
        service = yield from get_object(SERVICES, name, ingress["metadata"]["namespace"])
        if service is not None and (cause := (yield from explain_mixed_backends(service))):
            return RootCause(cause.sentence, cause.next, (object_title(INGRESSES, ingress), f"service/{name}"))
    return (yield from explain_shadowed_route(ingress)) or (yield from explain_ignored_annotations(ingress))


def list_ingress_routes(ingress: Object) -> list[tuple[str, str]]:
    """Host and path of each rule that leads to a Service, with the name of that Service."""
    return [(route, backend["name"]) for route, backend in list_ingress_backends(ingress)]


SURPRISE_FINDERS: dict[Kind, Callable[[Object], Search[RootCause | None]]] = {
    DAEMONSETS: explain_skipped_nodes,
    STATEFULSETS: explain_missing_pod_names,
    SERVICES: explain_mixed_backends,
    INGRESSES: explain_served_ingress,
}
