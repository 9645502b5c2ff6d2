"""HorizontalPodAutoscaler: scales a workload so that the resource usage of its pods approaches a target.

Every 15 s each metric proposes a replica count. The greatest one is the recommendation; stabilization windows and
scaling policies then limit the change. A metric that cannot be read prevents scaling down.
"""

import asyncio
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.api.usage import Measurement, ResourceAmount, UsageProvider
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quantity import NANO, Quantity
from orchestrator.apimachinery.selectors import Selector, SelectorError, parse_label_selector
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.cache import Index
from orchestrator.client.definitions import BY_KIND, find_definitions, index_by_kind
from orchestrator.client.kinds import CUSTOMRESOURCEDEFINITIONS, HORIZONTALPODAUTOSCALERS, PODS, Kind
from orchestrator.client.requests import update, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.workloads.autoscaler_behavior import (
    TOO_FEW,
    TOO_MANY,
    ScalingHistory,
    TimedReplicas,
    apply_scaling_limits,
    stabilize_recommendation,
)
from orchestrator.controllers.workloads.autoscaler_metrics import (
    TOLERANCE,
    MetricError,
    ReplicaProposal,
    Tolerances,
    is_past_initialization,
    propose_for_resource_metric,
)
from orchestrator.controllers.workloads.autoscaler_sources import (
    SOURCE_FIELDS,
    MetricReadings,
    ReadMetrics,
    can_scale_from_zero,
    read_aggregated_metrics,
)
from orchestrator.controllers.workloads.autoscaler_sources import propose_for_aggregated_metric as propose_read
from orchestrator.controllers.workloads.autoscaler_target import (
    CACHED_TARGET_KINDS,
    ScaleTarget,
    SelectedPods,
    parse_scale,
    read_workload_scale,
    resolve_target_kind,
)

PERIOD_SECONDS = 15.0
"""Interval between evaluations. They run at multiples of it on the clock, so that all autoscalers run together."""
MEASUREMENT_CACHE_SECONDS = 1.0
"""Autoscalers that run within this time share one measurement."""
MAX_SCALE_ATTEMPTS = 5
"""How often a scale is written in one evaluation. The status of a busy workload changes often, causing conflicts."""
NO_READINGS: MetricReadings = {}
STEADY_CHECK_KEY = ""
"""A special queue key that triggers the comparison of the inputs of all ``SteadyInputs`` autoscalers."""

READY = "ReadyForNewScale"
ABLE, ACTIVE, LIMITED = "AbleToScale", "ScalingActive", "ScalingLimited"
NO_REPLICA_COUNT = "FailedComputeMetricsReplicas"
BELOW_MINIMUM = "Current number of replicas below Spec.MinReplicas"
SCALED_TO_ZERO = "ScaledToZero"
"""True if this controller has scaled the target to zero, and so may scale it up again."""


class ReplicaRecommendation(msgspec.Struct, frozen=True):
    """What the metrics ask for. ``replicas`` None: no metric could be read, or too few to scale safely."""

    replicas: int | None
    rescale_reason: str
    """The explanation for the Event about a rescale, such as "All metrics below target"."""
    metrics: Sequence[Object]
    active_condition: tuple[bool, str, str]
    """Status, reason and message of the ScalingActive condition."""
    warnings: Sequence[tuple[str, str]] = ()
    """Reason and message of the Events about metrics that could not be read."""


class AutoscalerPlan(msgspec.Struct, frozen=True):
    """The result of one evaluation of an autoscaler. If ``replicas`` is None, the scale stays as it is."""

    replicas: int | None
    recommended: int | None
    """The recommended replica count, which is added to the history for later stabilization."""
    rescale_reason: str
    metrics: Sequence[Object]
    conditions: Sequence[tuple[str, bool, str, str]]
    warnings: Sequence[tuple[str, str]] = ()
    """Reason and message of the Events to record."""

    def is_stable_at(self, current: int) -> bool:
        """Whether unchanged metrics keep the scale at ``current``, whatever the autoscaler's history.

        They do if ``current`` is the recommendation, or the minimum or maximum that limits the recommendation.
        """
        if self.recommended is None or self.replicas != current or self.conditions[0][2] != READY:
            return False
        return self.recommended == current or self.conditions[-1][2] in (TOO_MANY, TOO_FEW)


