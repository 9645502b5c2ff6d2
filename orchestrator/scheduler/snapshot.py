"""Nodes and the pods on them as numpy arrays with one column for each node, updated in place.

A column belongs to a node until the node is removed; later nodes reuse it. Arrays grow by doubling, so readers slice
them to ``size``, the number of columns in use. Amounts are int64, in the units of ``requests``.
"""

import heapq
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, NamedTuple

import numpy as np
from numpy.typing import NDArray

from orchestrator.scheduler.constraints.counters import PodClass, PodCounters
from orchestrator.scheduler.constraints.label_index import AnchorIndex
from orchestrator.scheduler.constraints.taint_index import TaintIndex
from orchestrator.scheduler.constraints.terms import Labels
from orchestrator.scheduler.node_info import NodeInfo
from orchestrator.scheduler.node_results import NodeResults
from orchestrator.scheduler.shape import Shape
from orchestrator.scheduler.volumes.state import VolumeState

if TYPE_CHECKING:
    from orchestrator.scheduler.devices.state import DeviceState

Ints = NDArray[np.int64]
Mask = NDArray[np.bool_]

FIRST_CAPACITY = 64
PODS = "pods"
CORE_RESOURCES = ("cpu", "memory", "ephemeral-storage", PODS)


@dataclass(slots=True, eq=False)
class Placed:
    """A pod on a node, bound or assumed."""

    uid: str
    namespace: str
    name: str
    node: str
    shape: Shape
    started: float = 0.0
    """Start time in Unix seconds. It orders victims of equal priority."""
    terminating: bool = False
    preempted: bool = False
    """Whether the pod is terminating as the victim of a preemption."""
    rest: bytes = b""
    """The encoded part of the Pod from which its shape was read, shared with the cache; empty while the pod is
    assumed."""
    pods: PodClass | None = None
    """The ``PodClass`` (namespace and labels) under which the pod is counted while its node is in the snapshot."""


class Room(NamedTuple):
    """What the filters see of a pod that is on a node, or nominated for a node."""

    node: str
    shape: Shape
    terminating: bool
    nominated: bool


class RoomJournal:
    """Records which pods have changed in a snapshot, and what room they had before."""

    def __init__(self, placed: Mapping[str, Placed], nominated: Mapping[str, Placed]) -> None:
        self._placed = placed
        self._nominated = nominated
        self._earlier_rooms: dict[str, Room | None] = {}
        self.is_recording = False
        """False while no pod waits for a change."""

    def record_pod(self, uid: str) -> None:
        """Must precede every change of the pod's placement or nomination."""
        if self.is_recording and uid not in self._earlier_rooms:
            self._earlier_rooms[uid] = self._get_room(uid)

    def iter_changes(self) -> Iterator[tuple[Room | None, Room | None]]:
        """The old and the new room of each changed pod. The changes of a dry run cancel each other."""
        for uid, before in self._earlier_rooms.items():
            if (after := self._get_room(uid)) != before:
                yield before, after

    def clear(self) -> None:
        self._earlier_rooms.clear()

    def _get_room(self, uid: str) -> Room | None:
        pod = self._nominated.get(uid) or self._placed.get(uid)
        return None if pod is None else Room(pod.node, pod.shape, pod.terminating, uid in self._nominated)


@dataclass(slots=True, eq=False)
class LabelColumn:
    """The values of one label key as integer ids, by column; 0 for nodes without the label."""

    ids: Ints
    values: dict[str, int] = field(default_factory=dict)

    def intern(self, value: str | None) -> int:
        return 0 if value is None else self.values.setdefault(value, len(self.values) + 1)


