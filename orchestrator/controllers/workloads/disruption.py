"""PodDisruptionBudget: computes how many of the selected pods may be evicted now.

The API server records each evicted pod in ``disruptedPods``. Such a pod counts as unhealthy until it is deleted, but
for at most two minutes.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence

import msgspec

from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.selectors import Selector, from_label_selector
from orchestrator.apimachinery.timestamps import parse_time, predates_clock_change
from orchestrator.client.cache import Index
from orchestrator.client.kinds import (
    DEPLOYMENTS,
    PODDISRUPTIONBUDGETS,
    PODS,
    REPLICASETS,
    REPLICATIONCONTROLLERS,
    STATEFULSETS,
    Kind,
)
from orchestrator.client.requests import update_status
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.workloads.rollout import resolve_int_or_percent

DELETION_SECONDS = 120.0
"""If an evicted pod is not deleted within this time, it counts as healthy again."""
ScaleLookup = Callable[[View], tuple[str, int] | None]
"""Returns uid and size of the workload that controls a pod; None for a pod without such a workload."""


class DisruptionPlan(msgspec.Struct, frozen=True):
    status: Object
    requeue_seconds: float | None


def selector_of(view: View) -> Selector:
    return from_label_selector(view.spec.get("selector"))


def plan_budget_status(budget: View, pods: Sequence[View], find_scale: ScaleLookup, now: float) -> DisruptionPlan:
    try:
        expected, desired = _count_expected_and_desired(budget.spec, pods, find_scale)
    except LookupError as missing:
        return DisruptionPlan(_build_sync_failed_status(budget, str(missing), now), None)
    disrupted, requeue_seconds = _prune_disrupted_pods(budget, pods, now)
    healthy = sum(1 for view in pods if get_pod_info(view).ready and not view.deleting and view.name not in disrupted)
    allowed = max(0, healthy - desired) if expected > 0 else 0
    reason = "SufficientPods" if allowed > 0 else "InsufficientPods"
    condition = conditions.make("DisruptionAllowed", allowed > 0, reason, "", now)
    condition["observedGeneration"] = budget.generation
    status: Object = {
        "observedGeneration": budget.generation,
        "disruptionsAllowed": allowed,
        "currentHealthy": healthy,
        "desiredHealthy": desired,
        "expectedPods": expected,
        "conditions": conditions.put(budget.status.get("conditions") or [], condition),
    }
    if disrupted:
        status["disruptedPods"] = disrupted
    return DisruptionPlan(status, requeue_seconds)


def _count_expected_and_desired(spec: Object, pods: Sequence[View], find_scale: ScaleLookup) -> tuple[int, int]:
    """The expected number of pods, and how many of them must stay healthy."""
    min_available, max_unavailable = spec.get("minAvailable"), spec.get("maxUnavailable")
    if max_unavailable is not None:
        expected = _count_expected_pods(pods, find_scale)
        return expected, max(0, expected - resolve_int_or_percent(max_unavailable, expected, round_up=True))
    if isinstance(min_available, str):
        expected = _count_expected_pods(pods, find_scale)
        return expected, resolve_int_or_percent(min_available, expected, round_up=True)
    return len(pods), int(min_available or 0)


def _count_expected_pods(pods: Sequence[View], find_scale: ScaleLookup) -> int:
    sizes: dict[str, int] = {}
    for view in pods:
        workload = find_scale(view)
        if workload is None:
            raise LookupError(f"found no controller ref for pod {view.name!r}")
        sizes[workload[0]] = workload[1]
    return sum(sizes.values())


def _prune_disrupted_pods(budget: View, pods: Sequence[View], now: float) -> tuple[dict[str, str], float | None]:
    pods_by_name = {view.name: view for view in pods}
    disrupted: dict[str, str] = {}
    requeue_seconds: float | None = None
    for name, timestamp in (budget.status.get("disruptedPods") or {}).items():
        view, remaining = pods_by_name.get(name), parse_time(timestamp) + DELETION_SECONDS - now
        if view is None or view.deleting or remaining <= 0 or predates_clock_change(parse_time(timestamp), now):
            continue
        disrupted[name] = timestamp
        requeue_seconds = remaining if requeue_seconds is None else min(requeue_seconds, remaining)
    return disrupted, requeue_seconds


def _build_sync_failed_status(budget: View, message: str, now: float) -> Object:
    condition = conditions.make("DisruptionAllowed", False, "SyncFailed", message, now)
    condition["observedGeneration"] = budget.generation
    status = {"currentHealthy": 0, "desiredHealthy": 0, "expectedPods": 0, **budget.status}
    new_conditions = conditions.put(budget.status.get("conditions") or [], condition)
    return {**status, "disruptionsAllowed": 0, "observedGeneration": budget.generation, "conditions": new_conditions}


class DisruptionController(Controller, kind=PODDISRUPTIONBUDGETS):
    """Keeps the status of disruption budgets up to date."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(PODDISRUPTIONBUDGETS, own_keys, {"namespace": _index_by_namespace}),
            WatchedKind(PODS, IdleFilteredKeys(self._has_no_budgets, self._keys_for_pod)),
        ]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {kind: {} for kind in (DEPLOYMENTS, REPLICASETS, REPLICATIONCONTROLLERS, STATEFULSETS)}

    def _has_no_budgets(self) -> bool:
        return self.cache(PODDISRUPTIONBUDGETS).empty("namespace")

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        budgets = self.cache(PODDISRUPTIONBUDGETS)
        view = new or old
        if view is None or not budgets.count("namespace", view.namespace) or not _affects_budget(old, new):
            return ()
        return [
            budget.key
            for budget in budgets.by_index("namespace", view.namespace)
            if any(
                budget.memoize(selector_of).matches(pod_view.labels) for pod_view in (old, new) if pod_view is not None
            )
        ]

    def _find_workload_scale(self, view: View) -> tuple[str, int] | None:
        owner = view.owner
        if owner is None:
            return None
        for kind in (REPLICASETS, STATEFULSETS, REPLICATIONCONTROLLERS, DEPLOYMENTS):
            if owner.kind != kind.kind:
                continue
            workload = self.cache(kind).get(view.namespace, owner.name)
            if workload is None or workload.uid != owner.uid:
                return None
            parent = self._find_workload_scale(workload) if kind == REPLICASETS else None
            return parent or (workload.uid, workload.spec.get("replicas", 1))
        return None

    async def reconcile(self, key: str) -> Outcome:
        budget = self.cache(PODDISRUPTIONBUDGETS).get_key(key)
        if budget is None:
            return DONE
        selector = budget.memoize(selector_of)
        pods = [view for view in self.cache(PODS).select(selector, budget.namespace) if not get_pod_info(view).finished]
        planned = plan_budget_status(budget, pods, self._find_workload_scale, self.now())
        if planned.status != budget.status:
            writes = [update_status(PODDISRUPTIONBUDGETS, budget, planned.status)]
            errors = list_failed_writes(await self.write(key, PODDISRUPTIONBUDGETS, writes))
            if errors and errors[0][1] != "NotFound":
                return retry(errors[0][2])
        return requeue_after(planned.requeue_seconds) if planned.requeue_seconds is not None else DONE


def _index_by_namespace(view: View) -> Iterable[str]:
    return (view.namespace,)


def _affects_budget(old: View | None, new: View | None) -> bool:
    if old is None or new is None:
        return True
    before, after = get_pod_info(old), get_pod_info(new)
    return (
        before.ready != after.ready
        or before.finished != after.finished
        or old.deleting != new.deleting
        or old.meta.labels != new.meta.labels
    )