def plan_scale(
    spec: Object,
    target: ScaleTarget,
    pods: Sequence[View],
    measured: Mapping[str, Measurement],
    history: ScalingHistory,
    now: float,
    readings: MetricReadings = NO_READINGS,
    *,
    idle: bool = False,
    rivals: Sequence[str] = (),
) -> AutoscalerPlan:
    """Pure: the new scale and the conditions that explain it.

    ``idle``: an autoscaler has scaled the target to zero. ``rivals``: the other autoscalers that select the same pods.
    """
    able = (ABLE, True, "SucceededGetScale", "the HPA controller was able to get the target's current scale")
    min_replicas, max_replicas = spec.get("minReplicas", 1), spec["maxReplicas"]
    if target.replicas == 0 and not (idle and (min_replicas or can_scale_from_zero(spec))):
        text = "scaling is disabled since the replica count of the target is zero"
        return AutoscalerPlan(None, None, "", (), [able, (ACTIVE, False, "ScalingDisabled", text)])
    if target.replicas > max_replicas:
        return AutoscalerPlan(max_replicas, None, "Current number of replicas above Spec.MaxReplicas", (), [able])
    if 0 < target.replicas < min_replicas:
        return AutoscalerPlan(min_replicas, None, BELOW_MINIMUM, (), [able])
    if problem := _find_selector_problem(target.selector, rivals):
        reason, text = problem
        event = (reason, text) if target.selector else ("SelectorRequired", "selector is required")
        warnings = [event, (NO_REPLICA_COUNT, event[1])]
        return AutoscalerPlan(None, None, "", (), [able, (ACTIVE, False, reason, text)], warnings)
    recommendation = recommend_replicas(spec, target, pods, measured, now, readings)
    active = (ACTIVE, *recommendation.active_condition)
    if recommendation.replicas is None:
        return AutoscalerPlan(None, None, "", recommendation.metrics, [able, active], recommendation.warnings)
    stable = stabilize_recommendation(spec, target.replicas, recommendation.replicas, history.recommendations, now)
    able = (ABLE, True, stable.reason or READY, stable.message or "recommended size matches current size")
    verdict = apply_scaling_limits(spec, target.replicas, stable.replicas, history.changes, now)
    within = (LIMITED, False, "DesiredWithinRange", "the desired count is within the acceptable range")
    bound = (LIMITED, True, verdict.reason, verdict.message) if verdict.reason else within
    replicas = max(verdict.replicas, min_replicas) if target.replicas == 0 else verdict.replicas
    return AutoscalerPlan(
        replicas,
        recommendation.replicas,
        BELOW_MINIMUM if target.replicas == recommendation.replicas == 0 else recommendation.rescale_reason,
        recommendation.metrics,
        [able, active, bound],
        recommendation.warnings,
    )


def _find_selector_problem(selector: str, rivals: Sequence[str]) -> tuple[str, str] | None:
    """The reason and the message if the target's selector cannot be used."""
    if not selector:
        return "InvalidSelector", "the HPA target's scale is missing a selector"
    try:
        parse_label_selector(selector)
    except SelectorError as error:
        return "InvalidSelector", f"couldn't convert selector into a corresponding internal selector object: {error}"
    if rivals:
        text = f"pods by selector {selector} are controlled by more than one HPA (e.g. [{' '.join(rivals)}])"
        return "AmbiguousSelector", text
    return None


