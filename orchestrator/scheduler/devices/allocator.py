"""The search for devices that satisfy the unallocated claims of a pod on one node.

It goes through the requests in order, tries the options of each in order and the devices in the order of the offer,
and backtracks. So it finds the same allocation as kube-scheduler, and finds one whenever one exists.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from orchestrator.api.groups.devices.allocation import MAX_DEVICES, tolerates
from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.devices.capacity import ConsumedCapacity, compute_consumption, total_capacity
from orchestrator.scheduler.devices.claims import DeviceClaim, RequestOption
from orchestrator.scheduler.devices.inventory import Device, NodeDevices, PoolId
from orchestrator.scheduler.devices.usage import DeviceUsage

MAX_POD_DEVICES = 256
"""The most devices for all claims of one pod. The search is recursive, with up to two stack frames per device."""


class AllocationError(Exception):
    """A claim or a class is invalid, for example because a selector fails. The pod is not placed on any node."""


class StepLimitExceeded(Exception):
    """The search has reached its limit of attempts to take a device."""


class DevicePick(NamedTuple):
    """A device that the search picked for one alternative of a request. ``claim`` is the index of the claim."""

    claim: int
    option: RequestOption
    device: Device
    consumed: ConsumedCapacity
    error: str = ""
    """A selector fails for the device. This counts only if the search gets to the device."""


class DeviceSearch:
    """One search. Does not change its arguments. Every class that the claims name must exist."""

    def __init__(
        self, claims: Sequence[DeviceClaim], offer: NodeDevices, classes: Mapping[str, Object], usage: DeviceUsage
    ) -> None:
        self._claims = claims
        self._offer = offer
        self._classes = classes
        self._usage = usage
        self._requests: list[list[list[DevicePick]]] = []
        """For each request of each claim, the candidates of each option that has enough of them."""
        self._picks: list[DevicePick] = []
        self._by_device: dict[Device, list[DevicePick]] = {}
        self._by_claim: list[list[DevicePick]] = [[] for _ in claims]
        self._counters: dict[PoolId, Counter[tuple[str, str]]] = {}
        """The remaining amounts of each pool's shared counters, computed when first needed."""
        self._steps_remaining = 0

    def run(self, steps: int) -> list[DevicePick] | None:
        """The devices for all claims; None if there are none. Raises AllocationError, and StepLimitExceeded after
        ``steps`` attempts to take a device."""
        self._steps_remaining = steps
        min_devices = sum(self._prepare_claim(index) for index in range(len(self._claims)))
        if min_devices > MAX_POD_DEVICES or len(self._requests) > MAX_POD_DEVICES:
            raise AllocationError(f"the claims of the pod ask for more than {MAX_POD_DEVICES} devices")
        if not all(self._requests) or self._has_too_few_devices():
            return None
        return self._picks if self._satisfy_requests(0) else None

    # candidates

    def _prepare_claim(self, index: int) -> int:
        """Finds the candidates for a claim. Returns the least number of devices that it needs."""
        claim, min_devices = self._claims[index], 0
        for options in claim.requests:
            candidates = [self._find_candidates(index, option) for option in options]
            counts = [option.count or len(picks) for option, picks in zip(options, candidates, strict=True)]
            if min_devices + min(counts) > MAX_DEVICES:
                text = f"adding {min(counts)} devices exceeds the claim limit of {MAX_DEVICES}"
                raise self._request_error(
                    index, options[0].request, f"{text}, with {min_devices} already accounted for"
                )
            min_devices += min(counts)
            self._requests.append(
                [picks for picks, count in zip(candidates, counts, strict=True) if 0 < count <= len(picks)]
            )
        return min_devices

    def _find_candidates(self, index: int, option: RequestOption) -> list[DevicePick]:
        """The devices that match an option. Allocated devices are included only in the allocation mode ``All``."""
        wants_all = option.count is None
        for pool in self._offer.pools.values() if wants_all else ():
            if not (pool.complete and pool.valid):
                state = "invalid" if pool.complete else "being updated"
                text = f"asks for all devices, but resource pool {'/'.join(pool.id)} is currently {state}"
                raise self._request_error(index, option.name, text)
        candidates: list[DevicePick] = []
        for device in self._offer.devices:
            if not wants_all and not self._is_free(option, device):
                continue
            selected = self._evaluate_selectors(index, option, device)
            if isinstance(selected, str):
                candidates.append(DevicePick(index, option, device, {}, selected))
            elif selected and (consumed := compute_consumption(option.spec, device.spec)) is not None:
                candidates.append(DevicePick(index, option, device, consumed))
        error = next((pick.error for pick in candidates if pick.error), "")
        if error and len(candidates) <= (option.count or len(candidates)):
            raise AllocationError(error)
        return candidates

    def _evaluate_selectors(self, index: int, option: RequestOption, device: Device) -> bool | str:
        class_spec = self._classes[option.device_class]["spec"]
        for source in (class_spec, option.spec):
            for number, selector in enumerate(source.get("selectors") or ()):
                selected = device.evaluate_selector(selector["cel"]["expression"])
                if isinstance(selected, str):
                    origin = (
                        f"class {option.device_class}" if source is class_spec else f"claim {self._claims[index].key}"
                    )
                    return f"{origin}: selector #{number} on device {device}: {selected}"
                if not selected:
                    return False
        return True

    def _is_free(self, option: RequestOption, device: Device) -> bool:
        if option.admin:
            return True
        return device.id not in self._usage.exclusive if device.shared else not self._usage.is_in_use(device.id)

    def _has_too_few_devices(self) -> bool:
        """Whether the requests together need more devices than there are, which the search is slow to find out."""
        needed, devices = 0, set[Device]()
        for options in self._requests:
            picks = [pick for candidates in options for pick in candidates]
            if not any(pick.option.admin or pick.device.shared or pick.error for pick in picks):
                needed += min(candidates[0].option.count or len(candidates) for candidates in options)
                devices.update(pick.device for pick in picks)
        return needed > len(devices)

    def _request_error(self, index: int, request: str, text: str) -> AllocationError:
        return AllocationError(f"claim {self._claims[index].key}, request {request}: {text}")

    # the search

    def _satisfy_requests(self, request: int) -> bool:
        """Whether this request and all later ones got their devices."""
        if request == len(self._requests):
            return True
        for candidates in self._requests[request]:
            first = candidates[0]
            count = first.option.count or len(candidates)
            fits = len(self._by_claim[first.claim]) + count <= MAX_DEVICES
            if (
                fits
                and len(self._picks) + count <= MAX_POD_DEVICES
                and self._choose_devices(request, candidates, 0, count)
            ):
                return True
        return False

    def _choose_devices(self, request: int, candidates: Sequence[DevicePick], start: int, remaining: int) -> bool:
        if not remaining:
            return self._satisfy_requests(request + 1)
        for index in range(start, len(candidates) - remaining + 1):
            pick = candidates[index]
            self._steps_remaining -= 1
            if self._steps_remaining < 0:
                raise StepLimitExceeded
            if self._can_take_device(pick):
                self._take_device(pick)
                if self._choose_devices(request, candidates, index + 1, remaining - 1):
                    return True
                self._release_device(pick)
        return False

    def _can_take_device(self, pick: DevicePick) -> bool:
        option, device = pick.option, pick.device
        others = self._by_device.get(device, ())
        if not device.shared and any(not option.admin or other.claim == pick.claim for other in others):
            return False
        if pick.error:
            raise AllocationError(pick.error)
        tolerations = option.spec.get("tolerations") or ()
        if not all(any(tolerates(toleration, taint) for toleration in tolerations) for taint in device.taints):
            return False
        if not self._is_free(option, device) or (device.shared and not self._has_capacity(pick, others)):
            return False
        if self._consumes_counters(device):
            remaining = self._remaining_counters(device)
            if any(amount > remaining[name] for name, amount in device.counters.items()):
                return False
        if self._meets_constraints(pick):
            return True
        if option.count is None:
            text = f"cannot add device {device} because a claim constraint would not be satisfied"
            raise self._request_error(pick.claim, option.name, text)
        return False

    def _take_device(self, pick: DevicePick) -> None:
        if self._consumes_counters(pick.device):
            self._remaining_counters(pick.device).subtract(pick.device.counters)
        self._picks.append(pick)
        self._by_claim[pick.claim].append(pick)
        self._by_device.setdefault(pick.device, []).append(pick)

    def _release_device(self, pick: DevicePick) -> None:
        for picks in (self._picks, self._by_claim[pick.claim], self._by_device[pick.device]):
            picks.pop()
        if self._consumes_counters(pick.device):
            self._remaining_counters(pick.device).update(pick.device.counters)

    def _has_capacity(self, pick: DevicePick, others: Sequence[DevicePick]) -> bool:
        used, capacities = self._usage.consumed_capacity(pick.device.id), pick.device.spec.get("capacity") or {}
        return all(
            used[name] + sum(user.consumed[name].nanos for user in (pick, *others)) <= total_capacity(capacity).nanos
            for name, capacity in capacities.items()
        )

    def _consumes_counters(self, device: Device) -> bool:
        """Whether taking the device consumes shared counters. Only the first claim that uses a device consumes them."""
        return bool(device.counters) and not self._by_device.get(device) and not self._usage.is_in_use(device.id)

    def _remaining_counters(self, device: Device) -> Counter[tuple[str, str]]:
        pool = self._offer.pools[device.id[:2]]
        if pool.id not in self._counters:
            remaining = self._counters[pool.id] = Counter(pool.counters)
            for other in pool.devices:
                if self._usage.is_in_use(other.id):
                    remaining.subtract(other.counters)
        return self._counters[pool.id]

    def _meets_constraints(self, pick: DevicePick) -> bool:
        for constraint in self._claims[pick.claim].devices.get("constraints") or ():
            names = constraint.get("requests")
            if not pick.option.is_named_in(names):
                continue
            match_attribute = constraint.get("matchAttribute")
            name = match_attribute or constraint["distinctAttribute"]
            values = pick.device.get_attribute_values(name)
            others = (
                earlier.device.get_attribute_values(name)
                for earlier in self._by_claim[pick.claim]
                if earlier.option.is_named_in(names)
            )
            if not (
                values.intersection(*others) if match_attribute else values and all(map(values.isdisjoint, others))
            ):
                return False
        return True
