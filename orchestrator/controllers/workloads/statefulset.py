"""StatefulSet: one pod for each ordinal, with a stable name and its own PersistentVolumeClaims.

Pods are created in ascending and deleted in descending order, one at a time unless the policy is Parallel. An update
replaces them from the highest ordinal down to the partition. The strategy Recreate instead deletes all outdated pods
before it creates any. Claims are kept unless the retention policy says otherwise.
"""

from collections.abc import Iterable
from functools import partial
from typing import Any, ClassVar

from orchestrator.apimachinery.encoded import Object
from orchestrator.client.cache import mark_spec_index
from orchestrator.client.kinds import CONTROLLERREVISIONS, PERSISTENTVOLUMECLAIMS, PODS, STATEFULSETS
from orchestrator.client.protocol import Request, Response, ResponseDetail
from orchestrator.client.requests import create, delete, patch, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.adoption import change_owners
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.dependents import DependentsTracker, TrackingKeys
from orchestrator.controllers.framework.keys import WatchedKind, workload_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import (
    ORPHANS,
    OwnershipClaim,
    build_controller_reference,
    index_orphans,
    plan_ownership,
)
from orchestrator.controllers.framework.pods import PENDING, fingerprint_replica, get_pod_info
from orchestrator.controllers.workloads.controller_revisions import extract_template
from orchestrator.controllers.workloads.revision_writer import SyncedHistory, sync_history, truncate_history
from orchestrator.controllers.workloads.statefulset_members import (
    UNLABELED,
    StatefulSetMembers,
)
from orchestrator.controllers.workloads.statefulset_plan import (
    StatefulSetPlan,
    StatefulSetSnapshot,
    find_reached_ordinals,
    plan_statefulset,
    plan_terminating_statefulset,
)
from orchestrator.controllers.workloads.statefulset_pod import (
    INDEX_LABEL,
    NAME_LABEL,
    format_claim_name,
    get_claim_templates,
    has_conflicting_controller,
    make_claim,
    make_pod,
    merge_claim_owners,
    parse_ordinal,
    read_selector,
    read_statefulset_info,
    retention_owner_references,
)
from orchestrator.controllers.workloads.statefulset_status import compute_status, is_status_final, is_status_urgent

CLAIM_DELAY_SECONDS = 5.0
"""How long the deleted claim of a pending pod stays absent. ``kubectl delete`` waits until it sees the name unused, and
would wait forever if the claim were created again at once."""
BY_CLAIM_PREFIX = "claim-prefix"


@mark_spec_index
def index_by_claim_prefix(owner: View) -> list[str]:
    """Index: StatefulSets by the keys of their claims, without the ordinal."""
    names = [(template.get("metadata") or {}).get("name", "") for template in get_claim_templates(owner)]
    return [f"{owner.namespace}/{name}-{owner.name}" for name in names]