def recommend_replicas(
    spec: Object,
    target: ScaleTarget,
    pods: Sequence[View],
    measured: Mapping[str, Measurement],
    now: float,
    readings: MetricReadings = NO_READINGS,
) -> ReplicaRecommendation:
    """The greatest proposal. If some metric cannot be read, the others may only scale up."""
    current = target.replicas
    best: ReplicaProposal | None = None
    failures: list[MetricError] = []
    entries: list[Object] = []
    for position, metric in enumerate(spec.get("metrics") or ()):
        try:
            if metric["type"] in SOURCE_FIELDS:
                proposal = propose_read(metric, target, pods, readings.get(position), _read_tolerances(spec), now)
            else:
                proposal = propose_for_resource_metric(metric, current, pods, measured, _read_tolerances(spec), now)
        except MetricError as error:
            failures.append(error)
            entries.append({"type": ""})  # Clients match the entries with the metrics of the spec by position.
            continue
        entries.append(proposal.status)
        if best is None or proposal.replicas > best.replicas:
            best = proposal
    warnings = [(failure.reason, str(failure)) for failure in failures]
    if failures and (best is None or best.replicas < current):
        text = f"the HPA was unable to compute the replica count: {failures[0]}"
        summary = f"invalid metrics ({len(failures)} invalid out of {len(entries)}), first error is: "
        summary += failures[0].summary
        warnings.append((NO_REPLICA_COUNT, summary))
        return ReplicaRecommendation(None, "", entries, (False, failures[0].reason, text), warnings)
    if best is None:
        return ReplicaRecommendation(
            None, "", (), (False, "InvalidMetricSourceType", "expected metrics in the spec, found none")
        )
    text = f"the HPA was able to successfully calculate a replica count from {best.name}"
    reason = f"{best.name} above target" if best.replicas > current else "All metrics below target"
    return ReplicaRecommendation(best.replicas, reason, entries, (True, "ValidMetricFound", text), warnings)


def _read_tolerances(spec: Object) -> Tolerances:
    behavior = spec.get("behavior") or {}
    up, down = ((behavior.get(name) or {}).get("tolerance") for name in ("scaleUp", "scaleDown"))
    return Tolerances(_parse_tolerance(up), _parse_tolerance(down))


def _parse_tolerance(text: Any) -> float:
    return TOLERANCE if text is None else Quantity.parse(text).nanos / NANO


class SteadyInputs(msgspec.Struct, frozen=True, eq=False):
    """The inputs of an evaluation that changed neither the scale nor the status.

    A later evaluation with the same inputs changes nothing either, whatever the history and the time.
    """

    autoscaler: View
    kind: Kind
    workload: View
    selector: Selector
    recommended: int
    pods: Sequence[View]
    amounts: Sequence[Mapping[str, ResourceAmount] | None]


