"""Pods are deleted when a device of one of their claims has a NoExecute taint that the claim does not tolerate.

Taints are in ResourceSlices and in DeviceTaintRules. The condition ``EvictionInProgress`` of a rule tells what it does.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from orchestrator.api.devices.allocation import DeviceId, device_id, results, rule_selects, tolerates
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.client.cache import Index
from orchestrator.client.kinds import DEVICETAINTRULES, PODS, RESOURCECLAIMS, RESOURCESLICES, Kind
from orchestrator.client.requests import delete, update_status
from orchestrator.client.view import View
from orchestrator.controllers.machinery.controller import Controller
from orchestrator.controllers.machinery.keys import Watched, own_keys
from orchestrator.controllers.machinery.outcome import DONE, Outcome, refusals, requeue_after, retry
from orchestrator.controllers.machinery.pods import pod
from orchestrator.controllers.nodes.disruption_target import disrupted

REASON = "DeletionByDeviceTaintManager"
MESSAGE = "Device Taint manager: deleting due to NoExecute taint"
IN_PROGRESS = "EvictionInProgress"
NO_EXECUTE = "NoExecute"
BY_POOL = "pool"
"""The index of ResourceSlices and allocated claims by ``driver/pool``."""
AGAIN_SECONDS = 1.0
"""The delay before a pod that is not bound yet is looked at again."""


def slice_pools(view: View) -> Iterable[str]:
    return (f"{view.spec['driver']}/{view.spec['pool']['name']}",)


def claim_pools(view: View) -> Iterable[str]:
    return dict.fromkeys("/".join(device_id(each)[:2]) for each in results(view.status.get("allocation")))


def due(taint: Object, result: Object) -> float | None:
    """When a taint evicts the pods of an allocated device, in Unix seconds; None if never."""
    if taint.get("effect") != NO_EXECUTE:
        return None
    limits = [each.get("tolerationSeconds") for each in result.get("tolerations") or () if tolerates(each, taint)]
    if None in limits:
        return None
    added = parse_time(taint["timeAdded"]) if taint.get("timeAdded") else 0.0
    return added + max(0.0, float(min(limits, default=0)))


class DeviceTaintEviction(Controller, kind=RESOURCECLAIMS):
    """A queue key is either a claim's ``namespace/name`` or the name of a DeviceTaintRule."""

    def __init__(self, *args: Any, **options: Any) -> None:
        super().__init__(*args, **options)
        self._evicted: Counter[str] = Counter()
        """The number of pods that each DeviceTaintRule has evicted, by the rule's name."""

    def watches(self) -> list[Watched]:
        return [
            Watched(RESOURCECLAIMS, self._claim_keys, {BY_POOL: claim_pools}),
            Watched(RESOURCESLICES, self._slice_keys, {BY_POOL: slice_pools}),
            Watched(DEVICETAINTRULES, self._rule_keys),
        ]

    def reads(self) -> Mapping[Kind, Mapping[str, Index]]:
        return {PODS: {}}

    def _claim_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        reserved = new is not None and new.status.get("reservedFor")
        return [*(own_keys(old, new) if reserved else ()), *self.cache(DEVICETAINTRULES).keys()]

    def _slice_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        if new is None or NO_EXECUTE.encode() not in new.encoded.rest:
            return ()
        return [claim.key for pool in slice_pools(new) for claim in self.cache(RESOURCECLAIMS).by_index(BY_POOL, pool)]

    def _rule_keys(self, old: View | None, new: View | None) -> Iterable[str]:
        changed = new is not None and (old is None or old.encoded.rest != new.encoded.rest)
        return [*own_keys(old, new), *(self.cache(RESOURCECLAIMS).keys() if changed else ())]

    async def reconcile(self, key: str) -> Outcome:
        if "/" not in key:
            return await self._report(key)
        claim = self.cache(RESOURCECLAIMS).get_key(key)
        found = list(self._evictions(claim)) if claim is not None else []
        if claim is None or not found:
            return DONE
        now, first = self.now(), min(moment for moment, _ in found)
        if first > now:
            return requeue_after(first - now)
        rules = {rule for moment, rule in found if rule and moment <= now}
        outcome = DONE
        for consumer, view in self._consumers(claim):
            if view is None or view.uid != consumer["uid"] or not pod(view).node:
                outcome = requeue_after(AGAIN_SECONDS)
            elif not view.deleting and not pod(view).finished:
                self.event(PODS, view, "DeviceTaintManagerEviction", "Marking for deletion")
                await self.write(key, PODS, [disrupted(view, REASON, MESSAGE, now)])
                refused = refusals(await self.write(key, PODS, [delete(PODS, view.name, view.namespace, uid=view.uid)]))
                if refused and refused[0][1] != "NotFound":
                    return retry(refused[0][2])
                self._evicted.update(rules)
                for rule in rules:
                    self.queue.add_after(rule, AGAIN_SECONDS, ())
        return outcome

    def _consumers(self, claim: View) -> list[tuple[Object, View | None]]:
        entries = claim.status.get("reservedFor") or ()
        pods = (each for each in entries if not each.get("apiGroup") and each["resource"] == PODS.resource)
        return [(each, self.cache(PODS).get(claim.namespace, each["name"])) for each in pods]

    def _evictions(self, claim: View) -> Iterator[tuple[float, str]]:
        """Yields the eviction time and the DeviceTaintRule's name for each taint that evicts the claim's pods.

        The name is "" for a taint from a ResourceSlice.
        """
        rules = self.cache(DEVICETAINTRULES).list()
        for result in results(claim.status.get("allocation")):
            device = device_id(result)
            taints = [(rule.spec["taint"], rule.name) for rule in rules if rule_selects(rule.spec, device)]
            taints += [(taint, "") for taint in self._published_taints(device)]
            yield from ((moment, rule) for taint, rule in taints if (moment := due(taint, result)) is not None)

    def _published_taints(self, device: DeviceId) -> list[Object]:
        slices = [view.spec for view in self.cache(RESOURCESLICES).by_index(BY_POOL, "/".join(device[:2]))]
        newest = max((spec["pool"].get("generation", 0) for spec in slices), default=0)
        current = (each for spec in slices if spec["pool"].get("generation", 0) == newest for each in _devices(spec))
        return [taint for each in current if each["name"] == device[2] for taint in each.get("taints") or ()]

    # the status of rules

    async def _report(self, name: str) -> Outcome:
        rule = self.cache(DEVICETAINTRULES).get_key(name)
        if rule is None:
            self._evicted.pop(name, None)
            return DONE
        held, effect = rule.status.get("conditions") or [], rule.spec["taint"]["effect"]
        if (
            effect != NO_EXECUTE
            and (conditions.find(held, IN_PROGRESS) or {}).get("observedGeneration") == rule.generation
        ):
            return DONE
        reason, message = self._progress(rule)
        if evicted := self._evicted[name]:
            message = f"{message} {_counted(evicted, 'pod')} evicted since starting the controller.".lstrip()
        made = conditions.make(IN_PROGRESS, reason == "PodsPendingEviction", reason, message, self.now())
        wanted = conditions.put(held, {**made, "message": message, "observedGeneration": rule.generation})
        if wanted == held:
            return DONE
        request = update_status(DEVICETAINTRULES, rule, {"conditions": wanted})
        refused = refusals(await self.write(name, DEVICETAINTRULES, [request]))
        return retry(refused[0][2]) if refused and refused[0][1] != "NotFound" else DONE

    def _progress(self, rule: View) -> tuple[str, str]:
        """The reason and the message of a rule's condition."""
        effect = rule.spec["taint"]["effect"]
        if effect not in (NO_EXECUTE, "None"):
            return "OtherEffect", "Eviction only happens for the NoExecute effect."
        allocated, pods = self._affected(rule)
        namespaces = len({key.partition("/")[0] for key in pods})
        where = "in 1 namespace" if namespaces == 1 else f"in {namespaces} different namespaces"
        if effect == NO_EXECUTE:
            if not pods:
                return "Completed" if self._evicted[rule.name] else "NotStarted", ""
            verb = "needs" if len(pods) == 1 else "need"
            return "PodsPendingEviction", f"{_counted(len(pods), 'pod')} {verb} to be evicted {where}."
        published = sum(
            rule_selects(rule.spec, (view.spec["driver"], view.spec["pool"]["name"], each["name"]))
            for view in self.cache(RESOURCESLICES).list()
            for each in _devices(view.spec)
        )
        return "NoEffect", (
            f"{_counted(published, 'published device')} selected. {_counted(allocated, 'allocated device')} selected. "
            f"{_counted(len(pods), 'pod')} would be evicted {where} if the effect was NoExecute. "
            "This information will not be updated again. Recreate the DeviceTaintRule to trigger an update."
        )

    def _affected(self, rule: View) -> tuple[int, set[str]]:
        """The number of allocated devices that a rule selects, and the pods that it evicts if it is NoExecute."""
        taint, allocated, pods = {**rule.spec["taint"], "effect": NO_EXECUTE}, 0, set[str]()
        for claim in self.cache(RESOURCECLAIMS).list():
            own = [each for each in results(claim.status.get("allocation")) if rule_selects(rule.spec, device_id(each))]
            allocated += len(own)
            if any(due(taint, each) is not None for each in own):
                pods.update(view.key for _, view in self._consumers(claim) if view is not None and not view.deleting)
        return allocated, pods


def _devices(spec: Object) -> Sequence[Object]:
    return spec.get("devices") or ()


def _counted(count: int, noun: str) -> str:
    return f"{count} {noun}{'' if count == 1 else 's'}"