class StatefulSetController(Controller, kind=STATEFULSETS):
    """Maintains the pods and claims of StatefulSets."""

    workers: ClassVar[int] = 64

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._members: DependentsTracker[StatefulSetMembers] = DependentsTracker(PODS, self.caches)
        self._claims_due_at: dict[str, float] = {}
        """By key: the monotonic time from which the deleted claims of pending pods may be created again."""
        self._first_revisions: dict[str, tuple[str, str]] = {}
        """By key: the uid and the first revision of a StatefulSet whose status does not name a revision yet."""

    def watches(self) -> list[WatchedKind]:
        keys = partial(workload_keys, STATEFULSETS, lambda: self.cache(STATEFULSETS), read_selector)
        return [
            WatchedKind(STATEFULSETS, self._final_statuses.list_own_keys, {BY_CLAIM_PREFIX: index_by_claim_prefix}),
            WatchedKind(PODS, TrackingKeys(keys(fingerprint_replica), self._members), {ORPHANS: index_orphans}),
            WatchedKind(CONTROLLERREVISIONS, keys(), {ORPHANS: index_orphans}),
            WatchedKind(PERSISTENTVOLUMECLAIMS, self._keys_for_volume_claim),
        ]

    def _keys_for_volume_claim(self, old: View | None, new: View | None) -> Iterable[str]:
        """The next reconcile checks a changed claim. A removal triggers it, because the claim may be needed again."""
        prefix, _, digits = claim.key.rpartition("-") if (claim := new or old) else ("", "", "")
        keys = self.cache(STATEFULSETS).index(BY_CLAIM_PREFIX).get(prefix, ()) if digits.isdecimal() else ()
        for key in keys:
            if (pods := self._members.find_summary(key)) is not None:
                pods.unchecked_claims.add(int(digits))
        if new is not None:
            return ()
        self._claims_due_at |= dict.fromkeys(keys, self.context.clock.monotonic() + CLAIM_DELAY_SECONDS)
        return keys

    def _is_delaying_claims(self, key: str) -> bool:
        """Whether a claim was deleted just now. If so, the key is reconciled again after the delay."""
        remaining = self._claims_due_at.get(key, 0.0) - self.context.clock.monotonic()
        if key in self._claims_due_at and remaining > 0:
            self.queue.add_after(key, remaining)
            return True
        self._claims_due_at.pop(key, None)
        return False

    async def reconcile(self, key: str) -> Outcome:
        owner = self.cache(STATEFULSETS).get_key(key)
        if owner is None:
            self._claims_due_at.pop(key, None)
            self._first_revisions.pop(key, None)
            self.status_pacer.forget(key)
            self.queue.cancel_delay(key)
            self._members.forget(key)
            return DONE
        wanted = owner.memoize(read_statefulset_info)
        settings = owner.name, wanted.selector, wanted.min_ready_seconds
        pods = self._members.refresh(key, (owner.uid,), self.now(), StatefulSetMembers, *settings)
        claimed = plan_ownership(self.cache(PODS), owner, wanted.selector, pods.mismatched.values())
        adopted = [view for view in claimed.adopt if parse_ordinal(owner.name, view.name) is not None]
        if adopted or claimed.release:
            return await change_owners(self, key, PODS, owner, OwnershipClaim(adopted, claimed.release))
        synced = await sync_history(self, key, owner, wanted.selector)
        update = synced.history.name
        current = self._recall_current_revision(owner, update)
        if synced.find_revision(current) is None:
            current = update
        snapshot = StatefulSetSnapshot(wanted, pods, current, update, pods.now)
        planned = plan_terminating_statefulset(snapshot) if owner.deleting else plan_statefulset(snapshot)
        # A pod that is scaled away must own its claims before it is deleted.
        if not owner.deleting and (failure := await self._update_claim_owners(key, owner, snapshot, planned.create)):
            return await self._write_status(key, owner, planned, failure, snapshot, synced.collisions)
        failure = await self._execute_plan(key, owner, planned, synced, snapshot)
        used_revisions = [current, *pods.alive_by_revision, *pods.terminating_by_revision]
        await truncate_history(self, key, owner, synced, used_revisions)
        return await self._write_status(key, owner, planned, failure, snapshot, synced.collisions)

    def _recall_current_revision(self, owner: View, update: str) -> str:
        """The template can change while the first status waits, and that change makes a write in progress fail."""
        uid, first = self._first_revisions.pop(owner.key, ("", ""))
        stored: str = owner.status.get("currentRevision", "")
        if stored:
            return stored
        current = first if uid == owner.uid else update
        self._first_revisions[owner.key] = owner.uid, current
        return current

    # -- pods -----------------------------------------------------------------------------------------------------

    async def _execute_plan(
        self,
        key: str,
        owner: View,
        planned: StatefulSetPlan,
        synced: SyncedHistory,
        snapshot: StatefulSetSnapshot,
    ) -> str:
        """Execute the plan. Returns the message of the first refused create or delete, or ""."""
        reference = build_controller_reference(owner)
        new_pods = [self._build_pod(owner, synced, snapshot, number, reference) for number in planned.create]
        stale = self._check_deleting_claims(owner, planned.create)
        if stale:
            return stale
        pending = [] if owner.deleting or self._is_delaying_claims(key) else _list_pending_ordinals(snapshot, planned)
        if failure := await self._create_claims(key, owner, [*planned.create, *pending]):
            return failure
        writes = [create(PODS, new_pod, owner.namespace, want=ResponseDetail.REVISION) for new_pod in new_pods]
        writes += [delete(PODS, view.name, view.namespace, uid=view.uid) for view in planned.delete]
        for number, view in [] if owner.deleting else _list_pods_without_identity(snapshot):
            writes.append(_build_identity_patch(view, number))
            self._record_pod_update(owner, view)
        if not writes:
            return ""
        responses = await self.write(key, PODS, writes)
        names = [new_pod["metadata"]["name"] for new_pod in new_pods]
        return self._record_events(owner, names, planned.delete, responses)

    def _build_pod(
        self, owner: View, synced: SyncedHistory, snapshot: StatefulSetSnapshot, number: int, reference: Object
    ) -> Object:
        revision = snapshot.revision_for(number)
        template = owner.spec.get("template") or {}
        if revision != snapshot.update_revision:
            template = extract_template(synced.find_revision(revision)) or template
        return make_pod(owner, template, revision, number, reference)

    def _record_events(self, owner: View, created: list[str], deleted: list[View], responses: list[Response]) -> str:
        """Record Events about the writes. Returns the message of the first error that needs a retry."""
        first_error = ""
        errors = {position: (reason, message) for position, reason, message in list_failed_writes(responses)}
        steps = [("create", "Create", name) for name in created]
        steps += [("delete", "Delete", view.name) for view in deleted]
        for position, (verb, noun, name) in enumerate(steps):
            reason, message = errors.get(position, ("", ""))
            text = f"{noun} Pod {name} in StatefulSet {owner.name} "
            if not reason:
                self.event(STATEFULSETS, owner, f"Successful{noun}", text + "successful")
            elif (verb, reason) not in (("create", "AlreadyExists"), ("delete", "NotFound")):
                first_error = first_error or message
                self.event(STATEFULSETS, owner, f"Failed{noun}", f"{text}failed error: {message}", warning=True)
            elif verb == "create":
                first_error = first_error or message
        return first_error

    def _record_pod_update(self, owner: View, view: View) -> None:
        text = f"Update Pod {view.name} in StatefulSet {owner.name} successful"
        self.event(STATEFULSETS, owner, "SuccessfulUpdate", text)

    # -- claims ---------------------------------------------------------------------------------------------------

    def _check_deleting_claims(self, owner: View, numbers: list[int]) -> str:
        """Why these pods cannot be created yet: a claim of theirs must be gone first.

        Such a claim is being deleted, or belongs to a pod that was scaled away and awaits the garbage collector.
        """
        delete_when_scaled = owner.memoize(read_statefulset_info).delete_when_scaled
        for number in numbers:
            for volume_claim in self._list_claims(owner, number):
                controller = volume_claim.owner
                owned_by_pod = controller is not None and (controller.kind, controller.name) == (
                    "Pod",
                    f"{owner.name}-{number}",
                )
                if volume_claim.deleting:
                    text = f"Create Pod {owner.name}-{number} in StatefulSet {owner.name} failed error: "
                    text += f"pvc {volume_claim.name} is being deleted"
                    self.event(STATEFULSETS, owner, "FailedCreate", text, warning=True)
                if volume_claim.deleting or (delete_when_scaled and owned_by_pod):
                    return f"claim {volume_claim.name} is being deleted"
        return ""

    async def _create_claims(self, key: str, owner: View, numbers: list[int]) -> str:
        wanted = owner.memoize(read_statefulset_info)
        references = retention_owner_references(wanted, owner, None, condemned=False)
        cache = self.cache(PERSISTENTVOLUMECLAIMS)
        missing = [
            (f"{owner.name}-{number}", make_claim(owner, template, number, references))
            for number in numbers
            for template in get_claim_templates(owner)
            if cache.get(owner.namespace, format_claim_name(template, owner.name, number)) is None
        ]
        if not missing:
            return ""
        writes = [
            create(PERSISTENTVOLUMECLAIMS, new_claim, owner.namespace, want=ResponseDetail.REVISION)
            for _, new_claim in missing
        ]
        responses = await self.write(key, PERSISTENTVOLUMECLAIMS, writes)
        errors = {
            position: message
            for position, reason, message in list_failed_writes(responses)
            if reason != "AlreadyExists"
        }
        for position, (pod_name, new_claim) in enumerate(missing):
            name, failed = new_claim["metadata"]["name"], errors.get(position)
            place = f"Pod {pod_name} in StatefulSet {owner.name}"
            text = f"Create Claim {name} " + (f"for {place} failed error: {failed}" if failed else f"{place} success")
            reason = "FailedCreate" if failed else "SuccessfulCreate"
            self.event(STATEFULSETS, owner, reason, text, warning=bool(failed))
        return next(iter(errors.values()), "")

    async def _update_claim_owners(
        self, key: str, owner: View, snapshot: StatefulSetSnapshot, new_ordinals: list[int]
    ) -> str:
        """Set the owners of claims as the retention policy requires. Returns the message of an error, or ""."""
        if not get_claim_templates(owner):
            snapshot.pods.unchecked_claims.clear()
            return ""
        writes = [*self._plan_owners_for_pods(owner, snapshot), *self._plan_owners_for_new_pods(owner, new_ordinals)]
        errors = list_failed_writes(await self.write(key, PERSISTENTVOLUMECLAIMS, writes)) if writes else []
        return next((message for _, reason, message in errors if reason != "NotFound"), "")

    def _plan_owners_for_pods(self, owner: View, snapshot: StatefulSetSnapshot) -> Iterable[Request]:
        """An ordinal stays unchecked until the cache shows that its claims need no write."""
        wanted, pods, templates = snapshot.set_info, snapshot.pods, get_claim_templates(owner)
        reached, settings = find_reached_ordinals(snapshot), (wanted.delete_when_deleted, wanted.delete_when_scaled)
        for number in pods.list_claims_to_check((templates, *settings), wanted.ordinals, reached):
            claims = self._list_claims(owner, number)
            patches = list(self._plan_owners_for_pod(owner, snapshot, number, claims, is_reached=number in reached))
            yield from patches
            lacks_claims = len(claims) < len(templates) and get_pod_info(pods.by_ordinal[number]).phase == PENDING
            if not (patches or lacks_claims):
                pods.unchecked_claims.discard(number)

    def _plan_owners_for_pod(
        self, owner: View, snapshot: StatefulSetSnapshot, number: int, claims: list[View], *, is_reached: bool
    ) -> Iterable[Request]:
        """A change that can lead to a claim's deletion waits for the pod's turn. A change that protects it does not."""
        view, condemned = snapshot.pods.by_ordinal[number], number not in snapshot.set_info.ordinals
        references = retention_owner_references(snapshot.set_info, owner, view, condemned=condemned)
        for volume_claim in claims:
            is_owned_by_pod = volume_claim.owner is not None and volume_claim.owner.uid == view.uid
            if references and not is_reached and not is_owned_by_pod:
                snapshot.pods.deferred_claims.add(number)
                continue
            patches = _build_claim_owner_patches(volume_claim, references, owner, view.name, view.uid)
            yield from patches
            if patches and not condemned and get_pod_info(view).ready:
                self._record_pod_update(owner, view)
            if has_conflicting_controller(volume_claim, owner, view):
                text = f"The retention policy is ignored for claim {volume_claim.name}, which has another controller"
                self.event(STATEFULSETS, owner, "ConflictingController", text, warning=True)

    def _plan_owners_for_new_pods(self, owner: View, numbers: list[int]) -> Iterable[Request]:
        """The policy also applies to the claims of a pod that is refused, unless another pod has that pod's name."""
        references = retention_owner_references(owner.memoize(read_statefulset_info), owner, None, condemned=False)
        for number in numbers:
            pod_name = f"{owner.name}-{number}"
            if self.cache(PODS).get(owner.namespace, pod_name) is not None:
                continue
            for volume_claim in self._list_claims(owner, number):
                if not volume_claim.deleting:
                    yield from _build_claim_owner_patches(volume_claim, references, owner, pod_name, "")

    def _list_claims(self, owner: View, number: int) -> list[View]:
        """The existing claims of one ordinal."""
        names = (format_claim_name(template, owner.name, number) for template in get_claim_templates(owner))
        claims = (self.cache(PERSISTENTVOLUMECLAIMS).get(owner.namespace, name) for name in names)
        return [volume_claim for volume_claim in claims if volume_claim is not None]

    # -- status ---------------------------------------------------------------------------------------------------

    async def _write_status(
        self,
        key: str,
        owner: View,
        planned: StatefulSetPlan,
        failure: str,
        snapshot: StatefulSetSnapshot,
        collisions: int,
    ) -> Outcome:
        status = compute_status(owner, snapshot, StatefulSetPlan() if failure else planned, collisions)
        if status != owner.status:
            is_urgent = bool(failure) or is_status_urgent(owner, status)
            if delay := self.status_pacer.compute_delay(owner, status, is_urgent=is_urgent):
                return requeue_after(delay)
            if is_status_final(snapshot, status):
                self._final_statuses.expect(owner, status)
            errors = list_failed_writes(
                await self.write(key, STATEFULSETS, [update_status(STATEFULSETS, owner, status)])
            )
            if errors and errors[0][1] != "NotFound":
                return retry(errors[0][2])
        if failure:
            return retry(failure)
        return requeue_after(planned.requeue_seconds) if planned.requeue_seconds is not None else DONE


