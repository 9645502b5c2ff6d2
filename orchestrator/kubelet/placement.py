"""Checks that new pods fit the node: a pod can name its node, or be bound by hand, past the scheduler.

Kubernetes evicts other pods for a critical one that does not fit. Here a critical pod starts beside them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from actors import Clock
from actors.log import Log
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.node_terms import matches_terms, required_terms
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import NODES
from orchestrator.kubelet.observed import Verdict
from orchestrator.kubelet.phase import is_terminal
from orchestrator.kubelet.pod import Pod, Spec
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.resize import Sizes, requested, sizes, units
from orchestrator.kubelet.settings import CRITICAL_PRIORITY

FRESH_SECONDS = 10.0
"""The maximum age of the cached Node that is used to admit pods. A pod is rejected only after a fresh read."""

log = Log(name="orchestrator.kubelet")


def is_new(pod: Pod) -> bool:
    """Whether no kubelet has accepted the pod yet."""
    return not (pod.status.get("startTime") or pod.deleting or is_terminal(pod))


def is_unchecked(pod: Pod, *, bound_here: bool) -> bool:
    """Whether the kubelet must check that a new pod fits. ``bound_here``: also check pods that a scheduler bound."""
    if pod.status.get("startTime") or pod.deleting or is_terminal(pod):
        return False
    return (bound_here or not pod.status.get("conditions")) and (pod.spec.priority or 0) < CRITICAL_PRIORITY


class Placement:
    """One per kubelet."""

    __slots__ = ("_client", "_clock", "_name", "_node", "_read_at")

    def __init__(self, client: Client, name: str, clock: Clock) -> None:
        self._client = client
        self._clock = clock
        self._name = name
        self._node: Object | None = None
        self._read_at = 0.0

    async def check(self, new: list[Record], records: Mapping[str, Record]) -> list[tuple[Record, Verdict]]:
        """The rejections of the ``new`` pods that do not fit on the node. They are admitted in list order."""
        waiting = {record.uid for record in new}
        beside = [one for one in records.values() if one.uid not in waiting and holds_resources(one)]
        found = []
        for record in new:
            verdict = await self._verdict(record, beside)
            if verdict is None:
                beside.append(record)
            else:
                found.append((record, verdict))
        return found

    async def _verdict(self, record: Record, beside: list[Record]) -> Verdict | None:
        node, current = await self._read()
        verdict = None if node is None else misfit(record.pod().spec, node, _used(beside))
        if verdict is not None and not current:
            self._node = None
            node, _ = await self._read()
            verdict = None if node is None else misfit(record.pod().spec, node, _used(beside))
        return verdict

    async def _read(self) -> tuple[Object | None, bool]:
        """The Node, and whether it was just read. None if the API server does not answer."""
        now = self._clock.monotonic()
        if self._node is not None and now - self._read_at < FRESH_SECONDS:
            return self._node, False
        try:
            self._node, self._read_at = await self._client.get(NODES, self._name), now
        except (StatusError, TransportError) as failure:
            log.warning("new pods are not checked", node=self._name, reason=str(failure))
            self._node = None
        return self._node, True


Used = tuple[int, list[tuple[Spec, Sizes]]]
"""The number of other pods, and what their containers were granted."""


def holds_resources(record: Record) -> bool:
    return not (record.finished or record.observed.gone or record.observed.verdict or is_terminal(record.pod()))


def granted_sizes(record: Record) -> Sizes:
    resize = record.observed.resize
    return sizes(record.pod().spec) if resize is None else resize.allocated


def _used(records: Iterable[Record]) -> Used:
    held = [(one.pod().spec, granted_sizes(one)) for one in records]
    return len(held), held


def misfit(spec: Spec, node: Object, used: Used) -> Verdict | None:
    """Why a pod does not fit a node beside others; None if it does. Unknown extended resources are not checked."""
    allocatable = (node.get("status") or {}).get("allocatable") or {}
    count, others = used
    if "pods" in allocatable and count + 1 > units("pods", allocatable["pods"]):
        return _out_of("pods", 1, count, units("pods", allocatable["pods"]))
    wanted = {item: amount for item, amount in requested(spec, sizes(spec), allocatable).items() if amount}
    for item, amount in wanted.items():
        taken = sum(requested(*one, (item,))[item] for one in others)
        capacity = units(item, allocatable[item])
        if taken + amount > capacity:
            return _out_of(item, amount, taken, capacity)
    labels = node["metadata"].get("labels") or {}
    selected = (spec.node_selector or {}).items() <= labels.items()
    terms = required_terms({"affinity": spec.affinity})
    if not (selected and matches_terms(terms, node["metadata"]["name"], labels)):
        return Verdict("NodeAffinity", "Pod was rejected: Predicate NodeAffinity failed")
    return None


def _out_of(item: str, amount: int, taken: int, capacity: int) -> Verdict:
    numbers = f"requested: {amount}, used: {taken}, capacity: {capacity}"
    return Verdict(f"OutOf{item}", f"Pod was rejected: Node didn't have enough resource: {item}, {numbers}")