class AutoscalerController(Controller, kind=HORIZONTALPODAUTOSCALERS):
    """The controller of HorizontalPodAutoscalers.

    ``measure`` returns the resource usage of all pods. ``read_metrics`` reads custom and external metrics; it is None
    if there are none.
    """

    def __init__(
        self, *args: Any, measure: UsageProvider, read_metrics: ReadMetrics | None = None, **options: Any
    ) -> None:
        super().__init__(*args, **options)
        self._measure = measure
        self._read_metrics = read_metrics
        self._measure_lock = asyncio.Lock()
        self._measured: Mapping[str, Measurement] = {}
        self._measured_at = -math.inf
        self._uids_by_key: dict[str, str] = {}
        self._selected_pods = SelectedPods()
        self._unchanged: dict[str, tuple[View, ScaleTarget, AutoscalerPlan]] = {}
        # By uid: the last inputs and plan that led to no write. With the same ones there is nothing to do.
        self._steady: dict[str, SteadyInputs] = {}
        """By uid."""
        self._compared_cache_states: list[tuple[int, int]] = []
        """Revision and size of each cache when the steady autoscalers were last compared with them."""
        self._histories: dict[str, ScalingHistory] = {}
        """The history of each autoscaler, by uid. After a restart the current scale replaces the lost
        recommendations."""

    def watches(self) -> list[WatchedKind]:
        return [WatchedKind(self.kind, _keys_if_spec_changed)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {
            PODS: {},
            CUSTOMRESOURCEDEFINITIONS: {BY_KIND: index_by_kind},
            **{kind: {} for kind in CACHED_TARGET_KINDS},
        }

    def _handle_clock_jump(self, seconds: float) -> None:
        self._histories.clear()  # As after a restart, the stabilization windows begin again.
        super()._handle_clock_jump(seconds)

    async def reconcile(self, key: str) -> Outcome:
        if key == STEADY_CHECK_KEY:
            return await self._requeue_changed_autoscalers()
        view = self.cache(self.kind).get_key(key)
        if view is None or view.deleting:
            self._selected_pods.forget_autoscaler(key)
            self._forget_evaluations(key)
            return DONE
        if self._uids_by_key.get(key) != view.uid:
            self._forget_evaluations(key)
            self._uids_by_key[key] = view.uid
        self._steady.pop(view.uid, None)
        outcome = await self._write_status(key, view, await self._evaluate_and_scale(view))
        if view.uid in self._steady:
            self.queue.add_after(STEADY_CHECK_KEY, seconds_until_next_period(self.now()))
            return DONE
        return outcome if outcome.retry else requeue_after(seconds_until_next_period(self.now()))

    def _forget_evaluations(self, key: str) -> None:
        uid = self._uids_by_key.pop(key, "")
        self._histories.pop(uid, None)
        self._unchanged.pop(uid, None)
        self._steady.pop(uid, None)

    def _find_referenced_definitions(self, spec: Object) -> list[View]:
        """The CustomResourceDefinitions of the target and of the objects that the metrics describe."""
        described = ((metric.get("object") or {}).get("describedObject") for metric in spec.get("metrics") or ())
        references = (spec["scaleTargetRef"], *filter(None, described))
        definitions = self.cache(CUSTOMRESOURCEDEFINITIONS)
        return [view for reference in references for view in find_definitions(definitions, reference)]

    async def _evaluate_and_scale(self, view: View) -> Object:
        """Scale the target if necessary. Returns the new status."""
        now = self.now()
        reference = view.spec["scaleTargetRef"]
        definitions = self._find_referenced_definitions(view.spec)
        kind = resolve_target_kind(reference, definitions)
        try:
            target = await self._read_target_scale(kind, reference["name"], view.namespace)
        except StatusError as error:
            self._selected_pods.forget_autoscaler(view.key)
            text = f"the HPA controller was unable to get the target's current scale: {error}"
            self.event(self.kind, view, "FailedGetScale", str(error), warning=True)
            return self._build_status(view, None, None, [(ABLE, False, "FailedGetScale", text)], (), now)
        history = self._histories.setdefault(view.uid, ScalingHistory([TimedReplicas(now, target.replicas)]))
        history.drop_expired(now)
        measured = await self._get_pod_usage()
        has_selector = _find_selector_problem(target.selector, ()) is None
        pods = self.cache(PODS).select(parse_label_selector(target.selector), view.namespace) if has_selector else ()
        rivals = self._find_rivals(view, pods)
        readings = await read_aggregated_metrics(
            view.spec, view.namespace, target.selector, self._read_metrics, definitions
        )
        idle = conditions.is_true(view.status.get("conditions") or (), SCALED_TO_ZERO)
        planned = plan_scale(view.spec, target, pods, measured, history, now, readings, idle=idle, rivals=rivals)
        if planned.recommended is not None:
            history.record_recommendation(now, planned.recommended)
        status = view.status
        if self._unchanged.get(view.uid) != (view, target, planned):
            status = await self._execute_plan(view, kind, target, planned, history)
            # A scale that is refused again leaves the status unchanged, but must still be written.
            if status != view.status or planned.warnings or planned.replicas not in (None, target.replicas):
                return status
            self._unchanged[view.uid] = view, target, planned
        if planned.recommended is not None and planned.is_stable_at(target.replicas) and not readings:
            self._record_steady_inputs(view, kind, target, planned.recommended, pods, measured)
        return status

    def _find_rivals(self, view: View, pods: Sequence[View]) -> list[str]:
        """The keys of the other autoscalers that select any of these pods. Steady rivals are evaluated again."""
        rivals = sorted(self._selected_pods.record_pods(view.key, pods))
        for rival in filter(None, map(self.cache(self.kind).get_key, rivals)):
            if self._steady.pop(rival.uid, None) is not None:
                self.queue.add(rival.key)
        return rivals

    async def _requeue_changed_autoscalers(self) -> Outcome:
        """Reconcile the steady autoscalers whose inputs changed since their last evaluation."""
        measured = await self._get_pod_usage()
        before, self._compared_cache_states = (
            self._compared_cache_states,
            [(cache.revision, len(cache)) for cache in self.caches.values()],
        )
        same = before == self._compared_cache_states
        for uid, inputs in list(self._steady.items()):
            if (same or self._has_same_objects(inputs)) and _list_pod_amounts(inputs.pods, measured) == inputs.amounts:
                self._histories[uid].record_recommendation(self.now(), inputs.recommended)
            else:
                del self._steady[uid]
                self.queue.add(inputs.autoscaler.key)
        return requeue_after(seconds_until_next_period(self.now())) if self._steady else DONE

    def _has_same_objects(self, inputs: SteadyInputs) -> bool:
        view, workload = inputs.autoscaler, inputs.workload
        if self.cache(self.kind).get_key(view.key) is not view:
            return False
        same = self.cache(inputs.kind).get_key(workload.key) is workload
        return same and self.cache(PODS).select(inputs.selector, view.namespace) == inputs.pods

    def _record_steady_inputs(
        self,
        view: View,
        kind: Kind,
        target: ScaleTarget,
        recommended: int,
        pods: Sequence[View],
        measured: Mapping[str, Measurement],
    ) -> None:
        workload = (
            self.cache(kind).get(view.namespace, view.spec["scaleTargetRef"]["name"])
            if kind in CACHED_TARGET_KINDS
            else None
        )
        if workload is not None and all(is_past_initialization(pod, self.now()) for pod in pods):
            selector, amounts = parse_label_selector(target.selector), _list_pod_amounts(pods, measured)
            self._steady[view.uid] = SteadyInputs(view, kind, workload, selector, recommended, pods, amounts)
            self._compared_cache_states.clear()  # the caches may have changed since these objects were read

    async def _execute_plan(
        self, view: View, kind: Kind, target: ScaleTarget, planned: AutoscalerPlan, history: ScalingHistory
    ) -> Object:
        """Write the scale if it changes, record Events about problems, and return the new status."""
        now, new_conditions = self.now(), list(planned.conditions)
        for reason, message in planned.warnings:
            self.event(self.kind, view, reason, message, warning=True)
        # Without a decision, or if the scale cannot be written, ``desiredReplicas`` keeps its value.
        replicas = 0 if planned.replicas is None and not planned.warnings and not target.replicas else planned.replicas
        scaled_at = None
        if replicas is not None and replicas != target.replicas:
            new_conditions[0] = await self._write_scale(view, kind, target, replicas, planned.rescale_reason)
            if new_conditions[0][1]:
                history.changes.append(TimedReplicas(now, replicas - target.replicas))
                new_conditions.append(_build_scaled_to_zero_condition(replicas))
                scaled_at = now
            else:
                replicas = None
        return self._build_status(view, target, replicas, new_conditions, planned.metrics, now, scaled_at)

    async def _read_target_scale(self, kind: Kind, name: str, namespace: str) -> ScaleTarget:
        """The target's scale, from the cache or else from the API server, whose error is reported for a missing
        target."""
        workload = self.cache(kind).get(namespace, name) if kind in CACHED_TARGET_KINDS else None
        if workload is not None:
            return workload.memoize(read_workload_scale)
        return parse_scale(await self.client.get(kind, name, namespace, subresource="scale"))

    async def _get_pod_usage(self) -> Mapping[str, Measurement]:
        if self._has_recent_measurement():
            return self._measured
        async with self._measure_lock:
            if not self._has_recent_measurement():
                self._measured = (await self._measure()).pods
                self._measured_at = self.context.clock.monotonic()
            return self._measured

    def _has_recent_measurement(self) -> bool:
        return self.context.clock.monotonic() - self._measured_at < MEASUREMENT_CACHE_SECONDS

    async def _write_scale(
        self, view: View, kind: Kind, target: ScaleTarget, replicas: int, reason: str
    ) -> tuple[str, bool, str, str]:
        if error := await self._update_replicas(view, kind, target, replicas):
            text = f"New size: {replicas}; reason: {reason}; error: {error}"
            self.event(self.kind, view, "FailedRescale", text, warning=True)
            text = f"the HPA controller was unable to update the target scale: {error}"
            return (ABLE, False, "FailedUpdateScale", text)
        self.event(self.kind, view, "SuccessfulRescale", f"New size: {replicas}; reason: {reason}")
        text = f"the HPA controller was able to update the target scale to {replicas}"
        return (ABLE, True, "SucceededRescale", text)

    async def _update_replicas(self, view: View, kind: Kind, target: ScaleTarget, replicas: int) -> str:
        """Write the scale, again if only other fields of the target have changed. Returns the error's message or ""."""
        name, revision = view.spec["scaleTargetRef"]["name"], target.revision
        for _ in range(MAX_SCALE_ATTEMPTS):
            metadata = {"name": name, "namespace": view.namespace, "resourceVersion": revision}
            body = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata}
            request = update(kind, body | {"spec": {"replicas": replicas}}, subresource="scale")
            failures = list_failed_writes(await self.write(view.key, kind, [request]))
            if not failures or failures[0][1] != "Conflict":
                break
            latest = parse_scale(await self.client.get(kind, name, view.namespace, subresource="scale"))
            if latest.replicas != target.replicas:
                break
            revision = latest.revision
        return failures[0][2] if failures else ""

    def _build_status(
        self,
        view: View,
        target: ScaleTarget | None,
        replicas: int | None,
        new_conditions: Iterable[tuple[str, bool, str, str]],
        metrics: Sequence[Object],
        now: float,
        scaled_at: float | None = None,
    ) -> Object:
        before = view.status
        merged_conditions: Sequence[Object] = before.get("conditions") or ()
        for condition_type, value, reason, message in new_conditions:
            merged_conditions = conditions.put(
                merged_conditions, conditions.make(condition_type, value, reason, message, now)
            )
        status: Object = {"observedGeneration": view.generation, "conditions": list(merged_conditions)}
        if current := target.replicas if target is not None else before.get("currentReplicas"):
            # Omit a zero: the server drops it, so the stored status would always differ.
            status["currentReplicas"] = current
        status["desiredReplicas"] = before.get("desiredReplicas", 0) if replicas is None else replicas
        if metrics:
            status["currentMetrics"] = list(metrics)
        last_scale_time = rfc3339(scaled_at) if scaled_at is not None else before.get("lastScaleTime")
        if last_scale_time:
            status["lastScaleTime"] = last_scale_time
        return status

    async def _write_status(self, key: str, view: View, status: Object) -> Outcome:
        if status == view.status:
            return DONE
        failures = list_failed_writes(await self.write(key, self.kind, [update_status(self.kind, view, status)]))
        return retry(failures[0][2]) if failures and failures[0][1] not in ("NotFound", "Conflict") else DONE


