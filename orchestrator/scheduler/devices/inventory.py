"""The devices that drivers publish, by pool, and those that each node can reach."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field

from orchestrator.api.groups.devices.allocation import IMPLICIT_RESOURCE, DeviceId, get_rule_pool, taint_rule_selects
from orchestrator.api.groups.devices.selectors import build_device_variable, evaluate_selector
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.node_terms import NodeTerm, matches_node, parse_node_term
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.scheduler.constraints.label_index import AnchorIndex
from orchestrator.scheduler.constraints.node_selector import NodeAnchor, list_term_anchors
from orchestrator.scheduler.constraints.terms import Labels
from orchestrator.scheduler.node_info import NodeInfo

MAX_SELECTOR_RESULTS = 64
"""The most results of CEL selectors that are cached for one device."""
ANY_NODE = ""

PoolId = tuple[str, str]
"""(driver, pool)"""
CounterAmounts = dict[tuple[str, str], int]
"""Amounts in nano-units by (counter set, counter)."""


def parse_selector_terms(selector: Object | None) -> tuple[NodeTerm, ...] | None:
    """The terms of a NodeSelector; None, which matches every node, if there is no selector."""
    return (
        None if selector is None else tuple(parse_node_term(term) for term in selector.get("nodeSelectorTerms") or ())
    )


@dataclass(frozen=True, slots=True)
class NodeScope:
    """The nodes from which a slice or a device can be used."""

    node: str
    selector: Object | None
    terms: tuple[NodeTerm, ...] | None

    @classmethod
    def from_spec(cls, spec: Object) -> NodeScope:
        selector = spec.get("nodeSelector")
        return cls(spec.get("nodeName") or "", selector, parse_selector_terms(selector))

    def includes(self, node: NodeInfo) -> bool:
        return self.node == node.name if self.node else matches_node({}, self.terms, node.name, node.labels)


@dataclass(slots=True, eq=False)
class Device:
    id: DeviceId
    spec: Object
    node_scope: NodeScope
    taints: tuple[Object, ...]
    """The NoSchedule and NoExecute taints of the device, including those from DeviceTaintRules."""
    counters: CounterAmounts
    shared: bool
    """``allowMultipleAllocations``"""
    skipped_operations: Sequence[str] = ()
    """The ``skipNodeOperations`` of the device's slice."""
    _selector_results: dict[str, bool | str] = field(default_factory=dict)

    def __str__(self) -> str:
        return "/".join(self.id)

    def evaluate_selector(self, expression: str) -> bool | str:
        """The result of a CEL selector, or the message of its error."""
        result = self._selector_results.get(expression)
        if result is None:
            if len(self._selector_results) >= MAX_SELECTOR_RESULTS:
                self._selector_results.clear()
            result = self._selector_results[expression] = evaluate_selector(
                expression, build_device_variable(self.id[0], self.spec)
            )
        return result

    def get_attribute_values(self, name: str) -> set[tuple[str, object]]:
        """The types and values of the attribute with this fully qualified name. A driver may leave out its own domain.

        A single value is treated as a list of one value. A missing attribute has no values.
        """
        attributes = self.spec.get("attributes") or {}
        domain, _, short = name.partition("/")
        attribute = attributes.get(name) or (attributes.get(short) if domain == self.id[0] else None) or {}
        return {
            (value_type.removesuffix("s"), item)
            for value_type, value in attribute.items()
            for item in (value if isinstance(value, list) else (value,))
        }


@dataclass(frozen=True, slots=True, eq=False)
class DevicePool:
    """The newest generation of a pool. Devices of an incomplete or invalid pool are not allocated."""

    id: PoolId
    node_scopes: tuple[NodeScope, ...]
    devices: tuple[Device, ...]
    counters: CounterAmounts
    complete: bool
    valid: bool


@dataclass(frozen=True, slots=True, eq=False)
class NodeDevices:
    """The devices that one node can reach, in the order in which they are tried. Rebuilt when the inventory changes."""

    labels: Labels
    pools: dict[PoolId, DevicePool]
    devices: tuple[Device, ...]


