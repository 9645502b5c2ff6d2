"""How an object came to its state: its own changes, and those to which their writers reacted.

Each write records the revision that caused it. Following these leads from a pod to its ReplicaSet, its Deployment and
the user who applied it. The chain ends where the history does, or at an object that the user may not read.
"""

from __future__ import annotations

from itertools import pairwise

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.kinds import NAMESPACES, PODS
from orchestrator.why.fields import changed_fields
from orchestrator.why.gone import BUILT_IN
from orchestrator.why.search import ReadChange, ReadPast, Reason, Search, Subject
from orchestrator.why.text import author

LAST_CHANGES = 4
"""The most changes of the object's spec or metadata that are shown. The same limit applies to status changes."""
SEARCHED = 24
"""The number of recent versions that are searched for changes of the status."""
MAX_CAUSES = 8
"""Steps back from one change. From an apply to a running pod it takes five."""


class Step(msgspec.Struct, frozen=True):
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


Steps = dict[int, Step]
"""By revision."""


def subject_of(asked: Subject, reason: Reason | None) -> Subject:
    """The pod in which the diagnosis found the cause; else the object that was asked about."""
    pods = [title for title in (reason.path if reason else ()) if title.startswith("pod/")]
    namespace = asked.name if asked.kind == NAMESPACES else asked.namespace
    return Subject(PODS, namespace, pods[-1].removeprefix("pod/")) if pods and namespace else asked


def chain(subject: Subject) -> Search[list[Step]]:
    """The steps, oldest first; none if nothing is recorded about the object."""
    versions = yield from _versions(subject, SEARCHED)
    if not versions:
        return []
    created = versions[-1]["created"]
    steps: Steps = {}
    intended = yield from _versions(subject, LAST_CHANGES, status=False)
    for revision in (created, *(one["revision"] for one in intended if one["created"] == created)):
        yield from _follow(subject, revision, steps)
    yield from _origin_of_owner(subject, versions[-1]["object"], steps)
    others = [_step(subject, *pair) for pair in pairwise(versions) if pair[0]["created"] == created]
    telling = [step for step in others if step.fields and step.revision not in steps]
    steps |= {step.revision: step for step in telling[-LAST_CHANGES:]}
    return _without_silent(steps)


def _without_silent(steps: Steps) -> list[Step]:
    """Omits steps that changed no shown field. A step that such a step caused inherits the omitted step's cause."""
    shown: list[Step] = []
    skipped: dict[int, int] = {}
    for revision in sorted(steps):
        step = steps[revision]
        cause = skipped.get(step.cause, step.cause)
        if step.did.startswith("changed") and not step.fields:
            skipped[revision] = cause
        else:
            shown.append(msgspec.structs.replace(step, cause=cause))
    return shown


def _origin_of_owner(subject: Subject, obj: Object, steps: Steps) -> Search[None]:
    """Add the writes that created the object's owner.

    The cause of a replacement pod is only the end of the previous pod; its owner shows who asked for the pods.
    """
    owner = controller_of(obj["metadata"])
    if owner is None or owner["kind"] not in BUILT_IN:
        return
    kind = BUILT_IN[owner["kind"]]
    parent = Subject(kind, subject.namespace if kind.namespaced else "", owner["name"])
    for last in (yield from _versions(parent, 1)):
        if last["object"]["metadata"].get("uid") == owner["uid"]:
            yield from _follow(parent, last["created"], steps)


def _follow(subject: Subject, revision: int, steps: Steps) -> Search[None]:
    """Add the write of ``subject`` at ``revision``, its cause, and so on."""
    for _ in range(MAX_CAUSES):
        if revision in steps:
            return
        versions = yield from _versions(subject, 2, before=revision + 1)
        if not versions or versions[-1]["revision"] != revision:
            return
        steps[revision] = _step(subject, versions[0] if len(versions) > 1 else None, versions[-1])
        revision = steps[revision].cause
        found: Subject | None = (yield ReadChange(revision)) if revision and revision not in steps else None
        if found is None:
            return
        subject = found


def _versions(subject: Subject, limit: int, *, before: int = 0, status: bool = True) -> Search[list[Object]]:
    found: list[Object] = yield ReadPast(subject.kind, subject.namespace, subject.name, limit, before, status)
    return found


def _step(subject: Subject, before: Object | None, version: Object) -> Step:
    by = author(version["by"]) if version["by"] else ""
    step = Step(version["revision"], version.get("time", ""), by, "", subject, version.get("cause", 0))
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
