"""ReplicaSet: keeps ``spec.replicas`` active pods that match the selector.

Missing pods are created in batches; surplus ones are deleted in the order of ``VictimQueue``. Matching
orphans are adopted, owned pods that no longer match are released.
"""

from collections.abc import Callable
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.kinds import PODS, REPLICASETS
from orchestrator.client.protocol import Request, Response, ResponseDetail
from orchestrator.client.requests import create, delete, update_status
from orchestrator.client.view import View, decode_metadata
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.dependents import Dependents, DependentsTracker, TrackingKeys
from orchestrator.controllers.framework.keys import WatchedKind, workload_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.ownership import (
    ORPHANS,
    OwnershipClaim,
    build_adopt_request,
    build_controller_reference,
    build_release_request,
    index_orphans,
    owner_still_exists,
    plan_ownership,
)
from orchestrator.controllers.framework.pods import (
    fingerprint_replica,
    get_pod_info,
    is_pod_active,
    is_pod_available,
)
from orchestrator.controllers.framework.slow_start import create_pods
from orchestrator.controllers.workloads.rollout import has_lost_availability
from orchestrator.controllers.workloads.template import encode_replica
from orchestrator.controllers.workloads.victims import VictimQueue

BURST_REPLICAS = 500
"""The most pods created or deleted in one batch; the next batch waits until the cache contains this one."""
PROBE_REPLICAS = 1
"""The most pods created after a failed reconcile, to find out whether creates succeed again."""
NAMED_REPLICAS = 25
"""The most pods of one batch that get an Event each. The recorder would drop further Events about one object."""
NAMESPACE_TERMINATING = "being terminated"
OPTIONAL_COUNTS = ("fullyLabeledReplicas", "readyReplicas", "availableReplicas")
"""The fields of the status that are omitted when they are zero."""


class ReplicaSetInfo(msgspec.Struct, frozen=True):
    selector: Selector
    replicas: int
    min_ready_seconds: int
    template_labels: dict[str, str]


class ReplicaSetPlan(msgspec.Struct, frozen=True):
    """The writes that a ReplicaSet needs, and its status."""

    create: int
    delete: list[View]
    claim: OwnershipClaim
    status: Object
    requeue_seconds: float | None
    """Seconds until the next ready pod becomes available."""


def read_replicaset_info(view: View) -> ReplicaSetInfo:
    """Read the spec of a ReplicaSet, or of a ReplicationController, whose selector is a plain map."""
    spec = view.spec
    selector = spec.get("selector") or {}
    if not ("matchLabels" in selector or "matchExpressions" in selector):
        selector = {"matchLabels": selector}
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels") or {}
    return ReplicaSetInfo(
        from_label_selector(selector), spec.get("replicas", 1), spec.get("minReadySeconds", 0), labels
    )


def _read_selector(view: View) -> Selector:
    return view.memoize(read_replicaset_info).selector


class ReplicaSetMembers(Dependents):
    """Counts the pods of a ReplicaSet for each field of its status."""

    def __init__(self, selector: Selector, min_ready_seconds: int, template_labels: dict[str, str]) -> None:
        super().__init__(selector, min_ready_seconds)
        self._template_labels = template_labels.items()
        self._fields_by_pod: dict[str, tuple[str, ...]] = {}
        self.counts = dict.fromkeys(("replicas", "terminatingReplicas", *OPTIONAL_COUNTS), 0)

    def _index_object(self, key: str, old: View | None, new: View | None) -> None:
        for field in self._fields_by_pod.pop(key, ()):
            self.counts[field] -= 1
        if new is None or (pod_info := get_pod_info(new)).finished:
            return
        fields: tuple[str, ...] = ("terminatingReplicas",) if new.deleting else ("replicas",)
        if not new.deleting and self._template_labels <= new.labels.items():
            fields += ("fullyLabeledReplicas",)
        if not new.deleting and pod_info.ready:
            is_available = is_pod_available(pod_info, self.min_ready_seconds, self.now)
            fields += ("readyReplicas", "availableReplicas") if is_available else ("readyReplicas",)
        self._fields_by_pod[key] = fields
        for field in fields:
            self.counts[field] += 1