class Snapshot:
    """Nodes, their pods, and all counts that filters and scores read."""

    def __init__(self) -> None:
        self.size = 0
        self.names: list[str] = []
        self.columns: dict[str, int] = {}
        self.facts: list[NodeInfo | None] = []
        self.placed: dict[str, Placed] = {}
        self.on_node: list[dict[str, Placed]] = []
        self.present: Mask = np.zeros(FIRST_CAPACITY, np.bool_)
        self.unschedulable: Mask = np.zeros(FIRST_CAPACITY, np.bool_)
        self.resources: dict[str, int] = {name: index for index, name in enumerate(CORE_RESOURCES)}
        self._allocatable: list[Ints] = [np.zeros(FIRST_CAPACITY, np.int64) for _ in CORE_RESOURCES]
        self._used: list[Ints] = [np.zeros(FIRST_CAPACITY, np.int64) for _ in CORE_RESOURCES]
        self.scored_cpu: Ints = np.zeros(FIRST_CAPACITY, np.int64)
        self.scored_memory: Ints = np.zeros(FIRST_CAPACITY, np.int64)
        self.taint_ids: Ints = np.zeros(FIRST_CAPACITY, np.int64)
        self.taints = TaintIndex()
        self.taint_sets = self.taints.set_ids
        self.images: dict[str, dict[int, int]] = {}
        self.ports: dict[tuple[str, int], dict[int, dict[str, int]]] = {}
        self.disk_users: AnchorIndex[Placed] = AnchorIndex()
        """The pods on nodes by the identity of each disk in their spec."""
        self.node_results = NodeResults(self, FIRST_CAPACITY)
        self.volumes = VolumeState(self.node_results)
        self.devices: DeviceState | None = None
        """ResourceClaims and devices; None until a pod may need them."""
        self.namespaces: dict[str, Labels] = {}
        self.nominated: dict[str, Placed] = {}
        """Pods with a nominated node, for which room is kept there, by uid."""
        self.priorities: Counter[int] = Counter()
        """The number of pods on nodes for each priority that occurs."""
        self.counters = PodCounters(FIRST_CAPACITY, self.namespace_labels)
        self.version = 0
        """Incremented with every change, so that cached results can be recognized as stale."""
        self.journal = RoomJournal(self.placed, self.nominated)
        self._labels: dict[str, LabelColumn] = {}
        self._label_keys: set[str] = set()
        """Includes the key of every label that a node has."""
        self._outdated_nodes = 0
        """How many changes of nodes may have left unused ids behind."""
        self._free_columns: list[int] = []
        self._orphans: dict[str, dict[str, Placed]] = {}

    def namespace_labels(self, namespace: str) -> Labels:
        return self.namespaces.get(namespace, {})

    @property
    def node_count(self) -> int:
        return len(self.columns)

    # nodes

    def set_node(self, facts: NodeInfo) -> None:
        """Adds or changes a node. Pods that are already known to be on it are counted at once."""
        self.version += 1
        column = self.columns.get(facts.name)
        if column is None:
            column = self._allocate_column(facts.name)
        self._write_node_column(column, facts)
        for pod in self._orphans.pop(facts.name, {}).values():
            del self.placed[pod.uid]
            self.place(pod)

    def remove_node(self, name: str) -> None:
        """Removes a node. Its pods are kept without being counted until they are removed or the node returns."""
        column = self.columns.get(name)
        if column is None:
            return
        orphans = list(self.on_node[column].values())
        for pod in orphans:
            self.remove(pod.uid)
        for pod in orphans:
            self._orphans.setdefault(name, {})[pod.uid] = pod
            self.placed[pod.uid] = pod
        self._write_node_column(column, NodeInfo(name, {}, (), False, {}, {}))
        self.version += 1
        self.present[column] = False
        self.facts[column] = None
        self.names[column] = ""
        del self.columns[name]
        heapq.heappush(self._free_columns, column)

    def _allocate_column(self, name: str) -> int:
        if self._free_columns:
            column = heapq.heappop(self._free_columns)
            self.names[column] = name
        else:
            column = self.size
            if column == len(self.present):
                self._grow_arrays(2 * column)
            self.size += 1
            self.names.append(name)
            self.facts.append(None)
            self.on_node.append({})
        self.columns[name] = column
        self.present[column] = True
        return column

    def _grow_arrays(self, capacity: int) -> None:
        def extend_array(array: Ints) -> Ints:
            return np.concatenate([array, np.zeros(capacity - len(array), array.dtype)])

        self.present = np.concatenate([self.present, np.zeros(capacity - len(self.present), np.bool_)])
        self.unschedulable = np.concatenate(
            [self.unschedulable, np.zeros(capacity - len(self.unschedulable), np.bool_)]
        )
        self._allocatable = [extend_array(array) for array in self._allocatable]
        self._used = [extend_array(array) for array in self._used]
        self.scored_cpu, self.scored_memory = extend_array(self.scored_cpu), extend_array(self.scored_memory)
        self.taint_ids = extend_array(self.taint_ids)
        for labels in self._labels.values():
            labels.ids = extend_array(labels.ids)
        self.counters.grow(capacity)
        self.node_results.grow(capacity)

    def _write_node_column(self, column: int, info: NodeInfo) -> None:
        before, self.facts[column] = self.facts[column], info
        self.unschedulable[column] = info.unschedulable
        self.taint_ids[column] = self.taints.intern_taints(info.taints)
        self.node_results.invalidate_columns(column)
        for name in {**info.allocatable, **(before.allocatable if before else {})}:
            self._allocatable[self.resource(name)][column] = info.allocatable.get(name, 0)
        self._label_keys.update(info.labels)
        for key, labels in self._labels.items():
            labels.ids[column] = labels.intern(info.labels.get(key))
        for name in before.images if before else ():
            self.images[name].pop(column, None)
            if not self.images[name]:
                del self.images[name]
        for name, size in info.images.items():
            self.images.setdefault(name, {})[column] = size
        if before and (before.labels, before.taints, before.allocatable) != (
            info.labels,
            info.taints,
            info.allocatable,
        ):
            self._outdated_nodes += 1
            if self._outdated_nodes > len(self.columns):  # On average, a change pays for reading one node.
                self._drop_unused_ids()

    def _drop_unused_ids(self) -> None:
        """Numbers the taints, labels and resources again, without those that no node has any more."""
        self._outdated_nodes, self._labels, self._label_keys = 0, {}, set()
        self.taints = TaintIndex()
        self.taint_sets = self.taints.set_ids
        for column in self.columns.values():
            if (info := self.facts[column]) is not None:
                self.taint_ids[column] = self.taints.intern_taints(info.taints)
                self._label_keys.update(info.labels)
        kept = {
            name: index
            for name, index in self.resources.items()
            if name in CORE_RESOURCES or self._allocatable[index].any() or self._used[index].any()
        }
        self.resources = {name: index for index, name in enumerate(kept)}
        self._allocatable = [self._allocatable[index] for index in kept.values()]
        self._used = [self._used[index] for index in kept.values()]

    # queries of filters and scores

    def resource(self, name: str) -> int:
        index = self.resources.get(name)
        if index is None:
            index = self.resources[name] = len(self.resources)
            self._allocatable.append(np.zeros(len(self.present), np.int64))
            self._used.append(np.zeros(len(self.present), np.int64))
        return index

    def allocatable(self, name: str) -> Ints:
        index = self.resources.get(name)
        return np.zeros(self.size, np.int64) if index is None else self._allocatable[index][: self.size]

    def used(self, name: str) -> Ints:
        index = self.resources.get(name)
        return np.zeros(self.size, np.int64) if index is None else self._used[index][: self.size]

    def label(self, key: str) -> LabelColumn:
        """The value of the label ``key`` on each node, as an integer id. Slice the array to ``size``.

        If ``key`` is a topology key, each id identifies a topology domain. The ids hold until a node changes.
        """
        cached = self._labels.get(key)
        if cached is None:
            cached = LabelColumn(np.zeros(len(self.present), np.int64))
            if key not in self._label_keys:
                return cached
            self._labels[key] = cached
            for column, info in enumerate(self.facts):
                if info is not None:
                    cached.ids[column] = cached.intern(info.labels.get(key))
        return cached

    def domains(self, key: str) -> Ints:
        return self.label(key).ids[: self.size]

    def set_namespace(self, name: str, labels: Labels | None) -> None:
        if self.namespaces.get(name) == labels:
            return
        if labels is None:
            del self.namespaces[name]
        else:
            self.namespaces[name] = labels
        self.version += 1
        self.counters.namespace_changed()

    # pods

    def place(self, pod: Placed) -> None:
        """Puts the pod on its node, replacing any earlier entry with the same uid."""
        self.journal.record_pod(pod.uid)
        if pod.uid in self.placed:
            self.remove(pod.uid)
        self.placed[pod.uid] = pod
        column = self.columns.get(pod.node)
        if column is None:
            self._orphans.setdefault(pod.node, {})[pod.uid] = pod
            return
        self.on_node[column][pod.uid] = pod
        self._count_pod(pod, column, 1)

    def terminate(self, pod: Placed) -> None:
        """Marks a placed pod as terminating. It still occupies its node."""
        self.journal.record_pod(pod.uid)
        pod.terminating = True
        if pod.pods is not None and (column := self.columns.get(pod.node)) is not None:
            self.version += 1
            self.counters.terminate(pod.pods, column)

    def remove(self, uid: str) -> Placed | None:
        self.journal.record_pod(uid)
        pod = self.placed.pop(uid, None)
        if pod is None:
            return None
        column = self.columns.get(pod.node)
        if column is None:
            orphans = self._orphans.get(pod.node, {})
            orphans.pop(uid, None)
            if not orphans:
                self._orphans.pop(pod.node, None)
            return pod
        del self.on_node[column][uid]
        self._count_pod(pod, column, -1)
        return pod

    def _count_pod(self, pod: Placed, column: int, sign: int) -> None:
        self.version += 1
        self.node_results.versions[column] = self.version
        shape = pod.shape
        for name, amount in shape.requests.items():
            self._used[self.resource(name)][column] += sign * amount
        self._used[self.resources[PODS]][column] += sign
        self.priorities[shape.priority] += sign
        if not self.priorities[shape.priority]:
            del self.priorities[shape.priority]
        self.scored_cpu[column] += sign * shape.scored[0]
        self.scored_memory[column] += sign * shape.scored[1]
        if sign > 0 or pod.pods is None:
            pod.pods = self.counters.class_of(pod.namespace, shape.labels)
        self.counters.add(pod.pods, column, shape.terms, terminating=pod.terminating, count=sign)
        if shape.ports:
            self._count_ports(shape, column, sign)
        if shape.disks:
            (self.disk_users.add if sign > 0 else self.disk_users.remove)(pod, {disk.identity for disk in shape.disks})
        if shape.claims:
            if sign > 0:
                self.volumes.mount(shape, pod.uid, column)
            else:
                self.volumes.unmount(shape, pod.uid)

    def _count_ports(self, shape: Shape, column: int, sign: int) -> None:
        for protocol, address, port in shape.ports:
            addresses = self.ports.setdefault((protocol, port), {}).setdefault(column, {})
            addresses[address] = addresses.get(address, 0) + sign
            if not addresses[address]:
                del addresses[address]
            if not addresses:
                del self.ports[protocol, port][column]
                if not self.ports[protocol, port]:
                    del self.ports[protocol, port]

    def pods_of(self, columns: Iterable[int]) -> Iterable[Placed]:
        for column in columns:
            yield from self.on_node[column].values()


def find_node(snapshot: Snapshot, name: str) -> NodeInfo | None:
    column = snapshot.columns.get(name)
    return None if column is None else snapshot.facts[column]
