"""Diagnoses every object, and merges the diagnoses that have the same root cause."""

import re
from collections.abc import Callable, Iterator
from heapq import nlargest
from itertools import islice

import msgspec

from orchestrator.api.reason import format_names
from orchestrator.apimachinery.encoded import Object
from orchestrator.client import kinds
from orchestrator.client.definitions import read_defined_kind
from orchestrator.client.kinds import Kind
from orchestrator.client.nodes.joining import SETUP_NOTES_ANNOTATION
from orchestrator.client.view import View
from orchestrator.diagnostics.diagnosis import explain_object
from orchestrator.diagnostics.history.overwrites import explain_overwrites
from orchestrator.diagnostics.node import NO_NODES_ADVICE, has_only_control_plane_taint
from orchestrator.diagnostics.references import BINDING_KINDS, WEBHOOK_KINDS
from orchestrator.diagnostics.search import RootCause, Search, State, Subject
from orchestrator.diagnostics.survey.snapshot import MAX_OBJECTS, Snapshot
from orchestrator.diagnostics.text import name_workload
from orchestrator.diagnostics.traffic.connection import is_port_probed, list_tcp_targets
from orchestrator.diagnostics.traffic.shared_address import find_shared_addresses
from orchestrator.diagnostics.warning_events import describe_port_limits, quote_warnings

CLUSTER_KINDS = (
    *(kinds.PERSISTENTVOLUMES, kinds.APISERVICES, kinds.CUSTOMRESOURCEDEFINITIONS, kinds.NAMESPACES),
    *(kind for kind in (*WEBHOOK_KINDS, *BINDING_KINDS) if not kind.namespaced),
)
"""The kinds that a survey of one namespace leaves out."""
NAMESPACED_KINDS = (
    *(kinds.PERSISTENTVOLUMECLAIMS, kinds.DEPLOYMENTS, kinds.STATEFULSETS, kinds.DAEMONSETS, kinds.REPLICASETS),
    *(kinds.REPLICATIONCONTROLLERS, kinds.CRONJOBS, kinds.JOBS, kinds.PODS, kinds.SERVICES, kinds.INGRESSES),
    *(kinds.HORIZONTALPODAUTOSCALERS, kinds.PODDISRUPTIONBUDGETS, kinds.NETWORKPOLICIES),
    *(kind for kind in BINDING_KINDS if kind.namespaced),
)
"""Causes come before their effects, because an entry is about the first object that has its cause."""
WORKLOAD_KINDS = NAMESPACED_KINDS[1:8]
MAX_HISTORIES = 20
"""A survey reads the histories of this many objects. Managers that overwrite each other keep an object among the last
written ones."""
MAX_ENTRIES = 50
"""A survey stops after this many entries of objects that have a problem or are starting."""

FindBrokenLinks = Callable[[Subject, View], Search[list[RootCause]]]
"""Checks the references of an object. The ``culprit`` of each cause is the object that is referred to."""


class Entry(msgspec.Struct):
    subject: Subject
    cause: RootCause
    culprit: tuple[str, str]
    """The namespace and the title of the object in which the cause lies."""
    affected: list[Subject] = []
    """The other objects that have the same root cause."""


