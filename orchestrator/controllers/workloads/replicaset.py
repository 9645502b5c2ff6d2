"""ReplicaSet: keeps ``spec.replicas`` active pods that match the selector.

Missing pods are created in batches; surplus ones are deleted in the order of ``victims``. Matching orphans are adopted,
owned pods that no longer match are released.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from typing import Any, ClassVar

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.client.kinds import PODS, REPLICASETS
from orchestrator.client.protocol import Request, Response, Want
from orchestrator.client.requests import create, delete, update_status
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys, workload_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.machinery.ownership import (
    Claim,
    adopt_request,
    claim,
    controller_reference,
    release_request,
    still_exists,
)
from orchestrator.controllers.machinery.pods import ORPHANS, Pod, available, orphans, pod
from orchestrator.controllers.workloads.template import replica_bytes
from orchestrator.controllers.workloads.victims import victims

BURST_REPLICAS = 500
"""The most pods created or deleted in one batch; the next batch waits until the cache contains this one."""
PROBE_REPLICAS = 1
"""The most pods created after a failed reconcile, to find out whether creates succeed again."""
NAMED_REPLICAS = 25
"""The most pods of one batch that get an Event each. The recorder would drop further Events about one object."""
STATUS_SECONDS = 0.05
"""Minimum time between status updates that only change counts; the update that completes them is not delayed."""
NAMESPACE_TERMINATING = "being terminated"


Related = Callable[[], Iterable[View]]


class ReplicaFacts(msgspec.Struct, frozen=True):
    selector: Selector
    replicas: int
    min_ready_seconds: int


class Plan(msgspec.Struct, frozen=True):
    """The writes that a ReplicaSet needs, and its status."""

    create: int
    delete: list[View]
    claim: Claim
    status: Object
    again_seconds: float | None
    """Seconds until the next ready pod becomes available."""


def facts(view: View) -> ReplicaFacts:
    """Read the spec of a ReplicaSet, or of a ReplicationController, whose selector is a plain map."""
    spec = view.spec
    selector = spec.get("selector") or {}
    if not ("matchLabels" in selector or "matchExpressions" in selector):
        selector = {"matchLabels": selector}
    return ReplicaFacts(from_label_selector(selector), spec.get("replicas", 1), spec.get("minReadySeconds", 0))


def _selector(view: View) -> Selector:
    return view.facts(facts).selector


def plan(owner: View, owned: Iterable[View], orphaned: Iterable[View], related: Related, now: float) -> Plan:
    """Pure. ``owned``: the owner's pods; ``related``: pods of all ReplicaSets with the same controller."""
    wanted = owner.facts(facts)
    claimed = claim(owner, wanted.selector, owned, orphaned)
    alive: list[View] = []
    held: list[Pod] = []
    terminating: list[View] = []
    for view in claimed.mine:
        one = pod(view)
        if one.finished:
            continue
        if view.deleting:
            terminating.append(view)
        else:
            alive.append(view)
            held.append(one)
    adopting = [view for view in claimed.adopt if not pod(view).finished]
    difference = len(alive) + len(adopting) - wanted.replicas
    gone: list[View] = []
    if difference > 0 and not owner.deleting:
        gone = victims(alive, related(), min(difference, BURST_REPLICAS), now)
    missing = min(-difference, BURST_REPLICAS) if difference < 0 and not owner.deleting else 0
    status, again = _status(owner, wanted, alive, held, len(terminating), now)
    kept = msgspec.structs.replace(claimed, adopt=adopting)
    return Plan(missing, gone, kept, status, again)


def _status(
    owner: View, wanted: ReplicaFacts, alive: Sequence[View], held: Sequence[Pod], terminating: int, now: float
) -> tuple[Object, float | None]:
    labels = ((owner.spec.get("template") or {}).get("metadata") or {}).get("labels") or {}
    ready = available_count = labeled = 0
    again: float | None = None
    last: dict[str, str] | None = None
    matches = False
    for view, one in zip(alive, held, strict=True):
        if view.meta.labels is not last or last is None:  # pods of one template share their labels
            last = view.meta.labels
            matches = labels.items() <= view.labels.items()
        if matches:
            labeled += 1
        if not one.ready:
            continue
        ready += 1
        if not wanted.min_ready_seconds or available(one, wanted.min_ready_seconds, now):
            available_count += 1
        else:
            left = one.ready_since + wanted.min_ready_seconds - now
            again = left if again is None else min(again, left)
    counts = {"fullyLabeledReplicas": labeled, "readyReplicas": ready, "availableReplicas": available_count}
    status: Object = {"replicas": len(alive), **{name: count for name, count in counts.items() if count}}
    if owner.rest.get("kind") == REPLICASETS.kind:
        status["terminatingReplicas"] = terminating
    status["observedGeneration"] = owner.generation
    held_conditions = owner.status.get("conditions")
    if held_conditions:
        status["conditions"] = held_conditions
    return status, again


def with_failure(status: Object, failure: tuple[str, str] | None, now: float) -> Object:
    """The status with the condition ReplicaFailure (reason, message), or without it."""
    held = status.get("conditions") or []
    if failure is None:
        rest = conditions.drop(held, "ReplicaFailure")
    elif (found := conditions.find(held, "ReplicaFailure")) is not None and found.get("reason") == failure[0]:
        rest = list(held)  # the message contains a random pod name: updating it would cause endless writes
    else:
        rest = conditions.put(held, conditions.make("ReplicaFailure", True, failure[0], failure[1], now))
    changed = {name: value for name, value in status.items() if name != "conditions"}
    return {**changed, "conditions": rest} if rest else changed


