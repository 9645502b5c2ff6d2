"""Pods are deleted when a device of one of their claims has a NoExecute taint that the claim does not tolerate.

Taints are in ResourceSlices and in DeviceTaintRules. The condition ``EvictionInProgress`` of a rule tells what it does.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from orchestrator.api.groups.devices.allocation import (
    DeviceId,
    allocation_results,
    device_id,
    get_rule_pool,
    taint_rule_selects,
    tolerates,
)
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.cache import Index
from orchestrator.client.kinds import DEVICETAINTRULES, PODS, RESOURCECLAIMS, RESOURCESLICES, Kind
from orchestrator.client.requests import delete, update_status
from orchestrator.client.view import View
from orchestrator.controllers.framework.controller import Controller
from orchestrator.controllers.framework.keys import WatchedKind, own_keys
from orchestrator.controllers.framework.outcome import DONE, Outcome, list_failed_writes, requeue_after, retry
from orchestrator.controllers.framework.pods import get_pod_info
from orchestrator.controllers.framework.reconciler import get_committed_revision
from orchestrator.controllers.nodes.disruption_target import build_disruption_patch

REASON = "DeletionByDeviceTaintManager"
MESSAGE = "Device Taint manager: deleting due to NoExecute taint"
IN_PROGRESS = "EvictionInProgress"
NO_EXECUTE = "NoExecute"
BY_POOL = "pool"
"""The index of ResourceSlices and allocated claims by ``driver/pool``."""
BY_POOL_NAME = "poolName"
"""The index of DeviceTaintRules by the pool that they select, or "" for any pool. Allocated claims are under both."""
RECHECK_SECONDS = 1.0
"""The delay before a pod that is not bound yet is looked at again."""


def index_slice_by_pool(view: View) -> Iterable[str]:
    return (f"{view.spec['driver']}/{view.spec['pool']['name']}",)


def index_claim_by_pool(view: View) -> Iterable[str]:
    return dict.fromkeys(
        "/".join(device_id(result)[:2]) for result in allocation_results(view.status.get("allocation"))
    )


def index_rule_by_pool_name(view: View) -> Iterable[str]:
    return (get_rule_pool(view.spec),)


def index_claim_by_pool_name(view: View) -> Iterable[str]:
    results = allocation_results(view.status.get("allocation"))
    return dict.fromkeys(name for result in results for name in (result["pool"], ""))


def compute_eviction_time(
    taint: Object, result: Object, correct_timestamp: Callable[[float], float] = float
) -> float | None:
    """When a taint evicts the pods of an allocated device, in Unix seconds; None if never.

    A toleration without an effect lets the scheduler allocate the device, but does not prevent the eviction.
    """
    if taint.get("effect") != NO_EXECUTE:
        return None
    limits = [
        toleration.get("tolerationSeconds")
        for toleration in result.get("tolerations") or ()
        if toleration.get("effect") == NO_EXECUTE and tolerates(toleration, taint)
    ]
    if None in limits:
        return None
    added = correct_timestamp(parse_time(taint["timeAdded"])) if taint.get("timeAdded") else 0.0
    return added + max(0.0, float(min(limits, default=0)))


class DeviceTaintEvictionController(Controller, kind=RESOURCECLAIMS):
    """A queue key is either a claim's ``namespace/name`` or the name of a DeviceTaintRule."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._evicted: Counter[str] = Counter()
        """The number of pods that each DeviceTaintRule has evicted, by the rule's name."""

    def watches(self) -> list[WatchedKind]:
        return [
            WatchedKind(
                RESOURCECLAIMS,
                self._keys_for_claim,
                {BY_POOL: index_claim_by_pool, BY_POOL_NAME: index_claim_by_pool_name},
            ),
            WatchedKind(RESOURCESLICES, self._keys_for_slice, {BY_POOL: index_slice_by_pool}),
            WatchedKind(DEVICETAINTRULES, self._keys_for_rule, {BY_POOL_NAME: index_rule_by_pool_name}),
        ]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {PODS: {}}

    def _keys_for_claim(self, old: View | None, new: View | None) -> Iterable[str]:
        reserved = new is None or new.status.get("reservedFor")
        rules = [rule.name for claim in (old, new) if claim is not None for rule in self._list_rules(claim)]
        return [*(own_keys(old, new) if reserved else ()), *rules]

    def _list_rules(self, claim: View) -> list[View]:
        """The DeviceTaintRules that select a device of the claim."""
        devices = [device_id(result) for result in allocation_results(claim.status.get("allocation"))]
        return [
            rule
            for pool in index_claim_by_pool_name(claim)
            for rule in self.cache(DEVICETAINTRULES).by_index(BY_POOL_NAME, pool)
            if any(taint_rule_selects(rule.spec, device) for device in devices)
        ]

    def _list_claims(self, rule: View) -> Sequence[View]:
        """The claims whose devices the rule may select."""
        return self.cache(RESOURCECLAIMS).by_index(BY_POOL_NAME, get_rule_pool(rule.spec))

    def _keys_for_slice(self, old: View | None, new: View | None) -> Iterable[str]:
        if new is None or NO_EXECUTE.encode() not in new.encoded.rest:
            return ()
        return [
            claim.key
            for pool in index_slice_by_pool(new)
            for claim in self.cache(RESOURCECLAIMS).by_index(BY_POOL, pool)
        ]

    def _keys_for_rule(self, old: View | None, new: View | None) -> Iterable[str]:
        if new is None or (old is not None and old.encoded.rest == new.encoded.rest):
            return own_keys(old, new)
        return [new.key, *(claim.key for claim in self._list_claims(new))]

    async def reconcile(self, key: str) -> Outcome:
        if "/" not in key:
            return await self._update_rule_status(key)
        claim = self.cache(RESOURCECLAIMS).get_key(key)
        evictions = list(self._iter_eviction_times(claim)) if claim is not None else []
        if claim is None or not evictions:
            self.queue.cancel_delay(key)
            return DONE
        now, first = self.now(), min(evict_at for evict_at, _ in evictions)
        if first > now:
            return requeue_after(first - now)
        rules = {rule for evict_at, rule in evictions if rule and evict_at <= now}
        outcome = DONE
        for consumer, view in self._list_consumer_pods(claim):
            if view is None or view.uid != consumer["uid"] or not get_pod_info(view).node:
                outcome = requeue_after(RECHECK_SECONDS)
            elif not view.deleting and not get_pod_info(view).finished:
                self.event(PODS, view, "DeviceTaintManagerEviction", "Marking for deletion")
                marking = await self._write_or_retry(key, PODS, build_disruption_patch(view, REASON, MESSAGE, now))
                if marking.retry:
                    return marking
                responses = await self.write(key, PODS, [delete(PODS, view.name, view.namespace, uid=view.uid)])
                if (failures := list_failed_writes(responses)) and failures[0][1] != "NotFound":
                    return retry(failures[0][2])
                self._evicted.update(rules)
                for rule in rules:
                    self.expect(rule, PODS, get_committed_revision(responses[0]))
                    self.queue.add_after(rule, RECHECK_SECONDS, ())
        return outcome

    def _list_consumer_pods(self, claim: View) -> list[tuple[Object, View | None]]:
        entries = claim.status.get("reservedFor") or ()
        pods = (
            consumer for consumer in entries if not consumer.get("apiGroup") and consumer["resource"] == PODS.resource
        )
        return [(consumer, self.cache(PODS).get(claim.namespace, consumer["name"])) for consumer in pods]

    def _iter_eviction_times(self, claim: View) -> Iterator[tuple[float, str]]:
        """Yields the eviction time and the DeviceTaintRule's name for each taint that evicts the claim's pods.

        The name is "" for a taint from a ResourceSlice.
        """
        rules = self._list_rules(claim)
        for result in allocation_results(claim.status.get("allocation")):
            device = device_id(result)
            taints = [(rule.spec["taint"], rule.name) for rule in rules if taint_rule_selects(rule.spec, device)]
            taints += [(taint, "") for taint in self._list_published_taints(device)]
            yield from (
                (evict_at, rule)
                for taint, rule in taints
                if (evict_at := compute_eviction_time(taint, result, self.correct_timestamp)) is not None
            )

    def _list_published_taints(self, device: DeviceId) -> list[Object]:
        slices = [view.spec for view in self.cache(RESOURCESLICES).by_index(BY_POOL, "/".join(device[:2]))]
        newest = max((spec["pool"].get("generation", 0) for spec in slices), default=0)
        current = (
            published
            for spec in slices
            if spec["pool"].get("generation", 0) == newest
            for published in _get_devices(spec)
        )
        return [
            taint for published in current if published["name"] == device[2] for taint in published.get("taints") or ()
        ]

    # the status of rules

    async def _update_rule_status(self, name: str) -> Outcome:
        rule = self.cache(DEVICETAINTRULES).get_key(name)
        if rule is None:
            self._evicted.pop(name, None)
            return DONE
        current, effect = rule.status.get("conditions") or [], rule.spec["taint"]["effect"]
        if (
            effect != NO_EXECUTE
            and (conditions.find(current, IN_PROGRESS) or {}).get("observedGeneration") == rule.generation
        ):
            return DONE
        reason, message = self._describe_rule_progress(rule)
        if evicted := self._evicted[name]:
            message = f"{message} {_format_count(evicted, 'pod')} evicted since starting the controller.".lstrip()
        condition = conditions.make(IN_PROGRESS, reason == "PodsPendingEviction", reason, message, self.now())
        desired = conditions.put(current, {**condition, "message": message, "observedGeneration": rule.generation})
        if desired == current:
            return DONE
        request = update_status(DEVICETAINTRULES, rule, {"conditions": desired})
        return await self._write_or_retry(name, DEVICETAINTRULES, request)

    def _describe_rule_progress(self, rule: View) -> tuple[str, str]:
        """The reason and the message of a rule's condition."""
        effect = rule.spec["taint"]["effect"]
        if effect not in (NO_EXECUTE, "None"):
            return "OtherEffect", "Eviction only happens for the NoExecute effect."
        allocated, pods = self._find_affected_by_rule(rule)
        namespaces = len({key.partition("/")[0] for key in pods})
        scope_text = "in 1 namespace" if namespaces == 1 else f"in {namespaces} different namespaces"
        if effect == NO_EXECUTE:
            if not pods:
                return "Completed" if self._evicted[rule.name] else "NotStarted", ""
            verb = "needs" if len(pods) == 1 else "need"
            return "PodsPendingEviction", f"{_format_count(len(pods), 'pod')} {verb} to be evicted {scope_text}."
        published = sum(
            taint_rule_selects(rule.spec, (view.spec["driver"], view.spec["pool"]["name"], device["name"]))
            for view in self.cache(RESOURCESLICES).list()
            for device in _get_devices(view.spec)
        )
        return "NoEffect", (
            f"{_format_count(published, 'published device')} selected. "
            f"{_format_count(allocated, 'allocated device')} selected. "
            f"{_format_count(len(pods), 'pod')} would be evicted {scope_text} if the effect was NoExecute. "
            "This information will not be updated again. Recreate the DeviceTaintRule to trigger an update."
        )

    def _find_affected_by_rule(self, rule: View) -> tuple[int, set[str]]:
        """The number of allocated devices that a rule selects, and the pods that it evicts if it is NoExecute."""
        taint, allocated, pods = {**rule.spec["taint"], "effect": NO_EXECUTE}, 0, set[str]()
        for claim in self._list_claims(rule):
            selected = [
                result
                for result in allocation_results(claim.status.get("allocation"))
                if taint_rule_selects(rule.spec, device_id(result))
            ]
            allocated += len(selected)
            if any(compute_eviction_time(taint, result) is not None for result in selected):
                pods.update(
                    view.key for _, view in self._list_consumer_pods(claim) if view is not None and not view.deleting
                )
        return allocated, pods


def _get_devices(spec: Object) -> Sequence[Object]:
    return spec.get("devices") or ()


def _format_count(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"