def plan_replicaset(
    owner: View, pods: ReplicaSetMembers, claimed: OwnershipClaim, get_victims: Callable[[], VictimQueue]
) -> ReplicaSetPlan:
    """Return the writes that a ReplicaSet needs, and its status."""
    adopting, alive_count = list(filter(is_pod_active, claimed.adopt)), pods.counts["replicas"]
    difference = alive_count + len(adopting) - owner.memoize(read_replicaset_info).replicas
    to_delete: list[View] = []
    if difference > 0 and not (owner.deleting or adopting):  # Adopted pods are candidates in the next reconcile.
        if (count := min(difference, BURST_REPLICAS)) < alive_count:
            to_delete = get_victims().choose_pods(count)
        else:
            to_delete = list(filter(is_pod_active, pods.members.values()))
    missing = min(-difference, BURST_REPLICAS) if difference < 0 and not owner.deleting else 0
    final_claim = OwnershipClaim(adopting, list(filter(is_pod_active, claimed.release)))
    status = _compute_status(owner, pods.counts)
    return ReplicaSetPlan(missing, to_delete, final_claim, status, pods.compute_availability_delay(is_pod_active))


def _compute_status(owner: View, counts: dict[str, int]) -> Object:
    status: Object = {"replicas": counts["replicas"]} | {name: counts[name] for name in OPTIONAL_COUNTS if counts[name]}
    if owner.rest.get("kind") == REPLICASETS.kind:
        status["terminatingReplicas"] = counts["terminatingReplicas"]
    status["observedGeneration"] = owner.generation
    existing_conditions = owner.status.get("conditions")
    if existing_conditions:
        status["conditions"] = existing_conditions
    return status


def set_failure_condition(status: Object, failure: tuple[str, str] | None, now: float) -> Object:
    """The status with the condition ReplicaFailure (reason, message), or without it."""
    existing = status.get("conditions") or []
    if failure is None:
        new_conditions = conditions.drop(existing, "ReplicaFailure")
    elif (current := conditions.find(existing, "ReplicaFailure")) is not None and current.get("reason") == failure[0]:
        new_conditions = list(
            existing
        )  # the message contains a random pod name: updating it would cause endless writes
    else:
        new_conditions = conditions.put(existing, conditions.make("ReplicaFailure", True, failure[0], failure[1], now))
    changed = {name: value for name, value in status.items() if name != "conditions"}
    return {**changed, "conditions": new_conditions} if new_conditions else changed


