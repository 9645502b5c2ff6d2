"""The facts that decide what an object without a problem does. Facts that the user may not read are left out."""

from collections import Counter
from collections.abc import Callable, Sequence
from functools import partial

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import from_label_selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client import kinds
from orchestrator.client.kinds import PODS, Kind
from orchestrator.controllers.jobs.cronjob import parse_schedule_or_error
from orchestrator.diagnostics.containers import get_runtime_name
from orchestrator.diagnostics.other import iter_conditions
from orchestrator.diagnostics.permissions import describe_forbidden_kinds, record_forbidden_reads
from orchestrator.diagnostics.search import Search, get_object, list_views, read_time, to_view
from orchestrator.diagnostics.sources import iter_environment_sources, iter_volume_sources
from orchestrator.diagnostics.surprises import list_ingress_routes
from orchestrator.diagnostics.text import format_labels, get_labels, is_condition_true, name_workload, object_title
from orchestrator.diagnostics.traffic.connection import NOT_TRIED
from orchestrator.diagnostics.warning_events import describe_warnings
from orchestrator.diagnostics.workloads.autoscaler import describe_deciding_metric
from orchestrator.diagnostics.workloads.pods import list_selected
from orchestrator.diagnostics.workloads.replicas import WORKLOAD_KINDS

Facts = Search[list[str]]
"""Clauses about an object. Empty clauses are dropped."""


def summarize_object(kind: Kind, name: str, namespace: str = "", checks: Sequence[str] | None = None) -> Search[str]:
    """One line about an object in which the diagnosis has found no problem.

    ``checks`` are the results of ``traffic.connection``; None if no connection was tried.
    """
    clauses, forbidden = yield from record_forbidden_reads(_list_facts(kind, name, namespace, checks))
    gaps = describe_forbidden_kinds(query.kind for query in forbidden)
    facts = "; ".join(filter(None, (*clauses, gaps and f"not checked: {gaps}")))
    return f"{kind.kind.lower()}/{name} shows no problem{f': {facts}' if facts else ''}"


def _list_facts(kind: Kind, name: str, namespace: str, checks: Sequence[str] | None) -> Facts:
    kind = next((known for known in DESCRIBERS if (known.group, known.resource) == (kind.group, kind.resource)), kind)
    obj = yield from get_object(kind, name, namespace)
    if obj is None:
        return []
    facts = yield from DESCRIBERS.get(kind, _describe_conditions)(obj)
    if checks is None and kind in (kinds.SERVICES, kinds.INGRESSES):
        checks = [NOT_TRIED]
    return [*facts, *(yield from describe_warnings(kind, obj)), *(checks or ())]


def _describe_conditions(obj: Object) -> Facts:
    yield from ()
    conditions = format_names((f"{entry['type']}={entry.get('status')}" for entry in iter_conditions(obj)), "")
    return [f"its conditions are {conditions}" if conditions else "it exists, and has no conditions to check"]


def _list_neighbours(kind: Kind, obj: Object, labels: str = "") -> Search[list[Object] | None]:
    """The objects of a kind in the namespace of ``obj``; None if they cannot be read."""
    views = yield from list_views(kind, obj["metadata"].get("namespace", ""), labels=labels)
    return None if views is None else [view.object for view in views]


def _count_by_workload(pods: Sequence[Object]) -> str:
    counts = Counter(map(name_workload, pods))
    return format_names(
        (
            name if name.startswith("pod/") else f"{name} ({count} pod{'s' * (count > 1)})"
            for name, count in counts.items()
        ),
        "no pod",
    )


def _describe_placement(pods: Sequence[Object]) -> list[str]:
    """Where the pods run, which images they have, and whether these images really run."""
    if not pods:
        return []
    images = format_names(container["image"] for pod in pods for container in pod["spec"]["containers"])
    nodes = format_names(filter(None, (pod["spec"].get("nodeName") for pod in pods)), "no node yet")
    is_simulated = any(get_runtime_name(pod) == "simulated" for pod in pods)
    return [f"{images} runs on {nodes}", "the containers are simulated, so no real program runs" * is_simulated]


def _describe_exposure(obj: Object, template: Object) -> Search[str]:
    services, labels = (yield from _list_neighbours(kinds.SERVICES, obj)), get_labels(template).items()
    titles = [
        object_title(kinds.SERVICES, service)
        for service in services or ()
        if (selector := service["spec"].get("selector")) and selector.items() <= labels
    ]
    return "" if services is None else f"it is behind {format_names(titles, 'no Service')}"


