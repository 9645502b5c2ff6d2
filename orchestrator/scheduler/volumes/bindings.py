"""Pods that have a node and wait for their volumes to be bound."""

from dataclasses import dataclass
from functools import cached_property
from typing import TYPE_CHECKING

from orchestrator.apimachinery.node_terms import matches_node
from orchestrator.scheduler.outcome import Assignment, VolumeWork
from orchestrator.scheduler.snapshot import Snapshot, find_node
from orchestrator.scheduler.volumes.info import ClaimInfo
from orchestrator.scheduler.volumes.state import VolumePlan

if TYPE_CHECKING:
    from orchestrator.scheduler.waiting.waiting_pods import WaitingPods


@dataclass(frozen=True, slots=True)
class _PendingVolumeBinding:
    work: VolumeWork
    deadline: float
    claim_keys: list[str]
    """All claims of the pod, including those that were bound already."""


class VolumeBindings:
    """Tracks the pods that wait for their volumes, by pod uid, with at most one entry per assumed pod."""

    def __init__(self, snapshot: Snapshot) -> None:
        self._snapshot = snapshot
        self._volumes = snapshot.volumes
        self._bindings: dict[str, _PendingVolumeBinding] = {}

    @cached_property
    def _waiting(self) -> WaitingPods:
        from orchestrator.scheduler.waiting.waiting_pods import WaitingPods

        return WaitingPods()

    def report_change(self, key: str) -> None:
        """``key`` names a changed node, volume or claim, or a claim whose volume has changed."""
        if self._bindings:
            self._waiting.report_change(key)

    def start_binding(self, work: VolumeWork, claim_keys: list[str], deadline: float) -> None:
        self._volumes.assume(work.plan, work.assignment.node)
        self._bindings[work.assignment.uid] = _PendingVolumeBinding(work, deadline, claim_keys)
        volumes = [volume.name for volume, _ in work.plan.static_bindings]
        object_keys = [work.assignment.node, *volumes, *claim_keys]
        self._waiting.add_pod(work.assignment.uid, object_keys, deadline)

    def is_waiting(self, uid: str) -> bool:
        return uid in self._bindings

    def revert_binding(self, uid: str) -> bool:
        """Reverts the volume decisions for the pod, except for what was written. False: there were none."""
        binding = self._bindings.pop(uid, None)
        if binding is not None:
            self._volumes.forget(binding.work.plan)
            self._waiting.discard_pod(uid)
            for key in _list_claim_keys(binding.work.plan):
                self._waiting.report_change(key)
        return binding is not None

    def next_deadline(self) -> float | None:
        return self._waiting.find_next_deadline() if self._bindings else None

    def collect_finished(self, now: float) -> tuple[list[Assignment], list[Assignment]]:
        """Returns the pods whose volumes are bound, which are no longer tracked, and the pods whose volumes failed or
        timed out."""
        bound: list[Assignment] = []
        failed: list[Assignment] = []
        for uid in self._waiting.take_due_pods(now) if self._bindings else ():
            binding = self._bindings[uid]
            claims = map(self._volumes.claim, binding.claim_keys)
            has_lost_claim = any(claim is None or claim.deleting or claim.lost for claim in claims)
            if has_lost_claim or self._is_node_unusable(binding.work):
                failed.append(binding.work.assignment)
            elif self._is_bound(binding.work.plan):
                self.revert_binding(uid)  # A claim may have got another volume than the assumed volume.
                bound.append(binding.work.assignment)
            elif binding.deadline <= now or self._has_failed(binding.work):
                failed.append(binding.work.assignment)
        return bound, failed

    def _is_bound(self, plan: VolumePlan) -> bool:
        claims = (self._volumes.claim(key) for key in _list_claim_keys(plan))
        return all(claim is not None and claim.bound and claim.volume in self._volumes.volumes for claim in claims)

    def _is_node_unusable(self, work: VolumeWork) -> bool:
        """Whether the selected node is gone, or a claim got a volume whose files exist elsewhere."""
        node = find_node(self._snapshot, work.assignment.node)
        claims = filter(None, map(self._volumes.claim, _list_claim_keys(work.plan)))
        volumes = filter(None, (self._volumes.volumes.get(claim.volume) for claim in claims if claim.bound))
        return node is None or not all(matches_node({}, volume.terms, node.name, node.labels) for volume in volumes)

    def _has_failed(self, work: VolumeWork) -> bool:
        """Whether a claim or volume is gone or taken, or a provisioner gave up, which it reports by removing the
        selected node from the claim."""
        volumes = self._volumes
        for planned_claim in _list_claims(work.plan):
            claim = volumes.claim(planned_claim.key)
            if claim is None or claim.uid != planned_claim.uid:
                return True
        for planned, planned_claim in work.plan.static_bindings:
            volume = volumes.volumes.get(planned.name)
            if volume is None or (volume.revision != planned.revision and volume.claim != planned_claim.key):
                return True
        provisioned = [volumes.claim(claim.key) for claim in work.plan.to_provision]
        node = work.assignment.node
        return any(claim is not None and not claim.bound and claim.selected_node != node for claim in provisioned)


def _list_claims(plan: VolumePlan) -> list[ClaimInfo]:
    return [claim for _, claim in plan.static_bindings] + list(plan.to_provision)


def _list_claim_keys(plan: VolumePlan) -> list[str]:
    return [claim.key for claim in _list_claims(plan)]
