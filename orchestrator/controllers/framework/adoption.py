"""Adopts and releases the objects of a workload, as a step before any other change."""

from orchestrator.client.kinds import Kind
from orchestrator.client.view import View
from orchestrator.controllers.framework import ownership
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.outcome import Outcome, list_failed_writes, requeue_after, retry


async def change_owners(
    controller: Controller, key: str, kind: Kind, owner: View, claimed: ownership.OwnershipClaim
) -> Outcome:
    """Write the owner references of objects of ``kind``. The next reconcile sees the objects with their new owners."""
    if not await ownership.owner_still_exists(controller.client, controller.kind, owner):
        return retry(f"{key} is being deleted: nothing is adopted")
    reference = ownership.build_controller_reference(owner)
    requests = [ownership.build_adopt_request(kind, view, reference) for view in claimed.adopt]
    requests += [ownership.build_release_request(kind, view, owner.uid) for view in claimed.release]
    failures = list_failed_writes(await controller.write(key, kind, requests))
    return retry(failures[0][2]) if failures else requeue_after(0.0)