class DeviceInventory:
    def __init__(self, report_change: Callable[[Iterable[NodeAnchor]], None]) -> None:
        """``report_change`` gets the nodes on which a search for devices may have a new result."""
        self._report_change = report_change
        self.classes: dict[str, Object] = {}
        """DeviceClasses by name."""
        self.extended: dict[str, str] = {}
        """The name of the class that provides each extended resource."""
        self._rules: dict[str, Object] = {}
        self._rules_by_pool: AnchorIndex[str] = AnchorIndex()
        """The names of the rules by the name of the pool that they select, which is "" for any pool."""
        self._slices: dict[PoolId, dict[str, Object]] = {}
        self._pools_by_name: AnchorIndex[PoolId] = AnchorIndex()
        """Each pool under its name and under the empty name."""
        self._pool_of: dict[str, PoolId] = {}
        self._pools_by_node: dict[str, Counter[PoolId]] = {}
        """The number of slices of each pool by ``nodeName``, which may be ``ANY_NODE``."""
        self._pools: dict[PoolId, DevicePool] = {}
        self._node_devices: dict[str, NodeDevices] = {}

    def set_class(self, name: str, obj: Object | None) -> None:
        _set_or_remove(self.classes, name, obj)
        self.extended = {IMPLICIT_RESOURCE + name: name for name in self.classes}
        # Of several classes for one resource the newest counts, and of equally new ones the first by name.
        by_name = sorted(self.classes, reverse=True)
        for class_name in sorted(
            by_name, key=lambda class_name: self.classes[class_name]["metadata"].get("creationTimestamp") or ""
        ):
            if resource := self.classes[class_name]["spec"].get("extendedResourceName"):
                self.extended[resource] = class_name
        self._node_devices.clear()
        self._report_change([None])

    def set_rule(self, name: str, spec: Object | None) -> None:
        before = self._rules.get(name)
        if before == spec:
            return
        _set_or_remove(self._rules, name, spec)
        for rule, update_index in ((before, self._rules_by_pool.remove), (spec, self._rules_by_pool.add)):
            if rule is not None:
                update_index(name, [get_rule_pool(rule)])
                for pool in self._pools_by_name.iter_items([get_rule_pool(rule)]):
                    self._invalidate_pool(pool)

    def set_slice(self, name: str, spec: Object | None) -> None:
        if name in self._pool_of:
            self._remove_slice(name)
        if spec is not None:
            pool = self._pool_of[name] = (spec["driver"], spec["pool"]["name"])
            self._slices.setdefault(pool, {})[name] = spec
            self._pools_by_node.setdefault(spec.get("nodeName") or ANY_NODE, Counter())[pool] += 1
            self._pools_by_name.add(pool, {pool[1], ""})
            self._invalidate_pool(pool)

    def _remove_slice(self, name: str) -> None:
        pool = self._pool_of.pop(name)
        self._invalidate_pool(pool)
        node = self._slices[pool].pop(name).get("nodeName") or ANY_NODE
        self._pools_by_node[node] -= Counter([pool])
        if not self._pools_by_node[node]:
            del self._pools_by_node[node]
        if not self._slices[pool]:
            del self._slices[pool]
            self._pools_by_name.remove(pool, {pool[1], ""})

    def _invalidate_pool(self, pool: PoolId) -> None:
        self._pools.pop(pool, None)
        for spec in self._slices[pool].values():
            if node := spec.get("nodeName"):
                self.forget_node(node)
            else:
                self._node_devices.clear()
        self.report_pool_change(pool)

    def report_pool_change(self, pool: PoolId) -> None:
        for spec in self._slices.get(pool, {}).values():
            scope = NodeScope.from_spec(spec)
            self._report_change([(None, scope.node)] if scope.node else list_term_anchors(scope.terms))

    def forget_node(self, name: str) -> None:
        self._node_devices.pop(name, None)

    def get_node_devices(self, node: NodeInfo) -> NodeDevices:
        node_devices = self._node_devices.get(node.name)
        if node_devices is None or node_devices.labels != node.labels:
            candidate_pools = map(
                self._get_pool, {*self._pools_by_node.get(node.name, ()), *self._pools_by_node.get(ANY_NODE, ())}
            )
            pools = sorted(
                (pool for pool in candidate_pools if any(scope.includes(node) for scope in pool.node_scopes)),
                key=_pool_sort_key,
            )
            usable = (device for pool in pools if pool.complete and pool.valid for device in pool.devices)
            devices = tuple(device for device in usable if device.node_scope.includes(node))
            node_devices = self._node_devices[node.name] = NodeDevices(
                node.labels, {pool.id: pool for pool in pools}, devices
            )
        return node_devices

    def _get_pool(self, id: PoolId) -> DevicePool:
        if id not in self._pools:
            slices = [spec for _, spec in sorted(self._slices[id].items())]
            rules = [self._rules[name] for name in self._rules_by_pool.iter_items([id[1], ""])]
            self._pools[id] = _build_pool(id, slices, rules)
        return self._pools[id]


