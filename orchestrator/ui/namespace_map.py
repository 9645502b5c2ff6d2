"""The map of a namespace: its objects with their diagnoses, and the links between them.

Every read has the permissions of the user. An object that the user may not read gets neither a node nor a link.
"""

from collections.abc import Iterator, Sequence

import msgspec

from orchestrator.api.custom.catalog import ResourceCatalog
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    CONFIGMAPS,
    CRONJOBS,
    HORIZONTALPODAUTOSCALERS,
    INGRESSES,
    JOBS,
    PERSISTENTVOLUMECLAIMS,
    PODS,
    REPLICASETS,
    SECRETS,
    SERVICES,
    Kind,
)
from orchestrator.client.view import View
from orchestrator.diagnostics.diagnosis import explain_object
from orchestrator.diagnostics.search import FORBIDDEN, CheckMissing, RootCause, Search, State, Subject, ask
from orchestrator.diagnostics.service import explain_port_mismatch
from orchestrator.diagnostics.survey.problems import WORKLOAD_KINDS
from orchestrator.diagnostics.survey.snapshot import Snapshot
from orchestrator.diagnostics.text import format_labels, get_labels, is_condition_true, name_workload
from orchestrator.network.gateway_api.cluster_info import GROUP
from orchestrator.ui.map_links import (
    Reference,
    iter_autoscaler_references,
    iter_ingress_references,
    iter_pod_references,
    iter_route_references,
)

ROUTE_KINDS = (Kind(GROUP, "v1", "httproutes", "HTTPRoute"), Kind(GROUP, "v1", "grpcroutes", "GRPCRoute"))
MAX_MAP_OBJECTS = 2000
"""The most objects that a map diagnoses. A workload with its pods counts as one object."""
MAX_LISTED_PODS = 50
"""The most pods that a node names."""
POD_STATES = ("unready", "failed", "ready", "succeeded")
"""The order in which a node names its pods."""


class Member(msgspec.Struct):
    """An object of the map, with the pods that it stands for."""

    subject: Subject
    view: View
    pods: list[View] = []


def list_route_kinds(catalog: ResourceCatalog) -> list[Kind]:
    return [kind for kind in ROUTE_KINDS if catalog.resource(kind.group, kind.version, kind.resource)]


def build_map(namespace: str, route_kinds: Sequence[Kind] = ()) -> Search[Object]:
    """The response of ``/podium/v1/map``."""
    snapshot = Snapshot(namespace)
    plain_kinds = (INGRESSES, *route_kinds, SERVICES, HORIZONTALPODAUTOSCALERS, PERSISTENTVOLUMECLAIMS)
    yield from snapshot.load_warnings()
    yield from snapshot.load((*plain_kinds, *WORKLOAD_KINDS, PODS, CONFIGMAPS, SECRETS))
    workloads = _group_pods(snapshot)
    members = [*_iter_members(snapshot, plain_kinds), *workloads]
    if len(members) > MAX_MAP_OBJECTS:
        raise errors.bad_request(f"{namespace} has {len(members):,} objects; a map shows at most {MAX_MAP_OBJECTS:,}")
    graph = Graph(snapshot, workloads)
    for member in members:
        yield from snapshot.run(graph.add_member(member))
    return {"nodes": list(graph.nodes.values()), "links": list(graph.links.values()), "unchecked": _list_gaps(snapshot)}


def _list_gaps(snapshot: Snapshot) -> list[str]:
    """What the map may lack."""
    causes = {"you may not list": snapshot.forbidden, "could not be listed": snapshot.unread}
    gaps = [f"{', '.join(kind.resource for kind in kinds)}, which {why}" for why, kinds in causes.items() if kinds]
    reads = snapshot.describe_forbidden_reads()
    return [*gaps, f"problems that involve {reads}"] if reads else gaps


