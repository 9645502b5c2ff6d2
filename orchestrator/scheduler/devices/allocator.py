"""The search for devices that satisfy the unallocated claims of a pod on one node.

It goes through the requests in order, tries the options of each in order and the devices in the order of the offer,
and backtracks. So it finds the same allocation as kube-scheduler, and finds one whenever one exists.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from orchestrator.api.devices.allocation import MAX_DEVICES, tolerates
from orchestrator.apimachinery.encoded import Object
from orchestrator.scheduler.devices.capacity import Consumed, consumption, total
from orchestrator.scheduler.devices.claims import Claim, Option
from orchestrator.scheduler.devices.inventory import Device, Offer, PoolId
from orchestrator.scheduler.devices.usage import Usage

MAX_POD_DEVICES = 256
"""The most devices for all claims of one pod. The search is recursive, with up to two stack frames per device."""


class AllocationError(Exception):
    """A claim or a class is at fault, such as by a selector that fails. The pod is not placed on any node."""


class TooLong(Exception):
    """The search has reached its limit of attempts to take a device."""


class Pick(NamedTuple):
    """A device that the search picked for one alternative of a request. ``claim`` is the index of the claim."""

    claim: int
    option: Option
    device: Device
    consumed: Consumed
    error: str = ""
    """A selector fails for the device. This counts only if the search gets to the device."""


class Search:
    """One search. Does not change its arguments. Every class that the claims name must exist."""

    def __init__(self, claims: Sequence[Claim], offer: Offer, classes: Mapping[str, Object], usage: Usage) -> None:
        self._claims = claims
        self._offer = offer
        self._classes = classes
        self._usage = usage
        self._requests: list[list[list[Pick]]] = []
        """For each request of each claim, the candidates of each option that has enough of them."""
        self._picks: list[Pick] = []
        self._by_device: dict[Device, list[Pick]] = {}
        self._by_claim: list[list[Pick]] = [[] for _ in claims]
        self._counters: dict[PoolId, Counter[tuple[str, str]]] = {}
        """The remaining amounts of each pool's shared counters, computed when first needed."""
        self._steps = 0

    def run(self, steps: int) -> list[Pick] | None:
        """The devices for all claims; None if there are none. Raises AllocationError, and TooLong after ``steps``
        attempts to take a device."""
        self._steps = steps
        least = sum(self._prepare(index) for index in range(len(self._claims)))
        if least > MAX_POD_DEVICES or len(self._requests) > MAX_POD_DEVICES:
            raise AllocationError(f"the claims of the pod ask for more than {MAX_POD_DEVICES} devices")
        if not all(self._requests) or self._too_few():
            return None
        return self._picks if self._satisfy(0) else None

    # candidates

    def _prepare(self, index: int) -> int:
        """Finds the candidates for a claim. Returns the least number of devices that it needs."""
        claim, least = self._claims[index], 0
        for options in claim.requests:
            found = [self._candidates(index, option) for option in options]
            counts = [option.count or len(picks) for option, picks in zip(options, found, strict=True)]
            if least + min(counts) > MAX_DEVICES:
                text = f"adding {min(counts)} devices exceeds the claim limit of {MAX_DEVICES}"
                raise self._error(index, options[0].request, f"{text}, with {least} already accounted for")
            least += min(counts)
            self._requests.append(
                [picks for picks, count in zip(found, counts, strict=True) if 0 < count <= len(picks)]
            )
        return least

    def _candidates(self, index: int, option: Option) -> list[Pick]:
        """The devices that match an option. Allocated devices are included only in the allocation mode ``All``."""
        every = option.count is None
        for pool in self._offer.pools.values() if every else ():
            if not (pool.complete and pool.valid):
                state = "invalid" if pool.complete else "being updated"
                text = f"asks for all devices, but resource pool {'/'.join(pool.id)} is currently {state}"
                raise self._error(index, option.name, text)
        found: list[Pick] = []
        for device in self._offer.devices:
            if not every and not self._is_free(option, device):
                continue
            answer = self._selected(index, option, device)
            if isinstance(answer, str):
                found.append(Pick(index, option, device, {}, answer))
            elif answer and (consumed := consumption(option.spec, device.spec)) is not None:
                found.append(Pick(index, option, device, consumed))
        error = next((pick.error for pick in found if pick.error), "")
        if error and len(found) <= (option.count or len(found)):
            raise AllocationError(error)
        return found

    def _selected(self, index: int, option: Option, device: Device) -> bool | str:
        of_class = self._classes[option.device_class]["spec"]
        for source in (of_class, option.spec):
            for number, selector in enumerate(source.get("selectors") or ()):
                answer = device.selected_by(selector["cel"]["expression"])
                if isinstance(answer, str):
                    who = f"class {option.device_class}" if source is of_class else f"claim {self._claims[index].key}"
                    return f"{who}: selector #{number} on device {device}: {answer}"
                if not answer:
                    return False
        return True

    def _is_free(self, option: Option, device: Device) -> bool:
        if option.admin:
            return True
        return device.id not in self._usage.exclusive if device.shared else not self._usage.in_use(device.id)

    def _too_few(self) -> bool:
        """Whether the requests together need more devices than there are, which the search is slow to find out."""
        needed, devices = 0, set[Device]()
        for options in self._requests:
            picks = [pick for candidates in options for pick in candidates]
            if not any(pick.option.admin or pick.device.shared or pick.error for pick in picks):
                needed += min(candidates[0].option.count or len(candidates) for candidates in options)
                devices.update(pick.device for pick in picks)
        return needed > len(devices)

    def _error(self, index: int, request: str, text: str) -> AllocationError:
        return AllocationError(f"claim {self._claims[index].key}, request {request}: {text}")

    # the search

    def _satisfy(self, request: int) -> bool:
        """Whether this request and all later ones got their devices."""
        if request == len(self._requests):
            return True
        for candidates in self._requests[request]:
            first = candidates[0]
            count = first.option.count or len(candidates)
            fits = len(self._by_claim[first.claim]) + count <= MAX_DEVICES
            if fits and len(self._picks) + count <= MAX_POD_DEVICES and self._choose(request, candidates, 0, count):
                return True
        return False

    def _choose(self, request: int, candidates: Sequence[Pick], start: int, left: int) -> bool:
        if not left:
            return self._satisfy(request + 1)
        for place in range(start, len(candidates) - left + 1):
            pick = candidates[place]
            self._steps -= 1
            if self._steps < 0:
                raise TooLong
            if self._may_take(pick):
                self._take(pick)
                if self._choose(request, candidates, place + 1, left - 1):
                    return True
                self._put_back(pick)
        return False

    def _may_take(self, pick: Pick) -> bool:
        option, device = pick.option, pick.device
        others = self._by_device.get(device, ())
        if not device.shared and any(not option.admin or other.claim == pick.claim for other in others):
            return False
        if pick.error:
            raise AllocationError(pick.error)
        tolerations = option.spec.get("tolerations") or ()
        if not all(any(tolerates(each, taint) for each in tolerations) for taint in device.taints):
            return False
        if not self._is_free(option, device) or (device.shared and not self._has_capacity(pick, others)):
            return False
        if self._draws_counters(device):
            left = self._counters_left(device)
            if any(amount > left[name] for name, amount in device.counters.items()):
                return False
        if self._meets_constraints(pick):
            return True
        if option.count is None:
            text = f"cannot add device {device} because a claim constraint would not be satisfied"
            raise self._error(pick.claim, option.name, text)
        return False

    def _take(self, pick: Pick) -> None:
        if self._draws_counters(pick.device):
            self._counters_left(pick.device).subtract(pick.device.counters)
        self._picks.append(pick)
        self._by_claim[pick.claim].append(pick)
        self._by_device.setdefault(pick.device, []).append(pick)

    def _put_back(self, pick: Pick) -> None:
        for picks in (self._picks, self._by_claim[pick.claim], self._by_device[pick.device]):
            picks.pop()
        if self._draws_counters(pick.device):
            self._counters_left(pick.device).update(pick.device.counters)

    def _has_capacity(self, pick: Pick, others: Sequence[Pick]) -> bool:
        used, capacities = self._usage.consumed(pick.device.id), pick.device.spec.get("capacity") or {}
        return all(
            used[name] + sum(each.consumed[name].nanos for each in (pick, *others)) <= total(capacity).nanos
            for name, capacity in capacities.items()
        )

    def _draws_counters(self, device: Device) -> bool:
        """Whether taking the device consumes shared counters. Only the first claim that uses a device consumes them."""
        return bool(device.counters) and not self._by_device.get(device) and not self._usage.in_use(device.id)

    def _counters_left(self, device: Device) -> Counter[tuple[str, str]]:
        pool = self._offer.pools[device.id[:2]]
        if pool.id not in self._counters:
            left = self._counters[pool.id] = Counter(pool.counters)
            for other in pool.devices:
                if self._usage.in_use(other.id):
                    left.subtract(other.counters)
        return self._counters[pool.id]

    def _meets_constraints(self, pick: Pick) -> bool:
        for constraint in self._claims[pick.claim].devices.get("constraints") or ():
            names = constraint.get("requests")
            if not pick.option.named_in(names):
                continue
            same = constraint.get("matchAttribute")
            name = same or constraint["distinctAttribute"]
            value = pick.device.attribute(name)
            others = (each.device.attribute(name) for each in self._by_claim[pick.claim] if each.option.named_in(names))
            if value is None or any((other == value) != bool(same) for other in others):
                return False
        return True