def _set_or_remove(objects: dict[str, Object], name: str, value: Object | None) -> None:
    if value is None:
        objects.pop(name, None)
    else:
        objects[name] = value


def _pool_sort_key(pool: DevicePool) -> tuple[bool, PoolId]:
    """The sort key of a pool: pools without binding conditions come first, since their devices are ready at once."""
    return any(device.spec.get("bindingConditions") for device in pool.devices), pool.id


def _build_pool(id: PoolId, slices: Sequence[Object], rules: Sequence[Object]) -> DevicePool:
    newest = max(spec["pool"].get("generation", 0) for spec in slices)
    slices = [spec for spec in slices if spec["pool"].get("generation", 0) == newest]
    devices: list[Device] = []
    reaches: list[NodeScope] = []
    for spec in slices:
        common = None if spec.get("perDeviceNodeSelection") else NodeScope.from_spec(spec)
        slice_devices = [
            _build_device(
                id, device_spec, common or NodeScope.from_spec(device_spec), rules, spec.get("skipNodeOperations") or ()
            )
            for device_spec in spec.get("devices") or ()
        ]
        devices += slice_devices
        reaches += [common] if common else [device.node_scope for device in slice_devices]
    counter_sets = [counter_set for spec in slices for counter_set in spec.get("sharedCounters") or ()]
    counters = _parse_counters(counter_sets, "name")
    valid = (
        len({device.id for device in devices}) == len(devices)
        and len({counter_set["name"] for counter_set in counter_sets}) == len(counter_sets)
        and all(device.counters.keys() <= counters.keys() for device in devices)
    )
    complete = len(slices) == slices[0]["pool"].get("resourceSliceCount")
    return DevicePool(id, tuple(reaches), tuple(devices), counters, complete, valid)


def _build_device(
    pool: PoolId, spec: Object, reach: NodeScope, rules: Sequence[Object], skipped_operations: Sequence[str]
) -> Device:
    id = (*pool, spec["name"])
    taints = [*(spec.get("taints") or ()), *(rule["taint"] for rule in rules if taint_rule_selects(rule, id))]
    blocking = tuple(taint for taint in taints if taint.get("effect") in ("NoSchedule", "NoExecute"))
    counters = _parse_counters(spec.get("consumesCounters") or (), "counterSet")
    return Device(id, spec, reach, blocking, counters, bool(spec.get("allowMultipleAllocations")), skipped_operations)


def _parse_counters(counter_sets: Iterable[Object], name_field: str) -> CounterAmounts:
    return {
        (counter_set[name_field], name): Quantity.parse(counter.get("value") or 0).nanos
        for counter_set in counter_sets
        for name, counter in (counter_set.get("counters") or {}).items()
    }