def find_broken_links(subject: Subject, view: View) -> Search[list[RootCause]]:
    """The causes of an object's broken references, so that the list of problems has what the map shows."""
    member = Member(subject, view, [view] if subject.kind == PODS else [])
    if _is_old_revision(member):
        return []
    causes: dict[str, RootCause] = {}
    for reference in _iter_references(member):
        if reference.name and reference.check is not None and (cause := (yield from reference.check())):
            target = Subject(reference.kind, subject.namespace, reference.name)
            if (yield from ask(CheckMissing(target.kind, target.namespace, target.name))) is not FORBIDDEN:
                causes.setdefault(target.title, msgspec.structs.replace(cause, culprit=target.title))
    return list(causes.values())


def _iter_members(snapshot: Snapshot, kinds: Sequence[Kind]) -> Iterator[Member]:
    for kind in kinds:
        for view in snapshot.list_views(kind):
            yield Member(Subject(kind, view.namespace, view.name), view)


def _group_pods(snapshot: Snapshot) -> list[Member]:
    """The topmost workloads with their pods. The least healthy pod stands for the pods of any other controller."""
    by_uid = {member.view.uid: member for member in _iter_members(snapshot, WORKLOAD_KINDS)}
    tops = {
        uid: by_uid.get(member.view.owner.uid if member.view.owner else "", member) for uid, member in by_uid.items()
    }
    groups = {member.subject.title: member for member in tops.values()}
    for pod in sorted(_iter_members(snapshot, [PODS]), key=lambda pod: POD_STATES.index(_get_pod_state(pod.view))):
        top = tops.get(pod.view.owner.uid) if pod.view.owner else None
        (top or groups.setdefault(name_workload(pod.view.object), pod)).pods.append(pod.view)
    return [member for member in groups.values() if not _is_old_revision(member)]


def _is_old_revision(member: Member) -> bool:
    return (
        member.subject.kind == REPLICASETS
        and bool(member.view.owner)
        and not member.view.spec.get("replicas")
        and not member.pods
    )


class Graph:
    """Collects the nodes and the links in the form of the response. The ID of a node is the title of its object."""

    def __init__(self, snapshot: Snapshot, workloads: Sequence[Member]) -> None:
        self.nodes: dict[str, Object] = {}
        self.links: dict[tuple[str, str], Object] = {}
        self._pods = snapshot.indexes.get(PODS)
        self._owners = {pod.uid: member.subject.title for member in workloads for pod in member.pods}
        self._podless = {
            member.subject.title: get_labels(_build_template(member)) for member in workloads if not member.pods
        }

    def add_member(self, member: Member) -> Search[None]:
        subject = member.subject
        cause = yield from explain_object(subject.kind, subject.name, subject.namespace, is_named=False)
        node = self.nodes[subject.title] = _encode_node(subject) | _encode_cause(cause)
        node["detail"] = _describe_member(member)
        node["pods"] = [{"name": pod.name, "state": _get_pod_state(pod)} for pod in member.pods[:MAX_LISTED_PODS]]
        if subject.kind == SERVICES:
            self._follow_selector(member, cause)
        for reference in _iter_references(member):
            if reference.name:
                yield from self._follow_reference(subject, reference, cause)

    def _follow_reference(self, source: Subject, reference: Reference, diagnosis: RootCause | None) -> Search[None]:
        """An optional reference is broken only if the ``diagnosis`` of its source blames the missing target."""
        target = Subject(reference.kind, source.namespace, reference.name)
        is_missing = yield from ask(CheckMissing(target.kind, target.namespace, target.name))
        if is_missing is FORBIDDEN:
            return
        if reference.check is not None:
            cause = yield from reference.check()
        else:
            cause = diagnosis if is_missing and diagnosis and diagnosis.culprit == target.title else None
        if is_missing and cause is None:
            return
        self.nodes.setdefault(target.title, _encode_node(target) | {"missing": is_missing})
        self._add_link(source.title, target.title, cause)

    def _follow_selector(self, service: Member, cause: RootCause | None) -> None:
        title, selector = service.subject.title, service.view.spec.get("selector")
        if not selector or service.view.spec.get("type") == "ExternalName":
            return
        labels, obj = format_labels(selector), service.view.object
        selected: dict[str, list[Object]] = {
            workload: []
            for workload, template_labels in self._podless.items()
            if selector.items() <= template_labels.items()
        }
        for pod in self._pods.select(service.subject.namespace, labels) if self._pods else ():
            selected.setdefault(self._owners[pod.uid], []).append(pod.object)
        mismatch = explain_port_mismatch(obj, [pod for pods in selected.values() for pod in pods])
        for workload, pods in selected.items():
            self._add_link(title, workload, mismatch if pods and explain_port_mismatch(obj, pods) else None)
        if not selected and self._pods and cause is not None and cause.state is State.FAILING:
            target = f"pods/{labels}"
            self.nodes[target] = {"id": target, "kind": "Pods", "name": labels, "missing": True}
            self._add_link(title, target, cause)

    def _add_link(self, source: str, target: str, cause: RootCause | None) -> None:
        """Several references to one object share a link, which keeps the first cause."""
        if "why" not in self.links.get((source, target), ()):
            self.links[source, target] = {"source": source, "target": target} | _encode_cause(cause)


