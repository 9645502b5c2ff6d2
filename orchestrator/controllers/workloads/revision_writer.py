"""Writes the ControllerRevisions of a StatefulSet or DaemonSet as ``controller_revisions`` plans them."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.selectors import Selector
from orchestrator.client.kinds import CONTROLLERREVISIONS
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.outcome import refusals
from orchestrator.controllers.machinery.ownership import adopt_request, claim, controller_reference
from orchestrator.controllers.machinery.pods import ORPHANS
from orchestrator.controllers.workloads import controller_revisions as histories

COLLISIONS_PER_LOOK = 8
"""The most names that one reconcile tries for a new ControllerRevision."""


class SyncedHistory(msgspec.Struct, frozen=True):
    """The ControllerRevisions after the write, and the number of name collisions."""

    history: histories.History
    collisions: int

    def object(self, name: str) -> Object | None:
        """The revision of this name."""
        made = self.history.create
        if made is not None and made["metadata"]["name"] == name:
            return made
        return next((view.rest for view in self.history.held if view.name == name), None)


async def sync_history(controller: Controller, key: str, owner: View, selector: Selector) -> SyncedHistory:
    """Create or renumber the revision of the owner's template. A taken name counts as a hash collision."""
    cache = controller.cache(CONTROLLERREVISIONS)
    claimed = claim(owner, selector, cache.by_owner(owner.uid), cache.by_index(ORPHANS, owner.namespace))
    reference = controller_reference(owner)
    collisions: int = owner.status.get("collisionCount", 0)
    if claimed.adopt:
        adopted = [adopt_request(CONTROLLERREVISIONS, view, reference) for view in claimed.adopt]
        await controller.write(key, CONTROLLERREVISIONS, adopted)
    revisions = [*claimed.mine, *claimed.adopt]
    for _ in range(COLLISIONS_PER_LOOK):
        planned = histories.history(owner, revisions, reference, collisions)
        requests = planned.requests(owner.namespace)
        if not requests:
            return SyncedHistory(planned, collisions)
        refused = refusals(await controller.write(key, CONTROLLERREVISIONS, requests))
        if not refused:
            return SyncedHistory(planned, collisions)
        _, reason, message = refused[0]
        if reason != "AlreadyExists" or planned.create is None:
            raise StatusError({"message": message, "reason": reason, "code": 500})
        live = await controller.client.get(CONTROLLERREVISIONS, planned.name, owner.namespace)
        if histories.is_ours(live, planned.create):
            return SyncedHistory(planned, collisions)
        collisions += 1
    raise StatusError({"message": f"no free name for a revision of {key}", "reason": "AlreadyExists", "code": 409})


async def truncate(controller: Controller, key: str, owner: View, synced: SyncedHistory, living: Iterable[str]) -> None:
    """Delete the oldest revisions that no pod has, beyond the owner's ``revisionHistoryLimit``."""
    limit: int = owner.spec.get("revisionHistoryLimit", histories.DEFAULT_LIMIT)
    requests = histories.surplus(synced.history.held, [*living, synced.history.name], limit)
    if requests:
        await controller.write(key, CONTROLLERREVISIONS, requests)