def survey_cluster(namespace: str = "", find_broken_links: FindBrokenLinks | None = None) -> Search[Object]:
    """The response of ``/podium/v1/problems`` for ``namespace``, or for the whole cluster."""
    snapshot = Snapshot(namespace)
    yield from snapshot.load((kinds.NODES, *NAMESPACED_KINDS, *(() if namespace else CLUSTER_KINDS)))
    yield from snapshot.load_warnings()
    definitions = Snapshot("")
    yield from definitions.load([kinds.CUSTOMRESOURCEDEFINITIONS])
    snapshot.forbidden += definitions.forbidden if namespace else []
    yield from snapshot.load(
        read_defined_kind(view.object)
        for index in definitions.indexes.values()
        for view in index.views
        if not namespace or view.spec["scope"] == "Namespaced"
    )
    entries: list[Entry] = []
    if kinds.NODES in snapshot.indexes and not snapshot.list_views(kinds.NODES):
        no_nodes = RootCause("the cluster has no nodes, so no pod can run", NO_NODES_ADVICE)
        entries.append(Entry(Subject(kinds.NODES, "", ""), no_nodes, ("", "node/")))
    for (pod, *others), conflict in islice(find_shared_addresses(snapshot.list_views(kinds.PODS)), MAX_ENTRIES):
        entries.append(Entry(pod, conflict, (pod.namespace, pod.title), others))
    idle: list[Subject] = []
    partly_checked: list[Subject] = []
    noted: dict[Kind | tuple[str, str], list[tuple[Subject, RootCause]]] = {}  # By kind; broken links by target.
    subjects, checked = list(_iter_subjects(snapshot)), 0
    for subject in _list_last_written(snapshot, subjects):
        if overwrites := (yield from snapshot.run(explain_overwrites(subject))):
            entries.append(Entry(subject, overwrites, (subject.namespace, f"the managers of {subject.title}")))
    for subject in subjects:
        if len(entries) >= MAX_ENTRIES:
            break
        checked += 1
        cause = yield from snapshot.run(explain_object(subject.kind, subject.name, subject.namespace, is_named=False))
        view = snapshot.indexes[subject.kind].by_name[subject.namespace, subject.name]
        links = (yield from snapshot.run(find_broken_links(subject, view))) if find_broken_links else []
        links = [link for link in links if _adds_to(link, cause)]
        if cause is not None and cause.state is State.INTENDED:
            idle.append(subject)
            for link in links:
                noted.setdefault((subject.namespace, link.culprit), []).append((subject, link))
            continue
        if cause is not None and cause.state is State.NOTE:
            noted.setdefault(subject.kind, []).append((subject, cause))
        elif cause is not None and cause.state is State.UNCHECKED:
            partly_checked.append(subject)
        elif cause is not None:
            _add_entry(entries, Entry(subject, cause, _find_culprit(snapshot, subject, cause)))
        for link in links:
            _add_entry(entries, Entry(subject, link, (subject.namespace, link.culprit)))
    unchecked = list(_describe_gaps(snapshot, entries))
    if partly_checked:
        names = format_names(subject.full_title for subject in partly_checked)
        unchecked.append(f"parts of {names}, for which you lack permissions")
    if checked < len(subjects):
        unchecked.append(f"{len(subjects) - checked:,} more objects, because the list ends at {MAX_ENTRIES} entries")
    return {
        "problems": [_encode_entry(entry) for entry in entries if entry.cause.state is State.FAILING],
        "inProgress": [_encode_entry(entry) for entry in entries if entry.cause.state is State.IN_PROGRESS],
        "notes": [*map(_merge_notes, islice(noted.values(), MAX_ENTRIES)), *_list_notes(snapshot, idle)],
        "unchecked": unchecked,
    }


def _iter_subjects(snapshot: Snapshot) -> Iterator[Subject]:
    """The objects to diagnose. A workload speaks for the objects that it controls, unless these are being deleted."""
    workloads = {view.uid for kind in WORKLOAD_KINDS if kind in snapshot.indexes for view in snapshot.list_views(kind)}
    for kind, index in snapshot.indexes.items():
        for view in index.views:
            is_represented = kind in WORKLOAD_KINDS or kind == kinds.PODS
            if is_represented and view.owner is not None and view.owner.uid in workloads and not view.deleting:
                continue
            if not _is_provided(kind, view):
                yield Subject(kind, view.namespace, view.name)


def _list_last_written(snapshot: Snapshot, subjects: list[Subject]) -> list[Subject]:
    def get_revision(subject: Subject) -> int:
        return snapshot.indexes[subject.kind].by_name[subject.namespace, subject.name].revision

    return nlargest(MAX_HISTORIES, subjects, key=get_revision)


def _is_provided(kind: Kind, view: View) -> bool:
    """Whether the object is a default binding of Kubernetes. These name ServiceAccounts that need not exist."""
    return kind in BINDING_KINDS and "kubernetes.io/bootstrapping" in view.labels


def _find_culprit(snapshot: Snapshot, subject: Subject, cause: RootCause) -> tuple[str, str]:
    """The pods of a workload count as one culprit."""
    title = cause.culprit or (cause.path or (subject.title,))[-1]
    kind_name, _, name = title.partition("/")
    pods = snapshot.indexes.get(kinds.PODS)
    if kind_name == "pod" and pods is not None and (pod := pods.by_name.get((subject.namespace, name))):
        title = name_workload(pod.object)
    return "" if kind_name == "node" else subject.namespace, title


