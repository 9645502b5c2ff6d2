"""PodDisruptionBudget: computes how many of the selected pods may be evicted now.

The API server records each evicted pod in ``disruptedPods``. Such a pod counts as unhealthy until it is deleted, but
for at most two minutes.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.api.reason import Reason
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.selectors import NOTHING, Selector, SelectorError, from_label_selector
from orchestrator.apimachinery.timestamps import parse_time, predates_clock_change
from orchestrator.client.cache import Cache, Index
from orchestrator.client.definitions import BY_KIND, find_definitions, index_by_kind
from orchestrator.client.kinds import (
    CUSTOMRESOURCEDEFINITIONS,
    DEPLOYMENTS,
    PODDISRUPTIONBUDGETS,
    PODS,
    REPLICASETS,
    Kind,
)
from orchestrator.client.requests import update_status
from orchestrator.client.subscription import IdleFilteredKeys
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import Lookups, WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.workloads.autoscaler_target import CACHED_TARGET_KINDS, parse_scale, resolve_target_kind
from orchestrator.controllers.workloads.rollout import resolve_int_or_percent
from orchestrator.keepalive import get_keep_alives

DELETION_SECONDS = 120.0
"""If an evicted pod is not deleted within this time, it counts as healthy again."""
RETRY_SECONDS = 15.0
"""The delay before a budget is computed again if the size of a workload could not be read."""
POLL_SECONDS = 15.0
"""How often the size of a custom workload is read. The controller may read its scale, but may not watch it."""
IDLE_POLL_FRACTION = 0.01
"""In an idle cluster in virtual time, the interval is this part of the budget's age, so that a year passes quickly."""


class DisruptionPlan(msgspec.Struct, frozen=True):
    status: Object
    requeue_seconds: float | None


class BudgetPods:
    """The pods that a budget selects, by name. A refresh reads only the pods in ``changed_names``."""

    def __init__(self, pods: Iterable[View]) -> None:
        self.by_name: dict[str, View] = {}
        self.by_owner: dict[str | None, dict[str, View]] = {}
        """By the uid of the controller, which is None for unmanaged pods."""
        self.healthy_names: set[str] = set()
        self.changed_names: dict[str, None] = {}
        self.unchecked: dict[str, View] = {}
        """The pods that have not been checked for overlapping budgets since their last change."""
        for pod in pods:
            self._put_pod(pod)

    def refresh(self, budget: View, cache: Cache) -> None:
        for name in self.changed_names:
            old, pod = self.by_name.get(name), cache.get(budget.namespace, name)
            if pod is not None and not budget.memoize(selector_of).matches(pod.labels):
                pod = None
            if old is not None and (pod is None or pod.owner != old.owner):
                self._remove_pod(old)
            if pod is not None:
                self._put_pod(pod)
        self.changed_names.clear()

    def _put_pod(self, pod: View) -> None:
        self.by_name[pod.name] = self.unchecked[pod.name] = pod
        self.by_owner.setdefault(pod.owner.uid if pod.owner else None, {})[pod.name] = pod
        if get_pod_info(pod).ready and not pod.deleting:
            self.healthy_names.add(pod.name)
        else:
            self.healthy_names.discard(pod.name)

    def _remove_pod(self, pod: View) -> None:
        owner_uid = pod.owner.uid if pod.owner else None
        del self.by_name[pod.name], self.by_owner[owner_uid][pod.name]
        if not self.by_owner[owner_uid]:
            del self.by_owner[owner_uid]
        self.healthy_names.discard(pod.name)
        self.unchecked.pop(pod.name, None)


def selector_of(view: View) -> Selector:
    try:
        return from_label_selector(view.spec.get("selector"))
    except SelectorError:  # The informers call this function, and one stored budget must not stop them.
        return NOTHING


def needs_workload_sizes(spec: Object) -> bool:
    """Whether the budget is relative to the replicas of the workloads that control its pods."""
    return spec.get("maxUnavailable") is not None or isinstance(spec.get("minAvailable"), str)