def _list_pod_amounts(
    pods: Sequence[View], measured: Mapping[str, Measurement]
) -> list[Mapping[str, ResourceAmount] | None]:
    """The usage of each pod; None for those that were not measured."""
    return [None if (measurement := measured.get(pod.key)) is None else measurement.amounts for pod in pods]


def _build_scaled_to_zero_condition(replicas: int) -> tuple[str, bool, str, str]:
    """The ScaledToZero condition, which shows whether the autoscaler, and not a user, scaled the target to zero."""
    if replicas:
        return (SCALED_TO_ZERO, False, "NotScaledToZero", "the HPA controller did not scale the workload to zero")
    return (SCALED_TO_ZERO, True, "ScaledToZero", "the HPA controller scaled the workload to zero")


def seconds_until_next_period(now: float) -> float:
    """Seconds until the next multiple of ``PERIOD_SECONDS``.

    A multiple less than 1 s away is skipped: it belongs to the current run, whose timer fired early.
    """
    wait = PERIOD_SECONDS - now % PERIOD_SECONDS
    return wait if wait >= 1.0 else wait + PERIOD_SECONDS


def _keys_if_spec_changed(old: View | None, new: View | None) -> Iterable[str]:
    """The object's key if its spec changed. Its status is written by this controller and needs no reconcile."""
    view = new or old
    if view is None or (old is not None and new is not None and old.generation == new.generation):
        return ()
    return (view.key,)