class ReplicaSets(Controller, kind=REPLICASETS):
    """Creates and deletes the pods of ReplicaSets."""

    workers: ClassVar[int] = 16

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._written_at: dict[str, float] = {}
        """By key: when the status was last written."""

    def watches(self) -> list[Watched]:
        return [
            Watched(self.kind, own_keys),
            Watched(PODS, workload_keys(self.kind, lambda: self.cache(self.kind), _selector), {ORPHANS: orphans}),
        ]

    async def reconcile(self, key: str) -> Outcome:
        owner = self.cache(self.kind).get_key(key)
        if owner is None:
            self._written_at.pop(key, None)
            return DONE
        now = self.now()
        pods = self.cache(PODS)
        planned = plan(
            owner,
            pods.by_owner(owner.uid),
            pods.by_index(ORPHANS, owner.namespace),
            lambda: self._related_pods(owner),
            now,
        )
        if planned.claim.adopt and not await still_exists(self.client, self.kind, owner):
            return retry(f"{key} is being deleted: nothing is adopted")
        failure = await self._manage(key, owner, planned)
        return await self._write_status(key, owner, planned, failure, now)

    def _related_pods(self, owner: View) -> list[View]:
        """The pods of all ReplicaSets with the same controller."""
        parent = owner.owner
        sisters = self.cache(self.kind).by_owner(parent.uid) if parent is not None else [owner]
        return [view for sister in sisters for view in self.cache(PODS).by_owner(sister.uid)]

    async def _manage(self, key: str, owner: View, planned: Plan) -> tuple[str, str] | None:
        """Execute the plan. Returns reason and message of the first refused create or delete."""
        reference = controller_reference(owner)
        count = planned.create if not self.queue.failures(key) else min(planned.create, PROBE_REPLICAS)
        creates: list[Request] = []
        if count:
            body = replica_bytes(owner.spec.get("template") or {}, owner.namespace, reference, _generate(owner))
            named = min(count, NAMED_REPLICAS)
            creates = [create(PODS, body, owner.namespace)] * named
            creates += [create(PODS, body, owner.namespace, want=Want.REVISION)] * (count - named)
        deletes = [delete(PODS, view.name, view.namespace, uid=view.uid) for view in planned.delete]
        claims = [adopt_request(PODS, view, reference) for view in planned.claim.adopt]
        claims += [release_request(PODS, view, owner.uid) for view in planned.claim.release]
        if not (creates or deletes or claims):
            return None
        responses = await self.write(key, PODS, [*creates, *deletes, *claims])
        return self._record_events(owner, planned, responses, len(creates))

    def _record_events(
        self, owner: View, planned: Plan, responses: list[Response], created: int
    ) -> tuple[str, str] | None:
        """Record Events about the writes. Returns reason and message of the first refusal."""
        first: tuple[str, str] | None = None
        refused = refusals(responses)
        bad = {position for position, _, _ in refused}
        for position, reason, message in refused:
            if position < created:
                if NAMESPACE_TERMINATING in message:
                    continue
                first = first or ("FailedCreate", message)
                self.event(self.kind, owner, "FailedCreate", f"Error creating: {message}", warning=True)
            elif position < created + len(planned.delete) and reason != "NotFound":
                name = planned.delete[position - created].name
                first = first or ("FailedDelete", message)
                self.event(self.kind, owner, "FailedDelete", f"Error deleting: {name}: {message}", warning=True)
        for position in range(created):
            held = responses[position].object
            if position not in bad and held is not None:
                name = held.decode_metadata()["name"]
                self.event(self.kind, owner, "SuccessfulCreate", f"Created pod: {name}")
        for position, view in enumerate(planned.delete[:NAMED_REPLICAS], created):
            if position not in bad:
                self.event(self.kind, owner, "SuccessfulDelete", f"Deleted pod: {view.name}")
        return first

    async def _write_status(
        self, key: str, owner: View, planned: Plan, failure: tuple[str, str] | None, now: float
    ) -> Outcome:
        status = planned.status
        if failure is not None or not planned.create:
            status = with_failure(status, failure, now)
        if status != owner.status and self.cache(self.kind).get_key(key) is owner:
            left = self._written_at.get(key, 0.0) + STATUS_SECONDS - now
            if left > 0 and failure is None and not _complete(status, owner):
                return requeue_after(left)
            self._written_at[key] = now
            responses = await self.write(key, self.kind, [update_status(self.kind, owner, status)])
            # On a conflict the owner has changed, which triggers another reconcile: no back-off is needed.
            if refusals(responses) and responses[0].code not in (404, 409):
                return retry(refusals(responses)[0][2])
        if failure is not None:
            return retry(failure[1])
        return requeue_after(planned.again_seconds) if planned.again_seconds is not None else DONE


def _generate(owner: View) -> str:
    return f"{owner.name}-"


def _complete(status: Object, owner: View) -> bool:
    """Whether all replicas exist and are available, so that no further status change is expected."""
    wanted = owner.spec.get("replicas", 1)
    return bool(status["replicas"] == wanted == status.get("availableReplicas", 0))
