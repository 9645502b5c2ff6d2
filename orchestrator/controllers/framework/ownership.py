"""Owner references: which objects a controller owns, adopts (orphans that match its selector) and releases."""

from collections.abc import Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.selectors import Selector
from orchestrator.client.cache import Cache, mark_metadata_index
from orchestrator.client.client import Client
from orchestrator.client.kinds import Kind
from orchestrator.client.protocol import Request, ResponseDetail
from orchestrator.client.requests import patch
from orchestrator.client.view import View

ORPHANS = "orphans"


class OwnershipClaim(msgspec.Struct, frozen=True):
    adopt: list[View]
    """Orphans that match the selector; they are owned once their reference is written."""
    release: list[View]


@mark_metadata_index
def index_orphans(view: View) -> Iterable[str]:
    """Index: the objects that can be adopted, by their namespace, and by their namespace with each of their labels."""
    if view.owner is not None or view.deleting:
        return ()
    namespace, labels = view.meta.namespace, view.meta.labels or {}
    return [namespace, *[f"{namespace}/{key}={labels[key]}" for key in labels]]


def _list_matching_orphans(cache: Cache, namespace: str, selector: Selector) -> list[View]:
    """Check the orphans that meet the rarest requirement. ``Cache.select`` would visit the owned objects too."""
    choices = [
        [f"{namespace}/{requirement.key}={value}" for value in dict.fromkeys(requirement.values)]
        for requirement in selector.requirements
        if requirement.operator in ("=", "==", "in")
    ]
    rarest = min([[namespace], *choices], key=lambda values: sum(cache.count(ORPHANS, value) for value in values))
    return [view for value in rarest for view in cache.by_index(ORPHANS, value) if selector.matches(view.labels)]


def plan_ownership(cache: Cache, owner: View, selector: Selector, mismatched: Iterable[View]) -> OwnershipClaim:
    """Adopt the matching orphans and release ``mismatched``, unless the owner is being deleted."""
    if owner.deleting:
        return OwnershipClaim([], [])
    namespace = owner.meta.namespace
    orphans = _list_matching_orphans(cache, namespace, selector) if namespace in cache.index(ORPHANS) else []
    return OwnershipClaim(orphans, list(mismatched))


def claim_objects(cache: Cache, owner: View, selector: Selector) -> tuple[list[View], OwnershipClaim]:
    """Return the objects that an owner of few objects keeps, and those that it adopts and releases."""
    matching, mismatched = [], []
    for view in cache.by_owner(owner.uid):
        if selector.matches(view.labels):
            matching.append(view)
        elif not view.deleting:
            mismatched.append(view)
    return matching, plan_ownership(cache, owner, selector, mismatched)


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