def plan_budget_status(budget: View, pods: BudgetPods, replicas: int, now: float) -> DisruptionPlan:
    """Pure: the budget's status. ``replicas`` is the total size of the pods' workloads, if the budget needs it."""
    expected, desired = _count_expected_and_desired(budget.spec, len(pods.by_name), replicas)
    disrupted, requeue_seconds = _prune_disrupted_pods(budget, pods, now)
    healthy = len(pods.healthy_names) - len(pods.healthy_names.intersection(disrupted))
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


def explain_no_disruption(budget: View, pods: Sequence[View], replicas: int, now: float) -> Reason | None:
    """Pure: why the budget allows no eviction; None if it allows one."""
    status = plan_budget_status(budget, BudgetPods(pods), replicas, now).status
    if status["disruptionsAllowed"]:
        return None
    spec, expected, healthy = budget.spec, status["expectedPods"], status["currentHealthy"]
    field = next((name for name in ("maxUnavailable", "minAvailable") if spec.get(name) is not None), "")
    if not pods:
        text = f"protects nothing: no pod has the labels of spec.selector {selector_of(budget)}".rstrip()
        return Reason(text, "spec.selector", remedy="Correct spec.selector, or the labels of the pods.")
    if not field:
        return Reason("allows no eviction: it sets neither minAvailable nor maxUnavailable", remedy="Set one of them.")
    if not expected:
        text = f"allows no eviction: pod/{pods[0].name} has no workload with replicas, to which {field} refers"
        return Reason(text, field, remedy="Give spec.minAvailable as a number.")
    if spec[field] in (0, "0%") and field == "maxUnavailable":
        text = f"allows no eviction at all: spec.maxUnavailable is {spec[field]}"
        return Reason(text, field, remedy="Set it to 1 or more, or delete the budget while you drain.")
    counts = f"{healthy} of {expected} pods are healthy, and {field} {spec[field]} needs {status['desiredHealthy']}"
    if status.get("disruptedPods"):
        counts += f" (pod/{min(status['disruptedPods'])} was just evicted)"
    unhealthy = next((f"pod/{pod.name}" for pod in pods if not get_pod_info(pod).ready or pod.deleting), "")
    remedy = "Add replicas, repair the unhealthy pods, or relax the budget."
    return Reason(f"allows no eviction: {counts}", field, remedy=remedy, awaited=unhealthy)


def _count_expected_and_desired(spec: Object, pod_count: int, replicas: int) -> tuple[int, int]:
    """The expected number of pods, and how many of them must stay healthy."""
    min_available, max_unavailable = spec.get("minAvailable"), spec.get("maxUnavailable")
    if max_unavailable is not None:
        return replicas, max(0, replicas - resolve_int_or_percent(max_unavailable, replicas, round_up=True))
    if isinstance(min_available, str):
        return replicas, resolve_int_or_percent(min_available, replicas, round_up=True)
    return (0, 0) if min_available is None else (pod_count, min_available)


def _prune_disrupted_pods(budget: View, pods: BudgetPods, now: float) -> tuple[dict[str, str], float | None]:
    disrupted: dict[str, str] = {}
    requeue_seconds: float | None = None
    for name, timestamp in (budget.status.get("disruptedPods") or {}).items():
        view, remaining = pods.by_name.get(name), parse_time(timestamp) + DELETION_SECONDS - now
        if view is None or view.deleting or remaining <= 0 or predates_clock_change(parse_time(timestamp), now):
            continue
        disrupted[name] = timestamp
        requeue_seconds = remaining if requeue_seconds is None else min(requeue_seconds, remaining)
    return disrupted, requeue_seconds


def _build_sync_failed_status(budget: View, message: str, now: float) -> Object:
    condition = conditions.make("DisruptionAllowed", False, "SyncFailed", message, now)
    if "observedGeneration" in budget.status:
        condition["observedGeneration"] = budget.status["observedGeneration"]
    status = {"currentHealthy": 0, "desiredHealthy": 0, "expectedPods": 0, **budget.status}
    new_conditions = conditions.put(budget.status.get("conditions") or [], condition)
    return {**status, "disruptionsAllowed": 0, "conditions": new_conditions}


