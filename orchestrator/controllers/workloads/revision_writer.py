"""Writes the ControllerRevisions of a StatefulSet or DaemonSet as ``controller_revisions`` plans them."""

from collections.abc import Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.selectors import Selector
from orchestrator.client.kinds import CONTROLLERREVISIONS
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.outcome import list_failed_writes
from orchestrator.controllers.framework.ownership import (
    build_adopt_request,
    build_controller_reference,
    claim_objects,
    owner_still_exists,
)
from orchestrator.controllers.workloads import controller_revisions as histories

MAX_COLLISIONS_PER_RECONCILE = 8
"""The most names that one reconcile tries for a new ControllerRevision."""


class SyncedHistory(msgspec.Struct, frozen=True):
    """The ControllerRevisions after the write, and the number of name collisions."""

    history: histories.RevisionHistory
    collisions: int

    def find_revision(self, name: str) -> Object | None:
        """The revision of this name."""
        created = self.history.create
        if created is not None and created["metadata"]["name"] == name:
            return created
        return next((view.rest for view in self.history.existing if view.name == name), None)


async def sync_history(controller: Controller, key: str, owner: View, selector: Selector) -> SyncedHistory:
    """Create or renumber the revision of the owner's template. A taken name counts as a hash collision."""
    owned, claimed = claim_objects(controller.cache(CONTROLLERREVISIONS), owner, selector)
    reference = build_controller_reference(owner)
    collisions: int = owner.status.get("collisionCount", 0)
    if claimed.adopt:
        if not await owner_still_exists(controller.client, controller.kind, owner):
            message = f"{key} is being deleted: nothing is adopted"
            raise StatusError({"message": message, "reason": "Conflict", "code": 409})
        adopted = [build_adopt_request(CONTROLLERREVISIONS, view, reference) for view in claimed.adopt]
        await controller.write(key, CONTROLLERREVISIONS, adopted)
    revisions = [*owned, *claimed.adopt]
    for _ in range(MAX_COLLISIONS_PER_RECONCILE):
        planned = histories.plan_history(owner, revisions, reference, collisions)
        requests = planned.build_requests(owner.namespace)
        if not requests or owner.deleting:  # The garbage collector would delete a new revision again and again.
            return SyncedHistory(planned, collisions)
        errors = list_failed_writes(await controller.write(key, CONTROLLERREVISIONS, requests))
        if not errors:
            return SyncedHistory(planned, collisions)
        _, reason, message = errors[0]
        if reason != "AlreadyExists" or planned.create is None:
            raise StatusError({"message": message, "reason": reason, "code": 500})
        live = await controller.client.get(CONTROLLERREVISIONS, planned.name, owner.namespace)
        if histories.is_same_revision(live, planned.create):
            return SyncedHistory(planned, collisions)
        collisions += 1
    raise StatusError({"message": f"no free name for a revision of {key}", "reason": "AlreadyExists", "code": 409})


async def truncate_history(
    controller: Controller, key: str, owner: View, synced: SyncedHistory, live_revisions: Iterable[str]
) -> None:
    """Delete the oldest revisions that no pod has, beyond the owner's ``revisionHistoryLimit``."""
    if owner.deleting:  # Pods that are being orphaned still need their revisions.
        return
    requests = histories.plan_history_truncation(owner, synced.history, live_revisions)
    if requests:
        await controller.write(key, CONTROLLERREVISIONS, requests)
