"""StatefulSet: one pod for each ordinal, with a stable name and its own PersistentVolumeClaims.

Pods are created in ascending and deleted in descending order, one at a time unless the policy is Parallel. An update
replaces them from the highest ordinal down to the partition. Claims are kept unless the retention policy says
otherwise.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import ClassVar

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import CONTROLLERREVISIONS, PERSISTENTVOLUMECLAIMS, PODS, STATEFULSETS
from orchestrator.client.protocol import Request, Response, Want
from orchestrator.client.requests import create, delete, patch, update_status
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys, owner_keys, workload_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.machinery.ownership import (
    Claim,
    adopt_request,
    claim,
    controller_reference,
    release_request,
    still_exists,
)
from orchestrator.controllers.machinery.pods import ORPHANS, orphans, pod
from orchestrator.controllers.workloads.controller_revisions import HASH_LABEL, template_of
from orchestrator.controllers.workloads.revision_writer import SyncedHistory, sync_history, truncate
from orchestrator.controllers.workloads.statefulset_plan import Plan, Snapshot, by_ordinal, plan
from orchestrator.controllers.workloads.statefulset_pod import (
    claim_name,
    claim_owners,
    claim_references,
    claim_templates,
    facts,
    make_claim,
    make_pod,
    ordinal,
    set_selector,
)
from orchestrator.controllers.workloads.statefulset_status import status_of


class StatefulSets(Controller, kind=STATEFULSETS):
    """Maintains the pods and claims of StatefulSets."""

    workers: ClassVar[int] = 16

    def watches(self) -> list[Watched]:
        return [
            Watched(STATEFULSETS, own_keys),
            Watched(
                PODS, workload_keys(STATEFULSETS, lambda: self.cache(STATEFULSETS), set_selector), {ORPHANS: orphans}
            ),
            Watched(CONTROLLERREVISIONS, owner_keys(STATEFULSETS), {ORPHANS: orphans}),
            Watched(PERSISTENTVOLUMECLAIMS, self._claim_keys),
        ]

    def _claim_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        """When a claim is removed: the StatefulSets that may be waiting to create it again."""
        if new is not None or old is None:
            return ()
        owners = self.cache(STATEFULSETS).list(old.namespace)
        return [owner.key for owner in owners if any(_is_claim_of(owner, old.name))]

    async def reconcile(self, key: str) -> Outcome:
        owner = self.cache(STATEFULSETS).get_key(key)
        if owner is None:
            return DONE
        wanted = owner.facts(facts)
        claimed = self._claimed(owner)
        if claimed.adopt and not await still_exists(self.client, STATEFULSETS, owner):
            return retry(f"{key} is being deleted: nothing is adopted")
        synced = await sync_history(self, key, owner, wanted.selector)
        update = synced.history.name
        current = owner.status.get("currentRevision") or update
        if synced.object(current) is None:
            current = update
        mine = [*claimed.mine, *claimed.adopt]
        snapshot = Snapshot(wanted, by_ordinal(owner.name, mine), current, update, self.now())
        planned = Plan() if owner.deleting else plan(snapshot)
        # A pod that is scaled away must own its claims before it is deleted.
        if not owner.deleting and (failure := await self._update_claim_owners(key, owner, snapshot)):
            return await self._write_status(key, owner, planned, failure, snapshot, synced.collisions)
        failure = await self._perform_plan(key, owner, planned, claimed, synced, snapshot)
        await truncate(self, key, owner, synced, [current, *(view.labels.get(HASH_LABEL, "") for view in mine)])
        return await self._write_status(key, owner, planned, failure, snapshot, synced.collisions)

    def _claimed(self, owner: View) -> Claim:
        """The pods that the set owns, adopts and releases. It adopts only orphans named ``<name>-<ordinal>``."""
        pods = self.cache(PODS)
        orphaned = [
            view for view in pods.by_index(ORPHANS, owner.namespace) if ordinal(owner.name, view.name) is not None
        ]
        return claim(owner, owner.facts(facts).selector, pods.by_owner(owner.uid), orphaned)

    # -- pods -----------------------------------------------------------------------------------------------------

    async def _perform_plan(
        self, key: str, owner: View, planned: Plan, claimed: Claim, synced: SyncedHistory, snapshot: Snapshot
    ) -> str:
        """Execute the plan. Returns the message of the first refused create or delete, or ""."""
        reference = controller_reference(owner)
        makes = [self._pod(owner, synced, snapshot, number, reference) for number in planned.create]
        stale = self._deleting_claim(owner, planned.create)
        if stale:
            return stale
        if makes and (failure := await self._make_claims(key, owner, planned.create)):
            return failure
        writes = [create(PODS, made, owner.namespace, want=Want.REVISION) for made in makes]
        writes += [delete(PODS, view.name, view.namespace, uid=view.uid) for view in planned.delete]
        writes += [adopt_request(PODS, view, reference) for view in claimed.adopt]
        writes += [release_request(PODS, view, owner.uid) for view in claimed.release]
        if not writes:
            return ""
        responses = await self.write(key, PODS, writes)
        names = [made["metadata"]["name"] for made in makes]
        return self._record_events(owner, names, planned.delete, responses)

    def _pod(self, owner: View, synced: SyncedHistory, snapshot: Snapshot, number: int, reference: Object) -> Object:
        revision = snapshot.revision_for(number)
        template = owner.spec.get("template") or {}
        if revision != snapshot.update:
            template = template_of(synced.object(revision)) or template
        return make_pod(owner, template, revision, number, reference)

    def _record_events(self, owner: View, created: list[str], deleted: list[View], responses: list[Response]) -> str:
        """Record Events about the writes. Returns the message of the first refusal that needs a retry."""
        first = ""
        refused = {position: (reason, message) for position, reason, message in refusals(responses)}
        steps = [("create", "Create", name) for name in created]
        for view in deleted:
            if pod(view).finished:
                text = f"StatefulSet {owner.key} is recreating failed Pod {view.name}"
                self.event(STATEFULSETS, owner, "RecreatingFailedPod", text, warning=True)
            steps.append(("delete", "Delete", view.name))
        for position, (verb, noun, name) in enumerate(steps):
            reason, message = refused.get(position, ("", ""))
            text = f"{verb} Pod {name} in StatefulSet {owner.name} "
            if not reason:
                self.event(STATEFULSETS, owner, f"Successful{noun}", text + "successful")
            elif (verb, reason) not in (("create", "AlreadyExists"), ("delete", "NotFound")):
                first = first or message
                self.event(STATEFULSETS, owner, f"Failed{noun}", f"{text}failed error: {message}", warning=True)
            elif verb == "create":
                first = first or message
        return first

    # -- claims ---------------------------------------------------------------------------------------------------

    def _deleting_claim(self, owner: View, numbers: list[int]) -> str:
        """Why these pods cannot be created yet: a claim of theirs is being deleted and must be gone first."""
        for template in claim_templates(owner):
            for number in numbers:
                held = self.cache(PERSISTENTVOLUMECLAIMS).get(owner.namespace, claim_name(template, owner.name, number))
                if held is not None and held.deleting:
                    return f"claim {held.name} is being deleted"
        return ""

    async def _make_claims(self, key: str, owner: View, numbers: list[int]) -> str:
        wanted = owner.facts(facts)
        references = claim_references(wanted, owner, None, condemned=False)
        cache = self.cache(PERSISTENTVOLUMECLAIMS)
        missing = [
            make_claim(owner, template, number, references)
            for number in numbers
            for template in claim_templates(owner)
            if cache.get(owner.namespace, claim_name(template, owner.name, number)) is None
        ]
        if not missing:
            return ""
        writes = [create(PERSISTENTVOLUMECLAIMS, made, owner.namespace, want=Want.REVISION) for made in missing]
        responses = await self.write(key, PERSISTENTVOLUMECLAIMS, writes)
        refused = {position: message for position, reason, message in refusals(responses) if reason != "AlreadyExists"}
        for position, made in enumerate(missing):
            name, failed = made["metadata"]["name"], refused.get(position)
            text = f"create Claim {name} for StatefulSet {owner.name} " + (f"failed: {failed}" if failed else "success")
            reason = "FailedCreate" if failed else "SuccessfulCreate"
            self.event(STATEFULSETS, owner, reason, text, warning=bool(failed))
        return next(iter(refused.values()), "")

    async def _update_claim_owners(self, key: str, owner: View, snapshot: Snapshot) -> str:
        """Set the owners of claims as the retention policy requires. Returns the message of a refusal, or ""."""
        writes: list[Request] = []
        for number, view in snapshot.pods.items():
            condemned = number not in snapshot.wanted.ordinals
            references = claim_references(snapshot.wanted, owner, view, condemned=condemned)
            for template in claim_templates(owner):
                held = self.cache(PERSISTENTVOLUMECLAIMS).get(owner.namespace, claim_name(template, owner.name, number))
                if held is not None:
                    writes += _set_claim_owners(held, references, owner, view)
        refused = refusals(await self.write(key, PERSISTENTVOLUMECLAIMS, writes)) if writes else []
        return next((message for _, reason, message in refused if reason != "NotFound"), "")

    # -- status ---------------------------------------------------------------------------------------------------

    async def _write_status(
        self, key: str, owner: View, planned: Plan, failure: str, snapshot: Snapshot, collisions: int
    ) -> Outcome:
        status = status_of(owner, snapshot, Plan() if failure else planned, collisions)
        if status != owner.status:
            refused = refusals(await self.write(key, STATEFULSETS, [update_status(STATEFULSETS, owner, status)]))
            if refused and refused[0][1] != "NotFound":
                return retry(refused[0][2])
        if failure:
            return retry(failure)
        return requeue_after(planned.again_seconds) if planned.again_seconds is not None else DONE


def _is_claim_of(owner: View, name: str) -> Iterable[bool]:
    for template in claim_templates(owner):
        yield ordinal(f"{template['metadata']['name']}-{owner.name}", name) is not None


def _set_claim_owners(held: View, references: list[Object], owner: View, of_pod: View) -> list[Request]:
    """The write that gives a claim the owners that it should have, if it has others."""
    stated = held.metadata.get("ownerReferences") or []
    owners = claim_owners(stated, references, owner, of_pod)
    if owners == stated:
        return []
    metadata = {
        "uid": held.uid,
        "resourceVersion": str(held.revision),
        "ownerReferences": owners or None,
    }
    change = {"metadata": metadata}
    return [patch(PERSISTENTVOLUMECLAIMS, held.name, held.namespace, change, want=Want.REVISION)]