class DisruptionController(Controller, kind=PODDISRUPTIONBUDGETS):
    """Keeps the status of disruption budgets up to date."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._pods_by_budget: dict[str, BudgetPods] = {}
        self._workloads = Lookups()
        self._polled_budgets: set[str] = set()

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(PODDISRUPTIONBUDGETS, self._keys_for_budget),
            WatchedKind(PODS, IdleFilteredKeys(self._has_no_budgets, self._keys_for_pod)),
            *map(self._workloads.watch, CACHED_TARGET_KINDS),
        ]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {CUSTOMRESOURCEDEFINITIONS: {BY_KIND: index_by_kind}}

    def _has_no_budgets(self) -> bool:
        return not self.cache(PODDISRUPTIONBUDGETS)

    def _keys_for_budget(self, old: View | None, new: View | None) -> Iterable[str]:
        if old is not None and (new is None or old.encoded.rest != new.encoded.rest):
            self._pods_by_budget.pop(old.key, None)
        return own_keys(old, new)

    def _keys_for_pod(self, old: View | None, new: View | None) -> Iterable[str]:
        budgets = self.cache(PODDISRUPTIONBUDGETS)
        keys: dict[str, None] = {}
        for pod in filter(None, (new,) if old and new and old.meta is new.meta else (old, new)):
            for key in budgets.find_selecting_keys(selector_of, pod):
                keys[key] = None
                if key in self._pods_by_budget:
                    self._pods_by_budget[key].changed_names[pod.name] = None
        if not keys or _affects_budget(old, new):
            return keys
        # Custom workloads are not watched, so any change of a pod is an occasion to read their size again.
        return [budget.key for budget in filter(None, map(budgets.get_key, keys)) if needs_workload_sizes(budget.spec)]

    async def _sum_workload_sizes(self, budget: View, pods: BudgetPods) -> int:
        """The total replicas of the workloads that control the pods. Raises ``LookupError`` if a size is unknown."""
        samples = [next(reversed(owned.values())) for uid, owned in pods.by_owner.items() if uid is not None]
        return sum(dict([await self._read_workload_size(budget, pod) for pod in samples]).values())

    async def _read_workload_size(self, budget: View, pod: View) -> tuple[str, int]:
        """The uid and the replicas of the workload that controls the pod."""
        reference = next(entry for entry in pod.metadata["ownerReferences"] if entry.get("controller"))
        kind = resolve_target_kind(reference, find_definitions(self.cache(CUSTOMRESOURCEDEFINITIONS), reference))
        if kind in CACHED_TARGET_KINDS and (workload := self._find_cached_owner(budget, pod, kind)) is not None:
            deployment = self._find_cached_owner(budget, workload, DEPLOYMENTS) if kind == REPLICASETS else None
            workload = deployment or workload
            return workload.uid, workload.spec.get("replicas", 1)
        try:
            scale = await self.client.get(kind, reference["name"], pod.namespace, subresource="scale")
        except StatusError as error:
            if error.code != 404:
                raise LookupError(str(error)) from error
            if reference["name"] not in str(error):  # The subresource is missing, not the object.
                raise LookupError(f"{kind.label} does not implement the scale subresource") from error
        else:
            if scale["metadata"].get("uid") == reference["uid"]:
                self._polled_budgets.add(budget.key)
                return reference["uid"], parse_scale(scale).replicas
        raise LookupError(f'found no controllers for pod "{pod.name}"')

    def _find_cached_owner(self, budget: View, view: View, kind: Kind) -> View | None:
        if view.owner is None:
            return None
        owner = self._workloads.get_object(budget.key, self.cache(kind), f"{view.namespace}/{view.owner.name}")
        return owner if owner is not None and owner.uid == view.owner.uid else None

    async def _plan_status(self, budget: View, pods: BudgetPods) -> DisruptionPlan:
        if not needs_workload_sizes(budget.spec):
            return plan_budget_status(budget, pods, 0, self.now())
        try:
            replicas = await self._sum_workload_sizes(budget, pods)
        except LookupError as error:
            return DisruptionPlan(_build_sync_failed_status(budget, str(error), self.now()), RETRY_SECONDS)
        plan = plan_budget_status(budget, pods, replicas, self.now())
        if budget.key not in self._polled_budgets:
            return plan
        interval = POLL_SECONDS
        if get_keep_alives(self.context.system).is_paused:
            age = self.now() - parse_time(budget.metadata["creationTimestamp"])
            interval = max(interval, IDLE_POLL_FRACTION * age)
        return DisruptionPlan(plan.status, min(plan.requeue_seconds or interval, interval))

    def _record_events(self, budget: View, pods: BudgetPods, status: Object) -> None:
        """Record the Events that explain a status."""
        condition = conditions.find(status["conditions"], "DisruptionAllowed") or {}
        if not pods.by_name:
            self.event(self.kind, budget, "NoPods", "No matching pods found")
        elif condition.get("reason") == "SyncFailed":
            text = f"Failed to calculate the number of expected pods: {condition['message']}"
            if status != budget.status:  # A warning at each retry would use up the budget's rate limit for Events.
                self.event(self.kind, budget, "CalculateExpectedPodCountFailed", text, warning=True)
        elif needs_workload_sizes(budget.spec) and None in pods.by_owner:
            text = (
                "Some selected pods have no controller, so they are missing from the expected pods. "
                "To account for these pods, set .spec.minAvailable to an integer."
            )
            self.event(self.kind, budget, "UnmanagedPods", text, warning=True)

    def _record_pod_events(self, budget: View, pods: BudgetPods, status: Object) -> None:
        """Warn about evicted pods that still run, and about pods that cannot be evicted because budgets overlap."""
        expired = (budget.status.get("disruptedPods") or {}).keys() - (status.get("disruptedPods") or {}).keys()
        for pod in filter(None, map(pods.by_name.get, sorted(expired))):
            if not pod.deleting:
                text = f"Pod was expected by PDB {budget.key} to be deleted but it wasn't"
                self.event(PODS, pod, "NotDeleted", text, warning=True)
        for pod in pods.unchecked.values():
            if any(key > budget.key for key in self.cache(PODDISRUPTIONBUDGETS).find_selecting_keys(selector_of, pod)):
                text = f'Pod "{pod.namespace}"/"{pod.name}" matches multiple PodDisruptionBudgets'
                self.event(PODS, pod, "MultiplePodDisruptionBudgets", text, warning=True)
        pods.unchecked.clear()

    async def reconcile(self, key: str) -> Outcome:
        self._workloads.forget(key)
        self._polled_budgets.discard(key)
        budget = self.cache(PODDISRUPTIONBUDGETS).get_key(key)
        if budget is None:
            return DONE
        pods = self._pods_by_budget.get(key)
        if pods is None:
            selected = self.cache(PODS).select(budget.memoize(selector_of), budget.namespace)
            pods = self._pods_by_budget[key] = BudgetPods(selected)
        pods.refresh(budget, self.cache(PODS))
        planned = await self._plan_status(budget, pods)
        if planned.status != budget.status or key not in self._polled_budgets:
            self._record_events(budget, pods, planned.status)
        if planned.status != budget.status:
            self._record_pod_events(budget, pods, planned.status)
            writes = [update_status(PODDISRUPTIONBUDGETS, budget, planned.status)]
            errors = list_failed_writes(await self.write(key, PODDISRUPTIONBUDGETS, writes))
            if errors and errors[0][1] != "NotFound":
                return retry(errors[0][2])
        return requeue_after(planned.requeue_seconds) if planned.requeue_seconds is not None else DONE


def _affects_budget(old: View | None, new: View | None) -> bool:
    if old is None or new is None:
        return True
    before, after = get_pod_info(old), get_pod_info(new)
    return (
        before.ready != after.ready
        or old.owner != new.owner
        or old.deleting != new.deleting
        or old.meta.labels != new.meta.labels
    )
