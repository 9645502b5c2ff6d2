"""HorizontalPodAutoscaler: scales a workload so that the resource usage of its pods approaches a target.

Every 15 s each metric proposes a replica count. The greatest one is the recommendation; stabilization windows and
scaling policies then limit the change. A metric that cannot be read prevents scaling down.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

import msgspec

from orchestrator.api.usage import Amount, Measure, Measured
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.quantity import NANO, Quantity
from orchestrator.apimachinery.selectors import Selector, parse_labels
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.cache import Index
from orchestrator.client.kinds import HORIZONTALPODAUTOSCALERS, PODS, Kind
from orchestrator.client.requests import update, update_status
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.workloads.autoscaler_metrics import (
    TOLERANCE,
    MetricError,
    Proposal,
    Tolerances,
    is_settled,
    propose,
)
from orchestrator.controllers.workloads.autoscaler_pace import TOO_FEW, TOO_MANY, History, Moment, limited, stabilized
from orchestrator.controllers.workloads.autoscaler_sources import (
    SOURCES,
    Readings,
    ReadMetrics,
    read,
    scales_from_zero,
)
from orchestrator.controllers.workloads.autoscaler_sources import propose as propose_read
from orchestrator.controllers.workloads.autoscaler_target import (
    FOLLOWED,
    PodsByLabel,
    Target,
    kind_of_target,
    target_of,
    target_of_view,
)

PERIOD_SECONDS = 15.0
"""Interval between evaluations. They run at multiples of it on the clock, so that all autoscalers run together."""
SHARED_SECONDS = 1.0
"""Autoscalers that run within this time share one measurement."""
NO_READINGS: Readings = {}
BY_TARGET = "scale-target"
STEADY_ROUND = ""
"""A special queue key that triggers the comparison of the inputs of all ``Steady`` autoscalers."""

READY = "ReadyForNewScale"
ABLE, ACTIVE, LIMITED = "AbleToScale", "ScalingActive", "ScalingLimited"
SCALED_TO_ZERO = "ScaledToZero"
"""True if this controller has scaled the target to zero, and so may scale it up again."""


class Recommendation(msgspec.Struct, frozen=True):
    """What the metrics ask for. ``replicas`` None: no metric could be read, or too few to scale safely."""

    replicas: int | None
    why: str
    """The explanation for the Event about a rescale, such as "All metrics below target"."""
    metrics: Sequence[Object]
    active: tuple[bool, str, str]
    """Status, reason and message of the ScalingActive condition."""


class Plan(msgspec.Struct, frozen=True):
    """``replicas`` None: leave the scale as it is."""

    replicas: int | None
    recommended: int | None
    """The recommended replica count, which is added to the history for later stabilization."""
    why: str
    metrics: Sequence[Object]
    conditions: Sequence[tuple[str, bool, str, str]]

    def stays(self, current: int) -> bool:
        """Whether unchanged metrics keep the scale at ``current``, whatever the autoscaler's history.

        They do if ``current`` is the recommendation, or the minimum or maximum that limits the recommendation.
        """
        if self.recommended is None or self.replicas != current or self.conditions[0][2] != READY:
            return False
        return self.recommended == current or self.conditions[-1][2] in (TOO_MANY, TOO_FEW)


def plan(
    spec: Object,
    target: Target,
    pods: Sequence[View],
    measured: Mapping[str, Measured],
    history: History,
    now: float,
    readings: Readings = NO_READINGS,
    *,
    idle: bool = False,
) -> Plan:
    """Pure: the new scale and the conditions that explain it. ``idle``: an autoscaler has scaled the target to zero."""
    able = (ABLE, True, READY, "recommended size matches current size")
    low, high = spec.get("minReplicas", 1), spec["maxReplicas"]
    if target.replicas == 0 and not (idle and (low or scales_from_zero(spec))):
        text = "scaling is disabled since the replica count of the target is zero"
        return Plan(None, None, "", (), [able, (ACTIVE, False, "ScalingDisabled", text)])
    if target.replicas > high:
        return Plan(high, None, "Current number of replicas above Spec.MaxReplicas", (), [able])
    if 0 < target.replicas < low:
        return Plan(low, None, "Current number of replicas below Spec.MinReplicas", (), [able])
    recommendation = recommend(spec, target, pods, measured, now, readings)
    active = (ACTIVE, *recommendation.active)
    if recommendation.replicas is None:
        return Plan(None, None, "", recommendation.metrics, [able, active])
    stable = stabilized(spec, target.replicas, recommendation.replicas, history.recommendations, now)
    if stable.reason:
        able = (ABLE, True, stable.reason, stable.message)
    verdict = limited(spec, target.replicas, stable.replicas, history.changes, now)
    within = (LIMITED, False, "DesiredWithinRange", "the desired count is within the acceptable range")
    bound = (LIMITED, True, verdict.reason, verdict.message) if verdict.reason else within
    replicas = max(verdict.replicas, low) if target.replicas == 0 else verdict.replicas
    return Plan(replicas, recommendation.replicas, recommendation.why, recommendation.metrics, [able, active, bound])


def recommend(
    spec: Object,
    target: Target,
    pods: Sequence[View],
    measured: Mapping[str, Measured],
    now: float,
    readings: Readings = NO_READINGS,
) -> Recommendation:
    """The greatest proposal. If some metric cannot be read, the others may only scale up."""
    current = target.replicas
    best: Proposal | None = None
    failure: MetricError | None = None
    entries: list[Object] = []
    for position, metric in enumerate(spec.get("metrics") or ()):
        try:
            if metric["type"] in SOURCES:
                found = propose_read(metric, target, pods, readings.get(position), _tolerances(spec), now)
            else:
                found = propose(metric, current, pods, measured, _tolerances(spec), now)
        except MetricError as problem:
            failure = failure or problem
            continue
        entries.append(found.status)
        if best is None or found.replicas > best.replicas:
            best = found
    if failure is not None and (best is None or best.replicas < current):
        text = f"the HPA was unable to compute the replica count: {failure}"
        return Recommendation(None, "", entries, (False, failure.reason, text))
    if best is None:
        return Recommendation(
            None, "", (), (False, "InvalidMetricSourceType", "expected metrics in the spec, found none")
        )
    text = f"the HPA was able to successfully calculate a replica count from {best.name}"
    why = f"{best.name} above target" if best.replicas > current else "All metrics below target"
    return Recommendation(best.replicas, why, entries, (True, "ValidMetricFound", text))


def _tolerances(spec: Object) -> Tolerances:
    behavior = spec.get("behavior") or {}
    up, down = ((behavior.get(name) or {}).get("tolerance") for name in ("scaleUp", "scaleDown"))
    return Tolerances(_share(up), _share(down))


def _share(text: Any) -> float:
    return TOLERANCE if text is None else Quantity.parse(text).nanos / NANO


class Steady(msgspec.Struct, frozen=True, eq=False):
    """The inputs of an evaluation that changed neither the scale nor the status.

    A later evaluation with the same inputs changes nothing either, whatever the history and the time.
    """

    autoscaler: View
    kind: Kind
    workload: View
    selector: Selector
    recommended: int
    pods: Sequence[View]
    amounts: Sequence[Mapping[str, Amount] | None]


class Autoscalers(Controller, kind=HORIZONTALPODAUTOSCALERS):
    """The controller of HorizontalPodAutoscalers.

    ``measure`` returns the resource usage of all pods. ``read_metrics`` reads custom and external metrics; it is None
    if there are none.
    """

    def __init__(self, *args: Any, measure: Measure, read_metrics: ReadMetrics | None = None, **options: Any) -> None:
        super().__init__(*args, **options)
        self._measure = measure
        self._read_metrics = read_metrics
        self._measuring = asyncio.Lock()
        self._measured: Mapping[str, Measured] = {}
        self._measured_at = -math.inf
        self._pods: PodsByLabel | None = None
        self._unchanged: dict[str, tuple[View, Target, Plan]] = {}
        # By uid: the last inputs and plan that led to no write. With the same ones there is nothing to do.
        self._steady: dict[str, Steady] = {}
        """By uid."""
        self._compared: list[tuple[int, int]] = []
        """Revision and size of each cache when the steady autoscalers were last compared with them."""
        self._histories: dict[str, History] = {}
        """The history of each autoscaler, by uid. After a restart the current scale replaces the lost
        recommendations."""

    def watches(self) -> list[Watched]:
        return [Watched(self.kind, _changed)]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {PODS: {}, self.kind: {BY_TARGET: _by_target}} | {kind: {} for kind in FOLLOWED}

    async def reconcile(self, key: str) -> Outcome:
        if key == STEADY_ROUND:
            return await self._check_steady()
        view = self.cache(self.kind).get_key(key)
        if view is None or view.deleting:
            held = {one.uid for one in self.cache(self.kind).list()}
            self._histories = {uid: history for uid, history in self._histories.items() if uid in held}
            self._unchanged = {uid: last for uid, last in self._unchanged.items() if uid in held}
            self._steady = {uid: last for uid, last in self._steady.items() if uid in held}
            return DONE
        self._steady.pop(view.uid, None)
        outcome = await self._write_status(key, view, await self._scale(view))
        if view.uid in self._steady:
            self.queue.add_after(STEADY_ROUND, until_next_period(self.now()))
            return DONE
        return outcome if outcome.retry else requeue_after(until_next_period(self.now()))

    async def _scale(self, view: View) -> Object:
        """Scale the target if necessary. Returns the new status."""
        now = self.now()
        reference = view.spec["scaleTargetRef"]
        kind = kind_of_target(reference)
        try:
            target = await self._target(kind, reference["name"], view.namespace)
        except StatusError as refusal:
            text = f"the HPA controller was unable to get the target's current scale: {refusal}"
            self.event(self.kind, view, "FailedGetScale", str(refusal), warning=True)
            return self._status(view, None, None, [(ABLE, False, "FailedGetScale", text)], (), now)
        history = self._histories.setdefault(view.uid, History([Moment(now, target.replicas)]))
        history.forget(now)
        if not target.selector:
            lacking = (ACTIVE, False, "InvalidSelector", "the HPA target's scale is missing a selector")
            return self._status(view, target, None, [lacking], (), now)
        rivals = self.cache(self.kind).by_index(BY_TARGET, *_by_target(view))
        if len(rivals) > 1:
            names = " ".join(sorted(one.key for one in rivals))
            text = f"pods by selector {target.selector} are controlled by more than one HPA (e.g. [{names}])"
            self.event(self.kind, view, "AmbiguousSelector", text, warning=True)
            return self._status(view, target, None, [(ACTIVE, False, "AmbiguousSelector", text)], (), now)
        measured = await self._measurements()
        pods = self._pods_of(parse_labels(target.selector), view.namespace)
        readings = await read(view.spec, view.namespace, target.selector, self._read_metrics)
        idle = conditions.is_true(view.status.get("conditions") or (), SCALED_TO_ZERO)
        planned = plan(view.spec, target, pods, measured, history, now, readings, idle=idle)
        if planned.recommended is not None:
            history.record(now, planned.recommended)
        status = view.status
        if self._unchanged.get(view.uid) != (view, target, planned):
            status = await self._execute(view, kind, target, planned, history)
            if status != view.status or not all(held for type, held, _, _ in planned.conditions if type == ACTIVE):
                return status
            self._unchanged[view.uid] = view, target, planned
        if planned.recommended is not None and planned.stays(target.replicas) and not readings:
            self._remember_steady(view, kind, target, planned.recommended, pods, measured)
        return status

    async def _check_steady(self) -> Outcome:
        """Reconcile the steady autoscalers whose inputs changed since their last evaluation."""
        measured = await self._measurements()
        before, self._compared = self._compared, [(cache.revision, len(cache)) for cache in self.caches.values()]
        same = before == self._compared
        for uid, held in list(self._steady.items()):
            if (same or self._has_same_objects(held)) and _amounts(held.pods, measured) == held.amounts:
                self._histories[uid].record(self.now(), held.recommended)
            else:
                del self._steady[uid]
                self.queue.add(held.autoscaler.key)
        return requeue_after(until_next_period(self.now())) if self._steady else DONE

    def _has_same_objects(self, held: Steady) -> bool:
        view, workload = held.autoscaler, held.workload
        if self.cache(self.kind).get_key(view.key) is not view:
            return False
        same = self.cache(held.kind).get_key(workload.key) is workload
        return same and self._pods_of(held.selector, view.namespace) == held.pods

    def _remember_steady(
        self,
        view: View,
        kind: Kind,
        target: Target,
        recommended: int,
        pods: Sequence[View],
        measured: Mapping[str, Measured],
    ) -> None:
        workload = (
            self.cache(kind).get(view.namespace, view.spec["scaleTargetRef"]["name"]) if kind in FOLLOWED else None
        )
        if workload is not None and all(is_settled(pod, self.now()) for pod in pods):
            selector, amounts = parse_labels(target.selector), _amounts(pods, measured)
            self._steady[view.uid] = Steady(view, kind, workload, selector, recommended, pods, amounts)
            self._compared.clear()  # the caches may have changed since these objects were read

    async def _execute(self, view: View, kind: Kind, target: Target, planned: Plan, history: History) -> Object:
        """Write the scale if it changes, record Events about problems, and return the new status."""
        now, said = self.now(), list(planned.conditions)
        for type, held, reason, message in said:
            if type == ACTIVE and not held and reason != "ScalingDisabled":
                self.event(self.kind, view, reason, message, warning=True)
        replicas = target.replicas if planned.replicas is None else planned.replicas
        if replicas != target.replicas:
            said[0] = await self._rescale(view, kind, target, replicas, planned.why)
            if said[0][1]:
                history.changes.append(Moment(now, replicas - target.replicas))
                said.append(_zero(replicas))
            else:
                replicas = target.replicas
        changed = now if replicas != target.replicas else None
        return self._status(view, target, replicas, said, planned.metrics, now, changed)

    async def _target(self, kind: Kind, name: str, namespace: str) -> Target:
        """The target's scale, from the cache or else from the API server, whose error is reported for a missing
        target."""
        held = self.cache(kind).get(namespace, name) if kind in FOLLOWED else None
        if held is not None:
            return held.facts(target_of_view)
        return target_of(await self.client.get(kind, name, namespace, subresource="scale"))

    async def _measurements(self) -> Mapping[str, Measured]:
        if self._measured_recently():
            return self._measured
        async with self._measuring:
            if not self._measured_recently():
                self._measured = (await self._measure()).pods
                self._measured_at = self.context.clock.monotonic()
            return self._measured

    def _measured_recently(self) -> bool:
        return self.context.clock.monotonic() - self._measured_at < SHARED_SECONDS

    def _pods_of(self, selector: Selector, namespace: str) -> Sequence[View]:
        if self._pods is None:
            self._pods = PodsByLabel(self.cache(PODS))
        return self._pods.select(selector, namespace)

    async def _rescale(
        self, view: View, kind: Kind, target: Target, replicas: int, why: str
    ) -> tuple[str, bool, str, str]:
        name = view.spec["scaleTargetRef"]["name"]
        metadata = {"name": name, "namespace": view.namespace, "resourceVersion": target.revision}
        body = {"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": metadata, "spec": {"replicas": replicas}}
        refused = refusals(await self.write(view.key, kind, [update(kind, body, subresource="scale")]))
        if refused:
            refusal = refused[0][2]
            text = f"New size: {replicas}; reason: {why}; error: {refusal}"
            self.event(self.kind, view, "FailedRescale", text, warning=True)
            text = f"the HPA controller was unable to update the target scale: {refusal}"
            return (ABLE, False, "FailedUpdateScale", text)
        self.event(self.kind, view, "SuccessfulRescale", f"New size: {replicas}; reason: {why}")
        text = f"the HPA controller was able to update the target scale to {replicas}"
        return (ABLE, True, "SucceededRescale", text)

    def _status(
        self,
        view: View,
        target: Target | None,
        replicas: int | None,
        said: Iterable[tuple[str, bool, str, str]],
        metrics: Sequence[Object],
        now: float,
        changed: float | None = None,
    ) -> Object:
        before = view.status
        held: Sequence[Object] = before.get("conditions") or ()
        for type, value, reason, message in said:
            held = conditions.put(held, conditions.make(type, value, reason, message, now))
        status: Object = {"observedGeneration": view.generation, "conditions": list(held)}
        if running := target.running if target is not None else before.get("currentReplicas"):
            # Omit a zero: the server drops it, so the stored status would always differ.
            status["currentReplicas"] = running
        status["desiredReplicas"] = before.get("desiredReplicas", 0) if replicas is None else replicas
        if metrics:
            status["currentMetrics"] = list(metrics)
        moment = rfc3339(changed) if changed is not None else before.get("lastScaleTime")
        if moment:
            status["lastScaleTime"] = moment
        return status

    async def _write_status(self, key: str, view: View, status: Object) -> Outcome:
        if status == view.status:
            return DONE
        refused = refusals(await self.write(key, self.kind, [update_status(self.kind, view, status)]))
        return retry(refused[0][2]) if refused and refused[0][1] not in ("NotFound", "Conflict") else DONE


def _amounts(pods: Sequence[View], measured: Mapping[str, Measured]) -> list[Mapping[str, Amount] | None]:
    """The usage of each pod; None for those that were not measured."""
    return [None if (found := measured.get(pod.key)) is None else found.amounts for pod in pods]


def _zero(replicas: int) -> tuple[str, bool, str, str]:
    """The ScaledToZero condition, which shows whether the autoscaler, and not a user, scaled the target to zero."""
    if replicas:
        return (SCALED_TO_ZERO, False, "NotScaledToZero", "the HPA controller did not scale the workload to zero")
    return (SCALED_TO_ZERO, True, "ScaledToZero", "the HPA controller scaled the workload to zero")


def until_next_period(now: float) -> float:
    """Seconds until the next multiple of ``PERIOD_SECONDS``.

    A multiple less than 1 s away is skipped: it belongs to the current run, whose timer fired early.
    """
    wait = PERIOD_SECONDS - now % PERIOD_SECONDS
    return wait if wait >= 1.0 else wait + PERIOD_SECONDS


def _by_target(view: View) -> tuple[str]:
    reference = view.spec["scaleTargetRef"]
    return (f"{view.namespace}/{reference['kind']}/{reference['name']}",)


def _changed(old: View | None, new: View | None) -> Iterable[str]:
    """The object's key if its spec changed. Its status is written by this controller and needs no reconcile."""
    view = new or old
    if view is None or (old is not None and new is not None and old.generation == new.generation):
        return ()
    return (view.key,)