class ReplicaSetController(Controller, kind=REPLICASETS):
    """Creates and deletes the pods of ReplicaSets."""

    workers: ClassVar[int] = 64

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._members: DependentsTracker[ReplicaSetMembers] = DependentsTracker(PODS, self.caches)
        self._victims: DependentsTracker[VictimQueue] = DependentsTracker(PODS, self.caches)

    def watches(self) -> list[WatchedKind]:
        keys = workload_keys(self.kind, lambda: self.cache(self.kind), _read_selector, fingerprint_replica)
        return [
            WatchedKind(self.kind, self._final_statuses.list_own_keys),
            WatchedKind(PODS, TrackingKeys(keys, self._members, self._victims), {ORPHANS: index_orphans}),
        ]

    async def reconcile(self, key: str) -> Outcome:
        owner = self.cache(self.kind).get_key(key)
        if owner is None:
            self.status_pacer.forget(key)
            self.queue.cancel_delay(key)
            self._forget_pods(key)
            return DONE
        now, wanted = self.now(), owner.memoize(read_replicaset_info)
        settings = wanted.selector, wanted.min_ready_seconds, wanted.template_labels
        pods = self._members.refresh(key, (owner.uid,), now, ReplicaSetMembers, *settings)
        if not (wanted.replicas or pods.members):  # A Deployment keeps many empty ReplicaSets.
            self._forget_pods(key)
        claimed = plan_ownership(self.cache(PODS), owner, wanted.selector, pods.mismatched.values())
        planned = plan_replicaset(owner, pods, claimed, lambda: self._refresh_victims(owner, now))
        if planned.claim.adopt and not await owner_still_exists(self.client, self.kind, owner):
            return retry(f"{key} is being deleted: nothing is adopted")
        failure = await self._manage_replicas(key, owner, planned)
        return await self._write_status(key, owner, planned, failure, now)

    def _forget_pods(self, key: str) -> None:
        self._members.forget(key)
        self._victims.forget(key)

    def _refresh_victims(self, owner: View, now: float) -> VictimQueue:
        """The pods of all ReplicaSets with the same controller rank the nodes. Without a controller, no pods do."""
        parent = owner.owner
        siblings = self.cache(self.kind).by_owner(parent.uid) if parent is not None else [owner]
        settings = owner.uid, _read_selector(owner), parent is not None
        return self._victims.refresh(owner.key, tuple(view.uid for view in siblings), now, VictimQueue, *settings)

    async def _manage_replicas(self, key: str, owner: View, planned: ReplicaSetPlan) -> tuple[str, str] | None:
        """Execute the plan. Returns reason and message of the first refused create or delete."""
        reference = build_controller_reference(owner)
        count = planned.create if not self.queue.failures(key) else min(planned.create, PROBE_REPLICAS)
        creates: list[Request] = []
        if count:
            body = encode_replica(owner.spec.get("template") or {}, owner.namespace, reference, _pod_name_prefix(owner))
            named = min(count, NAMED_REPLICAS)
            creates = [create(PODS, body, owner.namespace)] * named
            creates += [create(PODS, body, owner.namespace, want=ResponseDetail.REVISION)] * (count - named)
        deletes = [delete(PODS, view.name, view.namespace, uid=view.uid) for view in planned.delete]
        claims = [build_adopt_request(PODS, view, reference) for view in planned.claim.adopt]
        claims += [build_release_request(PODS, view, owner.uid) for view in planned.claim.release]
        if not (creates or deletes or claims):
            return None
        created = await create_pods(self, key, creates)
        changed = await self.write(key, PODS, [*deletes, *claims]) if deletes or claims else []
        return self._record_events(owner, planned, [*created, *changed], len(created))

    def _record_events(
        self, owner: View, planned: ReplicaSetPlan, responses: list[Response], created: int
    ) -> tuple[str, str] | None:
        """Record Events about the writes. Returns reason and message of the first error."""
        first_error: tuple[str, str] | None = None
        errors = list_failed_writes(responses)
        failed_positions = {position for position, _, _ in errors}
        for position, reason, message in errors:
            if position < created:
                if NAMESPACE_TERMINATING in message:
                    continue
                first_error = first_error or ("FailedCreate", message)
                self.event(self.kind, owner, "FailedCreate", f"Error creating: {message}", warning=True)
            elif position < created + len(planned.delete) and reason != "NotFound":
                name = planned.delete[position - created].name
                first_error = first_error or ("FailedDelete", message)
                self.event(self.kind, owner, "FailedDelete", f"Error deleting: {name}: {message}", warning=True)
        for position in range(created):
            created_pod = responses[position].object
            if position not in failed_positions and created_pod is not None:
                name = decode_metadata(created_pod.metadata).name
                self.event(self.kind, owner, "SuccessfulCreate", f"Created pod: {name}")
        for position, view in enumerate(planned.delete[:NAMED_REPLICAS], created):
            if position not in failed_positions:
                self.event(self.kind, owner, "SuccessfulDelete", f"Deleted pod: {view.name}")
        return first_error

    async def _write_status(
        self, key: str, owner: View, planned: ReplicaSetPlan, failure: tuple[str, str] | None, now: float
    ) -> Outcome:
        status = planned.status
        if failure is not None or not planned.create:
            status = set_failure_condition(status, failure, now)
        if status != owner.status and self.cache(self.kind).get_key(key) is owner:
            is_complete = _is_complete(status, owner)
            is_urgent = failure is not None or is_complete or has_lost_availability(owner, status)
            if delay := self.status_pacer.compute_delay(owner, status, is_urgent=is_urgent):
                return requeue_after(delay)
            if is_complete:
                self._final_statuses.expect(owner, status)
            responses = await self.write(key, self.kind, [update_status(self.kind, owner, status)])
            # On a conflict the owner has changed, which triggers another reconcile: no back-off is needed.
            if list_failed_writes(responses) and responses[0].code not in (404, 409):
                return retry(list_failed_writes(responses)[0][2])
        if failure is not None:
            return retry(failure[1])
        return requeue_after(planned.requeue_seconds) if planned.requeue_seconds is not None else DONE


def _pod_name_prefix(owner: View) -> str:
    return f"{owner.name}-"


def _is_complete(status: Object, owner: View) -> bool:
    """Whether all replicas exist and are available, so that no further status change is expected."""
    wanted = owner.spec.get("replicas", 1)
    return bool(status["replicas"] == wanted == status.get("availableReplicas", 0))
