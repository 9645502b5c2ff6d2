"""The devices that drivers publish, by pool, and those that each node can reach."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from orchestrator.api.devices.allocation import DeviceId, rule_selects
from orchestrator.api.devices.selectors import device_variable, selects
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.scheduler.node_facts import NodeFacts
from orchestrator.scheduler.node_selector import NodeTerm, matches_labels, node_term
from orchestrator.scheduler.terms import Labels

IMPLICIT_RESOURCE = "deviceclass.resource.kubernetes.io/"
"""Every DeviceClass provides an extended resource whose name is this prefix plus the name of the class."""
MAX_ANSWERS = 64
"""The most results of CEL selectors that are cached for one device."""
ANY_NODE = ""

PoolId = tuple[str, str]
"""(driver, pool)"""
Counters = dict[tuple[str, str], int]
"""Amounts in nano-units by (counter set, counter)."""


def selector_terms(selector: Object | None) -> tuple[NodeTerm, ...] | None:
    """The terms of a NodeSelector; None, which matches every node, if there is no selector."""
    return None if selector is None else tuple(node_term(term) for term in selector.get("nodeSelectorTerms") or ())


@dataclass(frozen=True, slots=True)
class Reach:
    """The nodes from which a slice or a device can be used."""

    node: str
    selector: Object | None
    terms: tuple[NodeTerm, ...] | None

    @classmethod
    def of(cls, holder: Object) -> Reach:
        selector = holder.get("nodeSelector")
        return cls(holder.get("nodeName") or "", selector, selector_terms(selector))

    def includes(self, node: NodeFacts) -> bool:
        return self.node == node.name if self.node else matches_labels({}, self.terms, node.name, node.labels)


@dataclass(slots=True, eq=False)
class Device:
    id: DeviceId
    spec: Object
    reach: Reach
    taints: tuple[Object, ...]
    """The NoSchedule and NoExecute taints of the device, including those from DeviceTaintRules."""
    counters: Counters
    shared: bool
    """``allowMultipleAllocations``"""
    _answers: dict[str, bool | str] = field(default_factory=dict)

    def __str__(self) -> str:
        return "/".join(self.id)

    def selected_by(self, expression: str) -> bool | str:
        """The result of a CEL selector, or the message of its error."""
        answer = self._answers.get(expression)
        if answer is None:
            if len(self._answers) >= MAX_ANSWERS:
                self._answers.clear()
            answer = self._answers[expression] = selects(expression, device_variable(self.id[0], self.spec))
        return answer

    def attribute(self, name: str) -> Object | None:
        """The attribute with this fully qualified name. A driver may leave out its own domain."""
        attributes = self.spec.get("attributes") or {}
        domain, _, short = name.partition("/")
        found: Object | None = attributes.get(name) or (attributes.get(short) if domain == self.id[0] else None)
        return found


@dataclass(frozen=True, slots=True, eq=False)
class Pool:
    """The newest generation of a pool. Devices of an incomplete or invalid pool are not allocated."""

    id: PoolId
    reaches: tuple[Reach, ...]
    devices: tuple[Device, ...]
    counters: Counters
    complete: bool
    valid: bool


@dataclass(frozen=True, slots=True, eq=False)
class Offer:
    """The devices that one node can reach, in the order in which they are tried. Rebuilt when the inventory changes."""

    labels: Labels
    pools: dict[PoolId, Pool]
    devices: tuple[Device, ...]


class Inventory:
    def __init__(self) -> None:
        self.classes: dict[str, Object] = {}
        """DeviceClasses by name."""
        self.extended: dict[str, str] = {}
        """The name of the class that provides each extended resource."""
        self._rules: dict[str, Object] = {}
        self._slices: dict[PoolId, dict[str, Object]] = {}
        self._pool_of: dict[str, PoolId] = {}
        self._near: dict[str, Counter[PoolId]] = {}
        """The number of slices of each pool by ``nodeName``, which may be ``ANY_NODE``."""
        self._pools: dict[PoolId, Pool] = {}
        self._offers: dict[str, Offer] = {}

    def set_class(self, name: str, obj: Object | None) -> None:
        _put(self.classes, name, obj)
        self.extended = {IMPLICIT_RESOURCE + name: name for name in self.classes}
        # Of several classes for one resource the newest counts, and of equally new ones the first by name.
        by_name = sorted(self.classes, reverse=True)
        for each in sorted(by_name, key=lambda each: self.classes[each]["metadata"].get("creationTimestamp") or ""):
            if resource := self.classes[each]["spec"].get("extendedResourceName"):
                self.extended[resource] = each
        self.forget_offers()

    def set_rule(self, name: str, spec: Object | None) -> None:
        if self._rules.get(name) != spec:
            _put(self._rules, name, spec)
            self._pools.clear()
            self.forget_offers()

    def set_slice(self, name: str, spec: Object | None) -> None:
        if name in self._pool_of:
            self._remove_slice(name)
        if spec is not None:
            pool = self._pool_of[name] = (spec["driver"], spec["pool"]["name"])
            self._slices.setdefault(pool, {})[name] = spec
            self._near.setdefault(spec.get("nodeName") or ANY_NODE, Counter())[pool] += 1
            self._pools.pop(pool, None)
        self.forget_offers()

    def _remove_slice(self, name: str) -> None:
        pool = self._pool_of.pop(name)
        node = self._slices[pool].pop(name).get("nodeName") or ANY_NODE
        self._near[node] -= Counter([pool])
        self._pools.pop(pool, None)
        if not self._near[node]:
            del self._near[node]
        if not self._slices[pool]:
            del self._slices[pool]

    def forget_offers(self) -> None:
        self._offers.clear()

    def offer(self, node: NodeFacts) -> Offer:
        offer = self._offers.get(node.name)
        if offer is None or offer.labels != node.labels:
            near = map(self._pool, {*self._near.get(node.name, ()), *self._near.get(ANY_NODE, ())})
            pools = sorted((pool for pool in near if any(each.includes(node) for each in pool.reaches)), key=_order)
            usable = (device for pool in pools if pool.complete and pool.valid for device in pool.devices)
            devices = tuple(device for device in usable if device.reach.includes(node))
            offer = self._offers[node.name] = Offer(node.labels, {pool.id: pool for pool in pools}, devices)
        return offer

    def _pool(self, id: PoolId) -> Pool:
        if id not in self._pools:
            slices = [spec for _, spec in sorted(self._slices[id].items())]
            self._pools[id] = _pool(id, slices, list(self._rules.values()))
        return self._pools[id]


def _put(holder: dict[str, Object], name: str, value: Object | None) -> None:
    if value is None:
        holder.pop(name, None)
    else:
        holder[name] = value


def _order(pool: Pool) -> tuple[bool, PoolId]:
    """The sort key of a pool: pools without binding conditions come first, since their devices are ready at once."""
    return any(device.spec.get("bindingConditions") for device in pool.devices), pool.id


def _pool(id: PoolId, slices: Sequence[Object], rules: Sequence[Object]) -> Pool:
    newest = max(spec["pool"].get("generation", 0) for spec in slices)
    slices = [spec for spec in slices if spec["pool"].get("generation", 0) == newest]
    devices: list[Device] = []
    reaches: list[Reach] = []
    for spec in slices:
        common = None if spec.get("perDeviceNodeSelection") else Reach.of(spec)
        own = [_device(id, each, common or Reach.of(each), rules) for each in spec.get("devices") or ()]
        devices += own
        reaches += [common] if common else [device.reach for device in own]
    sets = [each for spec in slices for each in spec.get("sharedCounters") or ()]
    counters = _counters(sets, "name")
    valid = (
        len({device.id for device in devices}) == len(devices)
        and len({each["name"] for each in sets}) == len(sets)
        and all(device.counters.keys() <= counters.keys() for device in devices)
    )
    complete = len(slices) == slices[0]["pool"].get("resourceSliceCount")
    return Pool(id, tuple(reaches), tuple(devices), counters, complete, valid)


def _device(pool: PoolId, spec: Object, reach: Reach, rules: Sequence[Object]) -> Device:
    id = (*pool, spec["name"])
    taints = [*(spec.get("taints") or ()), *(rule["taint"] for rule in rules if rule_selects(rule, id))]
    barring = tuple(taint for taint in taints if taint.get("effect") in ("NoSchedule", "NoExecute"))
    counters = _counters(spec.get("consumesCounters") or (), "counterSet")
    return Device(id, spec, reach, barring, counters, bool(spec.get("allowMultipleAllocations")))


def _counters(sets: Iterable[Object], named_by: str) -> Counters:
    return {
        (each[named_by], name): Quantity.parse(counter.get("value") or 0).nanos
        for each in sets
        for name, counter in (each.get("counters") or {}).items()
    }
