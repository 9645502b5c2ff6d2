"""The engine's handling of ResourceClaims: pods that have a node and wait for their claims, and claims to release."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from random import Random

from orchestrator.api.groups.devices.allocation import allocation_results
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import DEVICECLASSES, DEVICETAINTRULES, RESOURCECLAIMS, Kind
from orchestrator.scheduler.decision import Diagnosis
from orchestrator.scheduler.devices.inventory import DeviceInventory
from orchestrator.scheduler.devices.state import FAILED, NOT_CREATED, UNAVAILABLE, ClaimPlan, DeviceState
from orchestrator.scheduler.hints import ChangeKind, ClusterEvent
from orchestrator.scheduler.outcome import Assignment, ClaimRelease, ClaimWork, CycleOutcome
from orchestrator.scheduler.queue import QueuedPod
from orchestrator.scheduler.snapshot import Snapshot
from orchestrator.scheduler.waiting.waiting_pods import WaitingPods

DEALLOCATED = "deallocation of ResourceClaim completed"


@dataclass(slots=True)
class _PendingClaimBinding:
    work: ClaimWork
    deadline: float
    """The time by which the binding conditions of the pod's devices must hold."""
    error: str = ""


class ClaimBindings:
    """Tracks the pods that have a node and wait for their ResourceClaims, with at most one entry per assumed pod."""

    def __init__(self, snapshot: Snapshot, ids: Random, search_seconds: Mapping[str, float]) -> None:
        self._snapshot = snapshot
        self._ids = ids
        self._bindings: dict[str, _PendingClaimBinding] = {}
        self.waiting = WaitingPods()
        """The pods whose claims are written. The engine reports a pod's uid here when its volumes are bound."""
        self._releases: list[ClaimRelease] = []
        self.devices = snapshot.devices = DeviceState(
            search_seconds, DeviceInventory(snapshot.node_results.invalidate_nodes)
        )

    def update_object(self, kind: Kind, key: str, obj: Object | None) -> ClusterEvent:
        """Records a changed claim, class, taint rule or slice. Returns the event that may wake unschedulable pods."""
        inventory, spec = self.devices.inventory, None if obj is None else obj.get("spec") or {}
        if kind == RESOURCECLAIMS:
            freed = self.devices.set_claim(key, obj)
            self.waiting.report_change(key)
            return ClusterEvent(ChangeKind.DEVICES if freed else ChangeKind.DEVICE_CLAIM, claim=key)
        if kind == DEVICECLASSES:
            inventory.set_class(key, obj)
            return ClusterEvent(ChangeKind.DEVICE_CLASS)
        (inventory.set_rule if kind == DEVICETAINTRULES else inventory.set_slice)(key, spec)
        return ClusterEvent(ChangeKind.DEVICES)

    # decisions

    def should_postpone(self, pod: QueuedPod, outcome: CycleOutcome) -> bool:
        """Whether the pod waits for its backoff without a report: the controller is about to create its claims, or an
        earlier attempt has left a claim for extended resources, which is deleted first."""
        claim_keys = sorted(self.devices.extended_of.get(pod.uid, ()))
        stale = [claim for claim in map(self.devices.claims.__getitem__, claim_keys) if not claim.deleting]
        outcome.releases += [ClaimRelease(claim.key, claim.uid, pod.key, pod.uid, delete=True) for claim in stale]
        return bool(stale) or (not pod.attempts and self.devices.refusal(pod.shape).endswith(NOT_CREATED))

    def find_search_error(self, diagnosis: Diagnosis) -> str:
        """The error of a device search on a node that had passed all other filters; "" if there was none."""
        return next((reason for reason in diagnosis.reasons if reason.startswith(FAILED)), "")

    def deallocate_blocking_claim(self, pod: QueuedPod, diagnosis: Diagnosis, outcome: CycleOutcome) -> str:
        """Deallocates a claim that ties an unschedulable pod to the wrong nodes. Returns what to report."""
        if UNAVAILABLE not in diagnosis.reasons:
            return ""
        claim = self.devices.in_the_way(pod.shape, pod.uid, [info for info in self._snapshot.facts if info])
        if claim is None:
            return ""
        outcome.releases.append(ClaimRelease(claim.key, claim.uid, pod.key, pod.uid, deallocate=True))
        return DEALLOCATED

    def start_binding(self, pod: QueuedPod, assignment: Assignment, deadline: float, outcome: CycleOutcome) -> bool:
        """Allocates the claims of a pod on its node. False: it needs none there."""
        node = self._snapshot.facts[self._snapshot.columns[assignment.node]]
        assert node is not None
        plan = self.devices.plan(pod.shape, pod.uid, node, self._ids)
        if not plan.uses and plan.extended is None:
            return False
        self.devices.assume(plan)
        name = pod.key.partition("/")[2][:38].rstrip(".-")
        suffix = "".join(self._ids.choices("bcdfghjklmnpqrstvwxz2456789", k=5))
        work = ClaimWork(assignment, plan, f"{name}-extended-resources-{suffix}")
        self._bindings[pod.uid] = _PendingClaimBinding(work, deadline)
        outcome.claims.append(work)
        return True

    def on_written(self, work: ClaimWork, error: str) -> bool:
        """Records that the writes of ``work`` have ended, and returns whether assumed devices may be free again.

        The known claims must already include the effects of the writes.
        """
        self.devices.forget(work.plan)
        binding = self._bindings.get(work.assignment.uid)
        if binding is not None and binding.work is work:
            binding.error = error
            object_keys = [work.assignment.uid, work.assignment.node, *work.claim_keys()]
            self.waiting.add_pod(work.assignment.uid, object_keys, binding.deadline)
        claims = map(self.devices.claims.get, work.claim_keys())
        return bool(error) or any(claim is None or claim.allocation is None for claim in claims)

    def is_waiting(self, uid: str) -> bool:
        return uid in self._bindings

    def forget_pod(self, uid: str) -> None:
        """Forgets a pod that is bound or gone. The controller releases the claims of a pod that is gone."""
        if self._bindings.pop(uid, None) is not None:
            self.waiting.discard_pod(uid)

    def release_pod_claims(self, pod: QueuedPod) -> None:
        """Releases the claims of a pod that could not be bound."""
        self.forget_pod(pod.uid)
        for name in pod.shape.device_claims.names if pod.shape.device_claims is not None else ():
            claim = self.devices.claims.get(f"{pod.shape.namespace}/{name}")
            if claim is not None:
                self._releases.append(ClaimRelease(claim.key, claim.uid, pod.key, pod.uid))

    def next_deadline(self) -> float | None:
        return 0.0 if self._releases else self.waiting.find_next_deadline()

    def collect_finished(
        self, outcome: CycleOutcome, now: float, is_blocked: Callable[[str], bool]
    ) -> list[Assignment]:
        """Adds the pods whose claims are ready to ``outcome`` for binding, except those for whose uid ``is_blocked`` is
        true.

        Returns the pods whose claims failed.
        """
        outcome.releases += self._releases
        self._releases = []
        failed: list[Assignment] = []
        for uid in self.waiting.take_due_pods(now):
            binding = self._bindings[uid]
            assignment = binding.work.assignment
            state = self._check_readiness(binding)
            if state is False and binding.deadline <= now:
                state = "device binding timeout"
            if isinstance(state, str):
                failed.append(assignment)
                outcome.failures.append((assignment, f'running PreBind plugin "DynamicResources": {state}'))
            elif state and not is_blocked(uid):
                self.forget_pod(uid)
                outcome.assignments.append(assignment)
        return failed

    def _check_readiness(self, binding: _PendingClaimBinding) -> bool | str:
        """Whether the written claims are ready for the pod, or why they never will be."""
        if binding.error:
            return binding.error
        work, ready = binding.work, True
        if work.assignment.node not in self._snapshot.columns:
            return f"node {work.assignment.node} got deleted in the meantime"
        for key in work.claim_keys():
            claim = self.devices.claims.get(key)
            if claim is None or work.assignment.uid not in claim.consumers:
                return f"claim {key} got deallocated elsewhere in the meantime"
            state = claim.check_binding_conditions()
            if isinstance(state, str):
                return state
            ready = ready and state
        return ready


def has_binding_conditions(plan: ClaimPlan) -> bool:
    return any(
        result.get("bindingConditions")
        for allocation in plan.new_allocations()
        for result in allocation_results(allocation)
    )
