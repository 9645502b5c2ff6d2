"""Owner references: which objects a controller owns, adopts (orphans that match its selector) and releases."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.cache import Selector
from orchestrator.client.client import Client
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import patch
from orchestrator.client.view import View


class OwnershipClaim(msgspec.Struct, frozen=True):
    owned: list[View]
    adopt: list[View]
    """Orphans that match the selector; they are owned once their reference is written."""
    release: list[View]


def claim_objects(owner: View, selector: Selector, owned: Iterable[View], orphaned: Iterable[View]) -> OwnershipClaim:
    """Decide which objects an owner keeps, adopts and releases. Pure.

    An owner that is being deleted adopts nothing; objects being deleted are neither adopted nor released.
    """
    matching, release, adopt = [], [], []
    last_labels: dict[str, str] | None = None
    matches = False
    for view in owned:
        if view.meta.labels is not last_labels or last_labels is None:  # objects from one template share their labels
            last_labels = view.meta.labels
            matches = selector.matches(view.labels)
        if matches:
            matching.append(view)
        elif not view.deleting and not owner.deleting:
            release.append(view)
    if not owner.deleting:
        adopt = [view for view in orphaned if not view.deleting and selector.matches(view.labels)]
    return OwnershipClaim(matching, adopt, release)


async def owner_still_exists(client: Client, kind: Kind, owner: View) -> bool:
    """Ask the server, not the cache, before adopting: a deleted owner must not adopt."""
    try:
        live = await client.get(kind, owner.name, owner.namespace)
    except StatusError as error:
        if error.code == 404:
            return False
        raise
    return live["metadata"]["uid"] == owner.uid and "deletionTimestamp" not in live["metadata"]


def build_controller_reference(view: View) -> Object:
    """The owner reference that makes ``view`` the controller of another object."""
    rest = view.rest
    return {
        "apiVersion": rest["apiVersion"],
        "kind": rest["kind"],
        "name": view.name,
        "uid": view.uid,
        "controller": True,
        "blockOwnerDeletion": True,
    }


def build_adopt_request(kind: Kind, view: View, reference: Object) -> Request:
    references = [
        existing for existing in view.metadata.get("ownerReferences", []) if existing["uid"] != reference["uid"]
    ]
    return _build_owner_references_patch(kind, view, [*references, reference])


def build_release_request(kind: Kind, view: View, owner_uid: str) -> Request:
    references = [existing for existing in view.metadata.get("ownerReferences", []) if existing["uid"] != owner_uid]
    return _build_owner_references_patch(kind, view, references)


def _build_owner_references_patch(kind: Kind, view: View, references: list[Object]) -> Request:
    metadata = {"uid": view.uid, "resourceVersion": str(view.revision), "ownerReferences": references or None}
    return patch(kind, view.name, view.namespace, {"metadata": metadata}, want=ResponseDetail.REVISION)
