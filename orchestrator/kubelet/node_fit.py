"""Checks that new pods fit the node: a pod can name its node, or be bound by hand, past the scheduler.

Kubernetes evicts other pods for a critical one that does not fit. Here a critical pod starts beside them,
and is rejected only if it would not fit after their eviction either.
"""

from collections.abc import Container, Mapping, Sequence

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.node_terms import get_required_node_terms, matches_terms
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES
from orchestrator.kubelet.pods.boundary import FIT_CHECK, PodBoundary
from orchestrator.kubelet.pods.observed import TerminationVerdict
from orchestrator.kubelet.pods.pod import Pod, PodSpec
from orchestrator.kubelet.pods.resize import ResourcesByContainer, pod_requests, spec_resources, to_base_units
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.settings import CRITICAL_PRIORITY
from orchestrator.kubelet.status.phase import is_terminal

NODE_CACHE_SECONDS = 10.0
"""The maximum age of the cached Node that is used to admit pods. A pod is rejected only after a fresh read."""

log = Log(name="orchestrator.kubelet")


def is_new(pod: Pod) -> bool:
    """Whether no kubelet has accepted the pod yet."""
    return not (pod.status.get("startTime") or pod.deleting or is_terminal(pod))


def needs_fit_check(pod: Pod, *, bound_here: bool) -> bool:
    """Whether the kubelet must check that a new pod fits. ``bound_here``: also check pods that a scheduler bound."""
    return is_new(pod) and (bound_here or not pod.status.get("conditions"))


class NodeFitChecker:
    """Rejects new pods that do not fit the node. There is one per kubelet."""

    __slots__ = ("_boundary", "_client", "_clock", "_name", "_node", "_read_at")

    def __init__(self, client: Client, name: str, clock: Clock, boundary: PodBoundary) -> None:
        self._boundary = boundary
        self._client = client
        self._clock = clock
        self._name = name
        self._node: Object | None = None
        self._read_at = 0.0

    async def find_rejections(
        self, new: list[PodState], pod_states: Mapping[str, PodState]
    ) -> list[tuple[PodState, TerminationVerdict]]:
        """The rejections of the ``new`` pods that do not fit on the node. They are admitted in list order."""
        new_uids = {pod_state.uid for pod_state in new}
        admitted = [other for other in pod_states.values() if other.uid not in new_uids and holds_resources(other)]
        rejections = []
        for pod_state in new:
            with self._boundary.guard(pod_state, FIT_CHECK):
                verdict = await self._check_beside_measurable_pods(pod_state, admitted)
                if verdict is None:
                    admitted.append(pod_state)
                else:
                    rejections.append((pod_state, verdict))
        return rejections

    async def _check_beside_measurable_pods(
        self, pod_state: PodState, admitted: list[PodState]
    ) -> TerminationVerdict | None:
        try:
            return await self._check_pod(pod_state, admitted)
        except Exception:
            measurable = self._boundary.select_measurable(admitted)
            if len(measurable) == len(admitted):
                raise
        return await self._check_pod(pod_state, measurable)

    async def _check_pod(self, pod_state: PodState, admitted: list[PodState]) -> TerminationVerdict | None:
        priority = pod_state.pod().spec.priority or 0
        if priority >= CRITICAL_PRIORITY:
            admitted = [other for other in admitted if (other.pod().spec.priority or 0) >= priority]
        claimed = pod_state.pod().list_claimed_resources()
        node, is_fresh = await self._read_node()
        verdict = None if node is None else check_fit(pod_state.pod().spec, node, admitted, claimed)
        if verdict is not None and not is_fresh:
            self._node = None
            node, _ = await self._read_node()
            verdict = None if node is None else check_fit(pod_state.pod().spec, node, admitted, claimed)
        if verdict is not None and priority >= CRITICAL_PRIORITY and verdict.reason.startswith("OutOf"):
            message = f"{verdict.message}; preemption: no set of running pods found to reclaim resources"
            return TerminationVerdict("UnexpectedAdmissionError", message)
        return verdict

    async def _read_node(self) -> tuple[Object | None, bool]:
        """The Node, and whether it was just read. None if the API server does not answer."""
        now = self._clock.monotonic()
        if self._node is not None and now - self._read_at < NODE_CACHE_SECONDS:
            return self._node, False
        try:
            self._node, self._read_at = await self._client.get(NODES, self._name), now
        except (StatusError, TransportError) as failure:
            log.warning("new pods are not checked", node=self._name, reason=str(failure))
            self._node = None
        return self._node, True


def holds_resources(pod_state: PodState) -> bool:
    return not (
        pod_state.finished
        or pod_state.observed.object_deleted
        or pod_state.observed.verdict
        or is_terminal(pod_state.pod())
    )


def get_granted_resources(pod_state: PodState) -> ResourcesByContainer:
    resize = pod_state.observed.resize
    return spec_resources(pod_state.pod().spec) if resize is None else resize.allocated


def _compute_request(pod_state: PodState, item: str) -> int:
    """What a pod was granted of one resource. Every new pod asks for it, so it is kept until the spec changes."""
    if pod_state.observed.resize is not None:
        return pod_requests(pod_state.pod().spec, pod_state.observed.resize.allocated, (item,))[item]
    if pod_state.requests is None or pod_state.requests[0] != pod_state.rest:
        pod_state.requests = pod_state.rest, {}
    amounts = pod_state.requests[1]
    if item not in amounts:
        amounts |= pod_requests(pod_state.pod().spec, get_granted_resources(pod_state), (item,))
    return amounts[item]


def check_fit(
    spec: PodSpec, node: Object, others: Sequence[PodState], claimed: Container[str] = ()
) -> TerminationVerdict | None:
    """Why a pod does not fit a node beside others; None if it does.

    Extended resources are not checked if they are unknown, or ``claimed`` through a ResourceClaim.
    """
    allocatable = (node.get("status") or {}).get("allocatable") or {}
    count = len(others)
    if "pods" in allocatable and count + 1 > to_base_units("pods", allocatable["pods"]):
        return _out_of_resource_verdict("pods", 1, count, to_base_units("pods", allocatable["pods"]))
    wanted = {item: amount for item, amount in pod_requests(spec, spec_resources(spec), allocatable).items() if amount}
    for item, amount in wanted.items():
        taken = sum(_compute_request(other, item) for other in others)
        capacity = to_base_units(item, allocatable[item])
        if taken + amount > capacity and item not in claimed:
            return _out_of_resource_verdict(item, amount, taken, capacity)
    labels = node["metadata"].get("labels") or {}
    selected = (spec.node_selector or {}).items() <= labels.items()
    terms = get_required_node_terms({"affinity": spec.affinity})
    if not (selected and matches_terms(terms, node["metadata"]["name"], labels)):
        message = "Predicate NodeAffinity failed: node(s) didn't match Pod's node affinity/selector"
        return build_rejection("NodeAffinity", message)
    return None


def _out_of_resource_verdict(resource: str, amount: int, taken: int, capacity: int) -> TerminationVerdict:
    numbers = f"requested: {amount}, used: {taken}, capacity: {capacity}"
    return build_rejection(f"OutOf{resource}", f"Node didn't have enough resource: {resource}, {numbers}")


def build_rejection(reason: str, message: str) -> TerminationVerdict:
    return TerminationVerdict(reason, f"Pod was rejected: {message}")