def _describe_outdated_variables(pods: Sequence[Object]) -> Search[str]:
    """The ConfigMaps whose data has changed since a container that takes variables from them started."""
    starts: dict[str, str] = {}
    for pod in pods:
        states = {entry["name"]: entry.get("state") or {} for entry in pod["status"].get("containerStatuses") or ()}
        for container in pod["spec"]["containers"]:
            started_at = states.get(container["name"], {}).get("running", {}).get("startedAt")
            for source in iter_environment_sources(container) if started_at else ():
                if source.kind == kinds.CONFIGMAPS:
                    starts[source.name] = min(starts.get(source.name, started_at), started_at)
    changed = []
    for name, started_at in starts.items():
        config_map = yield from get_object(kinds.CONFIGMAPS, name, pods[0]["metadata"]["namespace"])
        entries = config_map["metadata"].get("managedFields") or () if config_map else ()
        if any("f:data" in entry.get("fieldsV1", ()) and entry.get("time", "") > started_at for entry in entries):
            changed.append(f"configmap/{name}")
    if not changed:
        return ""
    return f"{format_names(changed)} has changed since the start, and variables change only at a restart"


def _describe_pod(pod: Object) -> Facts:
    if pod["status"].get("phase") == "Succeeded":
        return [f"it has completed on {pod['spec'].get('nodeName')}"]
    owner = name_workload(pod)
    return [
        f"it is ready at {pod['status'].get('podIP', 'no address')}",
        "nothing replaces it if it is lost" if owner.startswith("pod/") else f"it belongs to {owner}",
        *_describe_placement([pod]),
        (yield from _describe_exposure(pod, pod)),
        (yield from _describe_outdated_variables([pod])),
    ]


def _describe_workload(kind: Kind, obj: Object) -> Facts:
    spec, status, name = obj["spec"], obj.get("status") or {}, obj["metadata"]["name"]
    ready = status.get("readyReplicas", status.get("numberReady", 0))
    pods = [view.object for view in (yield from list_selected(PODS, to_view(obj))) or ()]
    scalers = [
        f"{object_title(kinds.HORIZONTALPODAUTOSCALERS, scaler)} sets spec.replicas"
        for scaler in (yield from _list_neighbours(kinds.HORIZONTALPODAUTOSCALERS, obj)) or ()
        if {"kind": kind.kind, "name": name}.items() <= scaler["spec"]["scaleTargetRef"].items()
    ]
    return [
        f"{ready} of {spec.get('replicas', status.get('desiredNumberScheduled', 0))} pods are ready",
        *_describe_placement([pod for pod in pods if is_condition_true(pod, "Ready")]),
        (yield from _describe_exposure(obj, spec["template"])),
        (yield from _describe_outdated_variables(pods)),
        *scalers,
        "it is paused, so a new template is not rolled out" * bool(spec.get("paused")),
    ]


def _describe_job(job: Object) -> Facts:
    status = job.get("status") or {}
    if is_condition_true(job, "Complete"):
        return [f"it completed at {status.get('completionTime')}, and does not run again"]
    pods = [view.object for view in (yield from list_selected(PODS, to_view(job))) or ()]
    return [
        f"its pods are {status.get('active', 0)} active, {status.get('succeeded', 0)} succeeded, "
        f"{status.get('failed', 0)} failed",
        *_describe_placement([pod for pod in pods if is_condition_true(pod, "Ready")]),
    ]


def _describe_cronjob(cron: Object) -> Facts:
    spec, schedule, now = cron["spec"], parse_schedule_or_error(to_view(cron)), (yield from read_time())
    upcoming = None if isinstance(schedule, str) else schedule.find_next_time(now)
    last = (cron.get("status") or {}).get("lastScheduleTime")
    return [
        f"its schedule is {spec['schedule']} in {spec.get('timeZone') or 'the time zone of the control plane'}",
        f"its last Job was due at {last}" if last else "it has started no Job yet",
        "the schedule has no next time" if upcoming is None else f"the next Job is due at {rfc3339(upcoming)}",
    ]


def _describe_service(service: Object) -> Facts:
    spec = service["spec"]
    if spec.get("type") == "ExternalName":
        return [f"it is only a name in DNS for {spec['externalName']}"]
    ports = format_names(
        f"{port['port']} -> {port.get('targetPort', port['port'])}" for port in spec.get("ports") or ()
    )
    node_ports = format_names((str(port["nodePort"]) for port in spec.get("ports") or () if port.get("nodePort")), "")
    is_headless = spec.get("clusterIP") == "None"
    facts = [
        "it is headless, so its name resolves to its endpoints"
        if is_headless
        else f"{spec.get('clusterIP')} forwards port {ports}",
        f"the nodes listen on {node_ports}" if node_ports else "",
        _describe_address(service),
        "each client stays with one pod (sessionAffinity)" * (spec.get("sessionAffinity") == "ClientIP"),
        *(
            f"a node without a pod drops connections ({field} Local)"
            for field in ("internalTrafficPolicy", "externalTrafficPolicy")
            if spec.get(field) == "Local"
        ),
    ]
    if not spec.get("selector"):
        return ["it has no selector, so its EndpointSlices say where it leads", *facts]
    pods = yield from _list_neighbours(PODS, service, format_labels(spec["selector"]))
    if pods is None:
        return facts
    serving: list[Object] = []
    unready: list[Object] = []
    for pod in pods:
        (serving if is_condition_true(pod, "Ready") or spec.get("publishNotReadyAddresses") else unready).append(pod)
    return [
        f"it leads to {_count_by_workload(serving)}",
        f"it leaves out what is not ready: {_count_by_workload(unready)}" if unready else "",
        *facts,
        *_describe_placement(serving)[1:],
    ]


