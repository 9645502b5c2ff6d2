"""What the garbage collector reads from the metadata of an object, and the patches that it writes. Pure."""

from collections.abc import Iterable
from typing import Any

import msgspec

from orchestrator.client.cache import mark_metadata_index
from orchestrator.client.view import Owner, View

FOREGROUND = "foregroundDeletion"
ORPHAN = "orphan"


class ClassifiedOwners(msgspec.Struct, frozen=True):
    """The owner references of an object, in the terms of kube-controller-manager's garbage collector.

    ``solid``: the owner exists. ``dangling``: it is absent. ``waiting``: it is being deleted in the foreground, after
    this object.
    """

    solid: list[Owner]
    dangling: list[Owner]
    waiting: list[Owner]


@mark_metadata_index
def index_by_owner_uids(view: View) -> Iterable[str]:
    """Index: all owners of an object, not only its controller."""
    return [reference.uid for reference in view.meta.ownerReferences]


@mark_metadata_index
def index_by_uid(view: View) -> Iterable[str]:
    return (view.uid,)


def blocks_deletion(dependent: View, owner_uid: str) -> bool:
    return any(owner.uid == owner_uid and owner.blockOwnerDeletion for owner in dependent.meta.ownerReferences)


def is_deleting_dependents(view: View) -> bool:
    return view.deleting and FOREGROUND in view.meta.finalizers


def is_orphaning_dependents(view: View) -> bool:
    return view.deleting and ORPHAN in view.meta.finalizers


def choose_propagation_policy(view: View) -> str:
    """The propagation policy for deleting an object without owners, as its finalizers request it."""
    if ORPHAN in view.meta.finalizers:
        return "Orphan"
    return "Foreground" if FOREGROUND in view.meta.finalizers else "Background"


def build_remove_owners_patch(view: View, uids: Iterable[str]) -> dict[str, Any]:
    """The merge patch that removes the references to these owners."""
    removed_uids = set(uids)
    remaining = [
        reference for reference in view.metadata.get("ownerReferences", []) if reference["uid"] not in removed_uids
    ]
    return {"metadata": {"uid": view.uid, "resourceVersion": str(view.revision), "ownerReferences": remaining or None}}


def build_unblock_patch(view: View) -> dict[str, Any]:
    """The merge patch that clears ``blockOwnerDeletion``; it breaks a cycle of objects that wait for each other."""
    references = [{**reference, "blockOwnerDeletion": False} for reference in view.metadata.get("ownerReferences", [])]
    return {"metadata": {"uid": view.uid, "resourceVersion": str(view.revision), "ownerReferences": references}}


def build_remove_finalizer_patch(view: View, finalizer: str) -> dict[str, Any]:
    remaining = [name for name in view.meta.finalizers if name != finalizer]
    return {"metadata": {"uid": view.uid, "resourceVersion": str(view.revision), "finalizers": remaining or None}}