def _list_pending_ordinals(snapshot: StatefulSetSnapshot, planned: StatefulSetPlan) -> list[int]:
    """The ordinals of the pods that stay, have not started and may lack a claim."""
    deleted = set(planned.delete)
    return [
        number
        for number in sorted(snapshot.pods.unchecked_claims)
        if number in snapshot.set_info.ordinals
        and (view := snapshot.pods.by_ordinal.get(number)) is not None
        and get_pod_info(view).phase == PENDING
        and not view.deleting
        and view not in deleted
    ]


def _list_pods_without_identity(snapshot: StatefulSetSnapshot) -> list[tuple[int, View]]:
    pods, wanted = snapshot.pods, snapshot.set_info
    return [(number, pods.by_ordinal[number]) for number in pods.groups[UNLABELED] if number in wanted.ordinals]


def _build_identity_patch(view: View, number: int) -> Request:
    """The write that restores the labels by which a Service selects a single pod."""
    change = {"metadata": {"uid": view.uid, "labels": {NAME_LABEL: view.name, INDEX_LABEL: str(number)}}}
    return patch(PODS, view.name, view.namespace, change, want=ResponseDetail.REVISION)


def _build_claim_owner_patches(
    volume_claim: View, references: list[Object], owner: View, pod_name: str, pod_uid: str
) -> list[Request]:
    """The write that gives a claim the owners that it should have, if it has others."""
    current_owners = volume_claim.metadata.get("ownerReferences") or []
    owners = merge_claim_owners(current_owners, references, owner, pod_name, pod_uid)
    if owners == current_owners:
        return []
    metadata = {
        "uid": volume_claim.uid,
        "resourceVersion": str(volume_claim.revision),
        "ownerReferences": owners or None,
    }
    change = {"metadata": metadata}
    return [
        patch(PERSISTENTVOLUMECLAIMS, volume_claim.name, volume_claim.namespace, change, want=ResponseDetail.REVISION)
    ]
