"""The template history of StatefulSets and DaemonSets, kept as ControllerRevisions. Pure.

The data of a revision is a strategic merge patch that restores the template. Equal templates share one revision: after
a rollback it gets the highest number again.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONTROLLERREVISIONS
from orchestrator.client.protocol import Request, Want
from orchestrator.client.requests import create, delete, patch
from orchestrator.client.view import View
from orchestrator.controllers.workloads.deployment_revisions import template_hash

HASH_LABEL = "controller-revision-hash"
HISTORY_LABEL = "controller.kubernetes.io/hash"
DEFAULT_LIMIT = 10


class History(msgspec.Struct, frozen=True):
    """The write that brings the history up to date, if any. ``name`` is the revision of the current template."""

    name: str
    hash: str
    held: list[View]
    """The existing revisions, oldest first."""
    create: Object | None = None
    renumber: tuple[View, int] | None = None

    def requests(self, namespace: str) -> list[Request]:
        if self.create is not None:
            return [create(CONTROLLERREVISIONS, self.create, namespace)]
        if self.renumber is not None:
            view, number = self.renumber
            change = {"metadata": {"uid": view.uid}, "revision": number}
            return [patch(CONTROLLERREVISIONS, view.name, namespace, change, want=Want.REVISION)]
        return []


def number(view: View) -> int:
    held: int = view.rest.get("revision", 0)
    return held


def data_of(template: Object) -> Object:
    return {"spec": {"template": {**template, "$patch": "replace"}}}


def template_of(revision: Object | None) -> Object:
    """The pod template in the data of a revision."""
    stated = (((revision or {}).get("data") or {}).get("spec") or {}).get("template") or {}
    return {name: value for name, value in stated.items() if name != "$patch"}


def history(owner: View, revisions: Iterable[View], reference: Object, collisions: int) -> History:
    """Find the revision of the owner's template, or plan to create it."""
    held = sorted(revisions, key=lambda view: (number(view), view.meta.creationTimestamp or "", view.name))
    template = owner.spec.get("template") or {}
    data = data_of(template)
    newest = number(held[-1]) if held else 0
    equal = [view for view in held if (view.rest.get("data") or {}) == data]
    if equal:
        found = equal[-1]
        renumber = (found, newest + 1) if number(found) < newest else None
        return History(found.name, hash_of(found), held, renumber=renumber)
    suffix = template_hash(template, collisions)
    made = _revision(owner, reference, data, suffix, newest + 1)
    return History(made["metadata"]["name"], suffix, held, create=made)


def hash_of(revision: View) -> str:
    labels = revision.labels
    return labels.get(HASH_LABEL) or labels.get(HISTORY_LABEL) or revision.name.rpartition("-")[2]


def _revision(owner: View, reference: Object, data: Object, suffix: str, revision: int) -> Object:
    labels = ((owner.spec.get("template") or {}).get("metadata") or {}).get("labels") or {}
    metadata: Object = {
        "name": f"{owner.name}-{suffix}",
        "namespace": owner.namespace,
        "labels": {**labels, HASH_LABEL: suffix, HISTORY_LABEL: suffix},
        "ownerReferences": [reference],
    }
    if owner.annotations:
        metadata["annotations"] = dict(owner.annotations)
    return {
        "apiVersion": CONTROLLERREVISIONS.api_version,
        "kind": CONTROLLERREVISIONS.kind,
        "metadata": metadata,
        "data": _in_order(data),
        "revision": revision,
    }


def _in_order(value: Any) -> Any:
    """``value`` with sorted keys, as Go writes a map: clients compare the JSON of the data with that of a template."""
    if isinstance(value, dict):
        return {key: _in_order(value[key]) for key in sorted(value)}
    return [_in_order(item) for item in value] if isinstance(value, list) else value


def is_ours(existing: Object, made: Object) -> bool:
    """Whether an existing revision is the one to be created: the answer to an earlier create was lost."""
    owners = [held.get("uid") for held in existing["metadata"].get("ownerReferences") or ()]
    return existing.get("data") == made["data"] and made["metadata"]["ownerReferences"][0]["uid"] in owners


def surplus(held: Sequence[View], living: Iterable[str], limit: int) -> list[Request]:
    """Requests that delete the oldest unused revisions beyond ``limit``. ``living`` has the names or hashes in use."""
    used = set(living)
    spare = [view for view in held if view.name not in used and hash_of(view) not in used and not view.deleting]
    excess = len(spare) - max(0, limit)
    return [delete(CONTROLLERREVISIONS, view.name, view.namespace, uid=view.uid) for view in spare[: max(0, excess)]]
