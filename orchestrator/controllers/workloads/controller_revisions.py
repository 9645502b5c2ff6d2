"""The template history of StatefulSets and DaemonSets, stored as ControllerRevisions. Pure.

The data of a revision is a strategic merge patch that restores the template. Equal templates share one revision: after
a rollback it gets the highest number again.
"""

from collections.abc import Iterable
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONTROLLERREVISIONS, DAEMONSETS
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import create, delete, patch
from orchestrator.client.view import View
from orchestrator.controllers.workloads.deployment_revisions import template_hash

HASH_LABEL = "controller-revision-hash"
HISTORY_LABEL = "controller.kubernetes.io/hash"
DEFAULT_LIMIT = 10


class RevisionHistory(msgspec.Struct, frozen=True):
    """The write that brings the history up to date, if any. ``name`` is the revision of the current template."""

    name: str
    hash: str
    existing: list[View]
    """The existing revisions, oldest first."""
    create: Object | None = None
    renumber: tuple[View, int] | None = None

    def build_requests(self, namespace: str) -> list[Request]:
        if self.create is not None:
            return [create(CONTROLLERREVISIONS, self.create, namespace, want=ResponseDetail.REVISION)]
        if self.renumber is not None:
            view, number = self.renumber
            change = {"metadata": {"uid": view.uid}, "revision": number}
            return [patch(CONTROLLERREVISIONS, view.name, namespace, change, want=ResponseDetail.REVISION)]
        return []


def get_revision_number(view: View) -> int:
    revision: int = view.rest.get("revision", 0)
    return revision


def build_revision_data(template: Object) -> Object:
    return {"spec": {"template": {**template, "$patch": "replace"}}}


def extract_template(revision: Object | None) -> Object:
    """The pod template in the data of a revision."""
    template = (((revision or {}).get("data") or {}).get("spec") or {}).get("template") or {}
    return {name: value for name, value in template.items() if name != "$patch"}


def plan_history(owner: View, revisions: Iterable[View], reference: Object, collisions: int) -> RevisionHistory:
    """Find the revision of the owner's template, or plan to create it."""
    ordered = sorted(
        revisions, key=lambda view: (get_revision_number(view), view.meta.creationTimestamp or "", view.name)
    )
    template = owner.spec.get("template") or {}
    data = build_revision_data(template)
    newest = get_revision_number(ordered[-1]) if ordered else 0
    equal = [view for view in ordered if (view.rest.get("data") or {}) == data]
    if equal:
        matching = equal[-1]
        renumber = (matching, newest + 1) if get_revision_number(matching) < newest else None
        return RevisionHistory(matching.name, get_revision_hash(matching), ordered, renumber=renumber)
    suffix = template_hash(template, collisions)
    manifest = _build_revision(owner, reference, data, suffix, newest + 1)
    return RevisionHistory(manifest["metadata"]["name"], suffix, ordered, create=manifest)


def get_revision_hash(revision: View) -> str:
    labels = revision.labels
    return labels.get(HASH_LABEL) or labels.get(HISTORY_LABEL) or revision.name.rpartition("-")[2]


def _build_revision(owner: View, reference: Object, data: Object, suffix: str, revision: int) -> Object:
    labels = ((owner.spec.get("template") or {}).get("metadata") or {}).get("labels") or {}
    metadata: Object = {
        "name": f"{owner.name}-{suffix}",
        "namespace": owner.namespace,
        "labels": {**labels, HASH_LABEL if _is_daemonset(owner) else HISTORY_LABEL: suffix},
        "ownerReferences": [reference],
    }
    if owner.annotations:
        metadata["annotations"] = dict(owner.annotations)
    return {
        "apiVersion": CONTROLLERREVISIONS.api_version,
        "kind": CONTROLLERREVISIONS.kind,
        "metadata": metadata,
        "data": _sort_keys(data),
        "revision": revision,
    }


def _is_daemonset(owner: View) -> bool:
    return owner.rest.get("kind") == DAEMONSETS.kind


def _sort_keys(value: Any) -> Any:
    """Return ``value`` with sorted keys, as Go writes a map: clients compare the JSON of the data with that of a
    template."""
    return msgspec.to_builtins(value, order="deterministic")


def is_same_revision(existing: Object, manifest: Object) -> bool:
    """Whether an existing revision is the one to be created: the response to an earlier create was lost."""
    owners = [reference.get("uid") for reference in existing["metadata"].get("ownerReferences") or ()]
    return existing.get("data") == manifest["data"] and manifest["metadata"]["ownerReferences"][0]["uid"] in owners


def plan_history_truncation(owner: View, history: RevisionHistory, in_use: Iterable[str]) -> list[Request]:
    """Requests that delete the oldest unused revisions beyond the limit. ``in_use`` has the names or hashes in use.

    The old revisions of a DaemonSet count against its limit while they are in use, but those of a StatefulSet do not.
    """
    used = set(in_use)
    old = [view for view in history.existing if view.name != history.name and not view.deleting]
    unused = [view for view in old if view.name not in used and get_revision_hash(view) not in used]
    limit: int = owner.spec.get("revisionHistoryLimit", DEFAULT_LIMIT)
    excess = len(old if _is_daemonset(owner) else unused) - limit if limit >= 0 else 0
    return [delete(CONTROLLERREVISIONS, view.name, view.namespace, uid=view.uid) for view in unused[: max(0, excess)]]