def _iter_references(member: Member) -> Iterator[Reference]:
    subject, view = member.subject, member.view
    if subject.kind == INGRESSES:
        yield from iter_ingress_references(view.object)
    elif subject.kind in ROUTE_KINDS:
        yield from iter_route_references(subject, view.object)
    elif subject.kind == HORIZONTALPODAUTOSCALERS:
        yield from iter_autoscaler_references(view.object)
    pods = [(pod.object, pod.deleting or _get_pod_state(pod) in ("failed", "succeeded")) for pod in member.pods]
    if subject.kind in WORKLOAD_KINDS:
        is_finished = subject.kind == JOBS and any(
            is_condition_true(view.object, end) for end in ("Complete", "Failed")
        )
        pods.insert(0, (_build_template(member), is_finished))
    for pod, has_ended in pods:
        for reference in iter_pod_references(subject, pod):
            yield Reference(reference.kind, reference.name) if has_ended else reference


def _build_template(workload: Member) -> Object:
    """The pod template, without the volumes for which each pod gets a claim of its own."""
    spec = workload.view.spec["jobTemplate"]["spec"] if workload.subject.kind == CRONJOBS else workload.view.spec
    claims = {(claim.get("metadata") or {}).get("name") for claim in spec.get("volumeClaimTemplates") or ()}
    pod_spec = spec["template"]["spec"]
    volumes = [
        volume for volume in pod_spec.get("volumes") or () if volume["name"] not in claims and "ephemeral" not in volume
    ]
    return {"metadata": spec["template"].get("metadata") or {}, "spec": pod_spec | {"volumes": volumes}}


def _get_pod_state(pod: View) -> str:
    phase: str = pod.status.get("phase", "")
    if phase in ("Failed", "Succeeded"):
        return phase.lower()
    return "ready" if is_condition_true({"status": pod.status}, "Ready") else "unready"


def _describe_member(member: Member) -> str:
    kind, spec = member.subject.kind, member.view.spec
    if kind == SERVICES:
        ports = ", ".join(str(port["port"]) for port in spec.get("ports") or ())
        return spec.get("externalName") or (ports and f"port {ports}")
    if kind == HORIZONTALPODAUTOSCALERS:
        return f"{spec.get('minReplicas', 1)} to {spec['maxReplicas']} pods"
    if kind == PERSISTENTVOLUMECLAIMS:
        return str((member.view.status.get("capacity") or {}).get("storage", ""))
    if kind == INGRESSES or kind in ROUTE_KINDS:
        hosts = spec.get("hostnames") or [rule["host"] for rule in spec.get("rules") or () if rule.get("host")]
        return ", ".join(dict.fromkeys(hosts))
    states = [_get_pod_state(pod) for pod in member.pods]
    active = states.count("ready") + states.count("unready")
    return f"{states.count('ready')}/{active} ready" if active else ""


def _encode_node(subject: Subject) -> Object:
    path = subject.kind.target(subject.namespace, subject.name).path
    return {"id": subject.title, "kind": subject.kind.kind, "name": subject.name, "path": path}


def _encode_cause(cause: RootCause | None) -> Object:
    return {"why": {"sentence": cause.sentence, "next": cause.next, "state": cause.state.value}} if cause else {}