def _describe_address(obj: Object) -> str:
    entries = ((obj.get("status") or {}).get("loadBalancer") or {}).get("ingress") or ()
    addresses = format_names((entry.get("ip") or entry.get("hostname", "") for entry in entries), "")
    return addresses and f"its external address is {addresses}"


def _describe_ingress(ingress: Object) -> Facts:
    yield from ()
    routes = format_names(f"{route} to service/{service}" for route, service in list_ingress_routes(ingress))
    return [f"it sends {routes}", _describe_address(ingress), "it has no spec.tls" * (not ingress["spec"].get("tls"))]


def _describe_source(kind: Kind, obj: Object) -> Facts:
    """Which pods read a ConfigMap or a Secret, and when they see a change."""
    pods, key = (yield from _list_neighbours(PODS, obj)), (kind, obj["metadata"]["name"])
    if pods is None:
        return []
    variables, files = [], []
    for pod in pods:
        containers = (*pod["spec"]["containers"], *(pod["spec"].get("initContainers") or ()))
        sources = [source for container in containers for source in iter_environment_sources(container)]
        variables += [pod] * any((source.kind, source.name) == key for source in sources)
        files += [pod] * any((source.kind, source.name) == key for source in iter_volume_sources(pod))
    return [
        f"it sets variables in {_count_by_workload(variables)}, which change only at a restart" if variables else "",
        f"it is a volume of {_count_by_workload(files)}" if files else "",
        "no pod requires it for a variable or a volume" * (not variables and not files),
    ]


def _describe_claim(claim: Object) -> Facts:
    pods, name = (yield from _list_neighbours(PODS, claim)), claim["metadata"]["name"]
    users = [
        pod
        for pod in pods or ()
        for volume in pod["spec"].get("volumes") or ()
        if (volume.get("persistentVolumeClaim") or {}).get("claimName") == name
    ]
    volume_name = claim["spec"].get("volumeName")
    return [
        f"it is bound to persistentvolume/{volume_name}" if volume_name else "it has no volume yet",
        "" if pods is None else f"it is used by {_count_by_workload(users)}",
    ]


def _describe_node(node: Object) -> Facts:
    yield from ()
    status = node["status"]
    runtime, free = (status.get("nodeInfo") or {}).get("containerRuntimeVersion"), status.get("allocatable") or {}
    offers = ", ".join(f"{free[resource]} {resource}" for resource in ("cpu", "memory", "pods") if resource in free)
    return ["it is ready", f"its runtime is {runtime}" if runtime else "", offers and f"it offers {offers}"]


def _describe_autoscaler(scaler: Object) -> Facts:
    yield from ()
    spec, target = scaler["spec"], scaler["spec"]["scaleTargetRef"]
    return [
        f"it keeps {target['kind'].lower()}/{target['name']} between {spec.get('minReplicas', 1)} and "
        f"{spec['maxReplicas']} replicas, and now wants {(scaler.get('status') or {}).get('desiredReplicas', 0)}",
        describe_deciding_metric(scaler),
    ]


def _describe_budget(budget: Object) -> Facts:
    yield from ()
    status = budget.get("status") or {}
    return [f"{status.get('disruptionsAllowed', 0)} of its {status.get('expectedPods', 0)} pods may be evicted now"]


def _describe_network_policy(policy: Object) -> Facts:
    spec = policy["spec"]
    pods = yield from _list_neighbours(PODS, policy, str(from_label_selector(spec.get("podSelector") or {})))
    return [
        "" if pods is None else f"it applies to {_count_by_workload(pods)}",
        *(
            f"it allows {'only the listed' if spec.get(field) else 'no'} {field}"
            if field.title() in (spec.get("policyTypes") or ())
            else f"it does not limit {field}"
            for field in ("ingress", "egress")
        ),
    ]


def _describe_namespace(namespace: Object) -> Facts:
    pods = yield from list_views(PODS, namespace["metadata"]["name"])
    return [] if pods is None else [f"it has {_count_by_workload([pod.object for pod in pods])}"]


DESCRIBERS: dict[Kind, Callable[[Object], Facts]] = {
    PODS: _describe_pod,
    **{kind: partial(_describe_workload, kind) for kind in WORKLOAD_KINDS},
    kinds.JOBS: _describe_job,
    kinds.CRONJOBS: _describe_cronjob,
    kinds.SERVICES: _describe_service,
    kinds.INGRESSES: _describe_ingress,
    **{kind: partial(_describe_source, kind) for kind in (kinds.CONFIGMAPS, kinds.SECRETS)},
    kinds.PERSISTENTVOLUMECLAIMS: _describe_claim,
    kinds.NODES: _describe_node,
    kinds.HORIZONTALPODAUTOSCALERS: _describe_autoscaler,
    kinds.PODDISRUPTIONBUDGETS: _describe_budget,
    kinds.NETWORKPOLICIES: _describe_network_policy,
    kinds.NAMESPACES: _describe_namespace,
}
