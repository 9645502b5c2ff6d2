"""How an object came to its state: its own changes, and those to which their writers reacted.

Each write records the revision that caused it. Following these leads from a pod to its ReplicaSet, its Deployment and
the user who applied it. The chain ends where the history does, or at an object that the user may not read.
"""

from itertools import pairwise

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.kinds import NAMESPACES, PODS
from orchestrator.diagnostics.deletions.deleted import BUILT_IN_KINDS
from orchestrator.diagnostics.fields import changed_fields
from orchestrator.diagnostics.search import ReadChange, ReadVersions, RootCause, Search, Subject, ask
from orchestrator.diagnostics.text import describe_writer

LAST_CHANGES = 4
"""The most changes of the object's spec or metadata that are shown. The same limit applies to status changes."""
SEARCHED_VERSIONS = 24
"""The number of recent versions that are searched for changes of the status."""
MAX_CAUSES = 8
"""Steps back from one change. From an apply to a running pod it takes five."""


class ChainStep(msgspec.Struct, frozen=True):
    """One write. ``time`` and ``by`` are "" if the write is older than the retained history.

    ``cause`` is the revision that caused the write, or 0.
    """

    revision: int
    time: str
    by: str
    did: str
    """The action as text, such as ``created pod/web``."""
    subject: Subject
    cause: int = 0
    fields: tuple[str, ...] = ()
    node: str = ""
    """The node to which this write bound a pod."""


StepsByRevision = dict[int, ChainStep]
"""By revision."""


def find_cause_subject(requested: Subject, reason: RootCause | None) -> Subject:
    """The pod in which the diagnosis found the cause; else the object that was asked about."""
    pods = [title for title in (reason.path if reason else ()) if title.startswith("pod/")]
    namespace = requested.name if requested.kind == NAMESPACES else requested.namespace
    return Subject(PODS, namespace, pods[-1].removeprefix("pod/")) if pods and namespace else requested


def trace_chain(subject: Subject) -> Search[list[ChainStep]]:
    """The steps, oldest first; none if nothing is recorded about the object."""
    versions = yield from _read_versions(subject, SEARCHED_VERSIONS)
    if not versions:
        return []
    created = versions[-1]["created"]
    steps: StepsByRevision = {}
    spec_versions = yield from _read_versions(subject, LAST_CHANGES, status=False)
    for revision in (created, *(version["revision"] for version in spec_versions if version["created"] == created)):
        yield from _follow_causes(subject, revision, steps)
    yield from _trace_owner_creation(subject, versions[-1]["object"], steps)
    others = [_build_step(subject, *pair) for pair in pairwise(versions) if pair[0]["created"] == created]
    informative = [step for step in others if step.fields and step.revision not in steps]
    steps |= {step.revision: step for step in informative[-LAST_CHANGES:]}
    return _drop_steps_without_changes(steps)


def _drop_steps_without_changes(steps: StepsByRevision) -> list[ChainStep]:
    """Omits steps that changed no shown field. A step that such a step caused inherits the omitted step's cause."""
    visible: list[ChainStep] = []
    skipped: dict[int, int] = {}
    for revision in sorted(steps):
        step = steps[revision]
        cause = skipped.get(step.cause, step.cause)
        if step.did.startswith("changed") and not step.fields:
            skipped[revision] = cause
        else:
            visible.append(msgspec.structs.replace(step, cause=cause))
    return visible


def _trace_owner_creation(subject: Subject, obj: Object, steps: StepsByRevision) -> Search[None]:
    """Add the writes that created the object's owner.

    The cause of a replacement pod is only the end of the previous pod; its owner shows who asked for the pods.
    """
    owner = controller_of(obj["metadata"])
    if owner is None or owner["kind"] not in BUILT_IN_KINDS:
        return
    kind = BUILT_IN_KINDS[owner["kind"]]
    parent = Subject(kind, subject.namespace if kind.namespaced else "", owner["name"])
    for last in (yield from _read_versions(parent, 1)):
        if last["object"]["metadata"].get("uid") == owner["uid"]:
            yield from _follow_causes(parent, last["created"], steps)


def _follow_causes(subject: Subject, revision: int, steps: StepsByRevision) -> Search[None]:
    """Add the write of ``subject`` at ``revision``, its cause, and so on."""
    for _ in range(MAX_CAUSES):
        if revision in steps:
            return
        versions = yield from _read_versions(subject, 2, before=revision + 1)
        if not versions or versions[-1]["revision"] != revision:
            return
        steps[revision] = _build_step(subject, versions[0] if len(versions) > 1 else None, versions[-1])
        revision = steps[revision].cause
        cause_subject = (yield from ask(ReadChange(revision))) if revision and revision not in steps else None
        if cause_subject is None:
            return
        subject = cause_subject


def _read_versions(subject: Subject, limit: int, *, before: int = 0, status: bool = True) -> Search[list[Object]]:
    return ask(ReadVersions(subject.kind, subject.namespace, subject.name, limit, before, status))


def _build_step(subject: Subject, before: Object | None, version: Object) -> ChainStep:
    by = describe_writer(version["by"]) if version["by"] else ""
    step = ChainStep(version["revision"], version.get("time", ""), by, "", subject, version.get("cause", 0))
    replace, title = msgspec.structs.replace, subject.title
    if version.get("deleted"):
        return replace(step, did=f"removed {title}")
    if version["revision"] == version["created"]:
        return replace(step, did=f"created {title}")
    if before is None:
        return replace(step, did=f"wrote the oldest known version of {title}")
    old, new = before["object"], version["object"]
    if new["metadata"].get("deletionTimestamp") and not old["metadata"].get("deletionTimestamp"):
        return replace(step, did=f"began to delete {title}")
    if subject.kind == PODS and (node := new["spec"].get("nodeName")) and not old["spec"].get("nodeName"):
        return replace(step, did=f"bound {title} to {node}", node=node)
    return replace(step, did=f"changed {title}", fields=changed_fields(old, new))