def _adds_to(link: RootCause, diagnosis: RootCause | None) -> bool:
    """Whether a broken link leads to an object that the diagnosis of its source does not name."""
    if diagnosis is None:
        return True
    name = re.escape(link.culprit.partition("/")[2])
    return link.culprit != diagnosis.culprit and not re.search(rf'["/]{name}(?![\w-]|\.\w)', diagnosis.sentence)


def _add_entry(entries: list[Entry], new: Entry) -> None:
    for entry in entries:
        is_quoted = (
            entry.subject.namespace in ("", new.subject.namespace) and entry.cause.sentence in new.cause.sentence
        )
        if (entry.culprit == new.culprit or is_quoted) and entry.cause.state is new.cause.state:
            if new.subject != entry.subject and new.subject not in entry.affected:
                entry.affected.append(new.subject)
            return
    entries.append(new)


def _describe_gaps(snapshot: Snapshot, entries: list[Entry]) -> Iterator[str]:
    """What the survey has not checked."""
    if snapshot.forbidden:
        yield f"{', '.join(kind.resource for kind in snapshot.forbidden)}, which you may not list"
    if gaps := snapshot.describe_forbidden_reads():
        yield gaps
    if snapshot.unread:
        resources = ", ".join(kind.resource for kind in snapshot.unread)
        yield f"{resources}, which could not be listed or are more than {MAX_OBJECTS:,}; select a namespace"
    listed = {subject for entry in entries for subject in (entry.subject, *entry.affected)}
    unprobed = [
        subject
        for view in snapshot.list_views(kinds.SERVICES)
        if (subject := Subject(kinds.SERVICES, view.namespace, view.name)) not in listed
        and _lacks_probe(snapshot, view)
    ]
    if unprobed:
        first = unprobed[0]
        command = f"podium why{'' if first.namespace == 'default' else f' -n {first.namespace}'} {first.title}"
        names = format_names(subject.full_title for subject in unprobed)
        yield f"whether the pods of {names} accept connections, which no probe tests; `{command}` tries one"


def _lacks_probe(snapshot: Snapshot, service: View) -> bool:
    pods, selector = snapshot.indexes.get(kinds.PODS), service.spec.get("selector")
    if pods is None or not selector:
        return False
    labels = ",".join(f"{name}={value}" for name, value in selector.items())
    return any(
        not is_port_probed(pod.object, number)
        for pod in pods.select(service.namespace, labels)[:1]
        for _, number in list_tcp_targets(service.object, pod.object)
    )


def _merge_notes(causes: list[tuple[Subject, RootCause]]) -> str:
    """One note, which quotes the diagnosis of the first object, and names the other objects."""
    (first, cause), *others = causes
    sentence = cause.sentence.replace(first.title, first.full_title, 1)
    return f"{sentence}; likewise {format_names(other.full_title for other, _ in others)}" if others else sentence


def _list_notes(snapshot: Snapshot, idle: list[Subject]) -> Iterator[str]:
    """Settings without effect, states that are usually intended, and Warning Events that no diagnosis has judged."""
    nodes = snapshot.list_views(kinds.NODES)
    notes = (line for node in nodes for line in node.annotations.get(SETUP_NOTES_ANNOTATION, "").splitlines())
    yield from islice(dict.fromkeys(notes), MAX_ENTRIES)
    reserved = {Subject(kinds.NODES, "", node.name) for node in nodes if has_only_control_plane_taint(node.object)}
    if titles := [subject.full_title for subject in idle if subject not in reserved]:
        yield f"held back by a setting, which may be intended: {format_names(titles)}"
    services, warnings = snapshot.list_views(kinds.SERVICES), snapshot.warnings or {}
    yield from describe_port_limits((view.object, event) for view in services for event in warnings.get(view.uid, ()))
    existing = {view.uid for index in snapshot.indexes.values() for view in index.views}
    existing |= {node.name for node in nodes}
    yield from quote_warnings(event for uid, events in warnings.items() if uid in existing for event in events)


def _encode_entry(entry: Entry) -> Object:
    return _encode_subject(entry.subject) | {
        "sentence": entry.cause.sentence,
        "next": entry.cause.next,
        "affected": [_encode_subject(subject) for subject in entry.affected],
    }


def _encode_subject(subject: Subject) -> Object:
    path = subject.kind.target(subject.namespace, subject.name).path
    return {
        "object": subject.title if subject.name else subject.kind.resource,
        "namespace": subject.namespace,
        "path": path,
    }
