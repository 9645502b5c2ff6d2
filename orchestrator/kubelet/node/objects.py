"""Builds the Node and Lease objects of a kubelet: registration, conditions, heartbeats. Pure."""

from collections.abc import Collection

import msgspec

from orchestrator.api.features.declared import DECLARED_FEATURES
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import canonical_quantity
from orchestrator.apimachinery.timestamps import rfc3339, rfc3339_micro
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.pods.pod import Pod
from orchestrator.kubelet.runtime.runtime import MachineInfo, RuntimeHandler, Sandbox
from orchestrator.kubelet.settings import (
    DEFAULT_SETTINGS,
    DISK_AVAILABLE,
    EVICTION_HARD,
    MEMORY_AVAILABLE,
    NodeSettings,
)
from orchestrator.version import KUBERNETES_VERSION

KUBELET_PORT = 10250
KUBELET_VERSION = KUBERNETES_VERSION
LEASE_NAMESPACE = "kube-node-lease"
LEASE_SECONDS = 40
"""Validity of the lease: four heartbeat intervals."""
HEARTBEAT_SECONDS = 10.0
HEARTBEAT_SLOTS = 10
"""Slots of the heartbeat interval, one second apart by wall clock. The heartbeats of a slot arrive together and share a
commit. A node keeps its slot, so it still renews its lease every ten seconds."""
SLOT_NODES = 10
"""The least number of nodes that send their heartbeats at the same time (slot), unless the cluster has fewer."""
STATUS_HEARTBEATS = 30
"""The number of heartbeats between two writes of an unchanged node status: five minutes."""
SHUTTING_DOWN = "node is shutting down"


class NodeConfig(msgspec.Struct, frozen=True):
    """The configuration of a node. ``labels`` and ``taints`` take precedence over those in ``settings``."""

    name: str
    address: str = "127.0.0.1"
    ipv6: str = ""
    """The IPv6 address, in dual-stack clusters."""
    labels: dict[str, str] = {}
    annotations: dict[str, str] = {}
    taints: tuple[Object, ...] = ()
    settings: NodeSettings = DEFAULT_SETTINGS
    capacity: dict[str, str] = {}
    """The capacity of each extended resource, by name."""
    usable: dict[str, str] = {}
    """The allocatable amounts by resource name, where they differ from the capacity."""
    pod_cidr: str = ""
    """The pod address range, or one range of each IP family, separated by a comma."""
    kubelet_port: int = KUBELET_PORT
    register: bool = True
    cluster_dns: tuple[str, ...] = ()
    node_dns: tuple[str, ...] = ()
    """The name servers that lead pods with ``dnsPolicy: Default`` to a resolver on the node's loopback interface."""
    cluster_domain: str = "cluster.local"
    first: bool = True
    """Whether host ports also listen on 127.0.0.1.

    The nodes of a machine share that address, so only the first uses it.
    """
    has_alias: bool = False
    """Whether ``address`` stands for 127.0.0.1, at which the host ports of all such nodes then listen too."""
    provider_id: str = ""
    adopted: bool = False
    """Whether somebody else created the Node. Its size, addresses and labels are then kept."""
    heartbeat_slots: int = HEARTBEAT_SLOTS
    """The number of heartbeat slots that the cluster uses, counted from slot 0."""
    declared_features: tuple[str, ...] = DECLARED_FEATURES
    version: str = KUBELET_VERSION
    machine_addresses: tuple[str, ...] = ()
    """Further addresses at which the host ports of the ``first`` node listen."""
    requires_pulls: bool = False
    """Whether the cluster has the admission plugin ``AlwaysPullImages``, so that only a registry may grant an image."""
    encrypts_secrets: bool = False
    """Whether the cluster has ``encryptionKeys``, so that a Secret is mounted in memory or not at all."""


def node_capacity(config: NodeConfig, machine: MachineInfo) -> dict[str, str]:
    return {
        "cpu": _format_cpu(config.settings.cpu_millis or machine.cpu_millis),
        "memory": _format_kibibytes(config.settings.memory_bytes or machine.memory_bytes),
        "ephemeral-storage": _format_kibibytes(machine.storage_bytes),
        "hugepages-1Gi": "0",
        "hugepages-2Mi": "0",
        "pods": str(config.settings.max_pods),
        **config.capacity,
    }


def node_allocatable(config: NodeConfig, machine: MachineInfo) -> dict[str, str]:
    cpu, memory, disk = _allocatable_amounts(config.settings, machine)
    return {
        **node_capacity(config, machine),
        "cpu": _format_cpu(cpu),
        "memory": _format_kibibytes(memory),
        "ephemeral-storage": canonical_quantity(str(disk)),
        **config.usable,
    }


def _format_kibibytes(size: int) -> str:
    """The canonical form saves the API server from rewriting the whole Node."""
    return canonical_quantity(f"{size // 1024}Ki")


def pod_placement(config: NodeConfig, machine: MachineInfo, pod: Pod, sandbox: Sandbox | None = None) -> PodPlacement:
    """The downward API's values for a pod: the node's name, addresses and allocatable amounts, and the pod's IPs."""
    pod_ip, ipv6 = ("", "") if sandbox is None else (sandbox.ip, sandbox.ipv6)
    if pod.spec.host_network:
        pod_ip, ipv6 = config.address, config.ipv6
    return PodPlacement(
        config.name, config.address, pod_ip, *_allocatable_amounts(config.settings, machine), config.ipv6, ipv6
    )


def _allocatable_amounts(settings: NodeSettings, machine: MachineInfo) -> tuple[int, int, int]:
    """The allocatable CPU, memory and disk space: capacity minus reservations and eviction thresholds.

    With the default disk threshold, a tenth of the disk is subtracted.
    """
    cpu, memory = settings.cpu_millis or machine.cpu_millis, settings.memory_bytes or machine.memory_bytes
    memory -= settings.reserved_memory_bytes + settings.eviction_hard[MEMORY_AVAILABLE].amount_for(memory)
    disk, free = machine.storage_bytes, settings.eviction_hard[DISK_AVAILABLE]
    disk = disk * 9 // 10 if free is EVICTION_HARD[DISK_AVAILABLE] else disk - free.amount_for(disk)
    return max(cpu - settings.reserved_cpu_millis, 0), max(memory, 0), max(disk - settings.reserved_storage_bytes, 0)


def _format_cpu(millis: int) -> str:
    return f"{millis}m" if millis % 1000 else str(millis // 1000)


def node_labels(config: NodeConfig, machine: MachineInfo) -> dict[str, str]:
    return {
        "beta.kubernetes.io/arch": machine.architecture,
        "beta.kubernetes.io/os": machine.operating_system,
        "kubernetes.io/arch": machine.architecture,
        "kubernetes.io/hostname": config.name,
        "kubernetes.io/os": machine.operating_system,
        **config.settings.labels,
        **config.labels,
    }


def merge_taints(*groups: Collection[Object]) -> list[Object]:
    """Merge groups of taints. Of taints with the same key and effect, the last one counts."""
    return list({(taint["key"], taint["effect"]): taint for group in groups for taint in group}.values())


def build_node(config: NodeConfig, machine: MachineInfo, now: float) -> Object:
    """The Node object for the registration."""
    spec: Object = {}
    if config.taints or config.settings.taints:
        spec["taints"] = merge_taints(config.settings.taints, config.taints)
    if config.pod_cidr:
        spec["podCIDRs"] = config.pod_cidr.split(",")
        spec["podCIDR"] = spec["podCIDRs"][0]
    if config.provider_id:
        spec["providerID"] = config.provider_id
    status = build_node_status(config, machine, None, now)
    # Only a patch needs null, to remove a field.
    status["nodeInfo"] = {name: value for name, value in status["nodeInfo"].items() if value is not None}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {
            "name": config.name,
            "labels": node_labels(config, machine),
            "annotations": {"volumes.kubernetes.io/controller-managed-attach-detach": "true", **config.annotations},
        },
        "spec": spec,
        "status": status,
    }


def build_node_status(
    config: NodeConfig,
    machine: MachineInfo,
    before: Object | None,
    now: float,
    not_ready_reason: str = "",
    pressure: Collection[str] = (),
) -> Object:
    """The node's status. Transition times and extended resources are kept from ``before``, the current status.

    ``not_ready_reason`` is why the node is not ready; "" if it is. ``pressure`` names the pressure conditions that are
    true.
    """
    before = before or {}
    extended = read_extended_capacity(before)
    status: Object = {
        "capacity": {**extended, **node_capacity(config, machine)},
        "allocatable": {**extended, **node_allocatable(config, machine)},
        "conditions": _node_conditions(before.get("conditions") or [], now, not_ready_reason, pressure),
        "addresses": [
            {"type": "InternalIP", "address": config.address},
            *([{"type": "InternalIP", "address": config.ipv6}] if config.ipv6 else ()),
            {"type": "Hostname", "address": config.name},
        ],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": config.kubelet_port}},
        "declaredFeatures": list(config.declared_features),
        "nodeInfo": {
            "architecture": machine.architecture,
            "bootID": machine.boot_id,
            "containerRuntimeVersion": machine.runtime_version,
            "kernelVersion": machine.kernel_version,
            "kubeProxyVersion": "",
            "kubeletVersion": config.version,
            "machineID": machine.machine_id,
            "operatingSystem": machine.operating_system,
            "osImage": machine.os_image,
            "runningInUserNamespace": machine.in_user_namespace,
            "swap": {"capacity": machine.swap_bytes} if machine.swap_bytes else None,
            "systemUUID": machine.machine_id,
        },
    }
    if machine.handlers:
        status["runtimeHandlers"] = [_describe_handler(handler) for handler in machine.handlers]
    return _keep_adopted_fields(before, status) if config.adopted else status


def _describe_handler(handler: RuntimeHandler) -> Object:
    features = {
        "recursiveReadOnlyMounts": handler.recursive_read_only_mounts,
        "userNamespaces": handler.user_namespaces,
    }
    return {"name": handler.name, "features": features}


def read_extended_capacity(status: Object) -> dict[str, str]:
    return {name: amount for name, amount in (status.get("capacity") or {}).items() if "/" in name}


def build_status_patch(status: Object, before: Object) -> Object:
    """The merge patch that turns the status ``before`` into ``status``."""
    allocatable = {name: None for name in before.get("allocatable") or () if "/" in name} | status["allocatable"]
    return {"status": {**status, "allocatable": allocatable}}


def _keep_adopted_fields(before: Object, status: Object) -> Object:
    """Return ``status`` with the capacity, addresses and ``nodeInfo`` that the Node's creator set in ``before``."""
    size, usable = before.get("capacity") or {}, before.get("allocatable") or {}
    node_info = {name: value for name, value in (before.get("nodeInfo") or {}).items() if value}
    return {
        **status,
        "capacity": {**status["capacity"], **usable, **size},
        "allocatable": {**status["allocatable"], **size, **usable},
        "addresses": before.get("addresses") or status["addresses"],
        "nodeInfo": {**status["nodeInfo"], **node_info},
    }


HEALTHY_CONDITIONS = (
    ("MemoryPressure", "False", "KubeletHasSufficientMemory", "kubelet has sufficient memory available"),
    ("DiskPressure", "False", "KubeletHasNoDiskPressure", "kubelet has no disk pressure"),
    ("PIDPressure", "False", "KubeletHasSufficientPID", "kubelet has sufficient PID available"),
    ("Ready", "True", "KubeletReady", "kubelet is posting ready status"),
)


PRESSURE_CONDITIONS = {
    "MemoryPressure": ("True", "KubeletHasInsufficientMemory", "kubelet has insufficient memory available"),
    "DiskPressure": ("True", "KubeletHasDiskPressure", "kubelet has disk pressure"),
    "PIDPressure": ("True", "KubeletHasInsufficientPID", "kubelet has insufficient PID available"),
}


def _node_conditions(
    before: list[Object], now: float, not_ready_reason: str, pressure: Collection[str]
) -> list[Object]:
    existing = {condition["type"]: condition for condition in before}
    timestamp = rfc3339(now)
    conditions = []
    for kind, status, reason, message in HEALTHY_CONDITIONS:
        if not_ready_reason and kind == "Ready":
            status, reason, message = "False", "KubeletNotReady", not_ready_reason
        if kind in pressure:
            status, reason, message = PRESSURE_CONDITIONS[kind]
        old = existing.pop(kind, None)
        since = (old.get("lastTransitionTime") if old and old.get("status") == status else None) or timestamp
        conditions.append(
            {
                "type": kind,
                "status": status,
                "lastHeartbeatTime": timestamp,
                "lastTransitionTime": since,
                "reason": reason,
                "message": message,
            }
        )
    return [*conditions, *existing.values()]


def build_lease(name: str, node_uid: str, now: float) -> Object:
    """The node's Lease. The Node owns it, so both are deleted together."""
    owner = {"apiVersion": "v1", "kind": "Node", "name": name, "uid": node_uid}
    return {
        "apiVersion": "coordination.k8s.io/v1",
        "kind": "Lease",
        "metadata": {"name": name, "namespace": LEASE_NAMESPACE, "ownerReferences": [owner]},
        "spec": {"holderIdentity": name, "leaseDurationSeconds": LEASE_SECONDS, "renewTime": rfc3339_micro(now)},
    }


def lease_renewal_patch(now: float) -> Object:
    """The merge patch for one heartbeat."""
    return {"spec": {"renewTime": rfc3339_micro(now)}}


def count_heartbeat_slots(nodes: int) -> int:
    """The number of heartbeat slots for a cluster with this many nodes."""
    return min(HEARTBEAT_SLOTS, max(1, nodes // SLOT_NODES))


def seconds_to_slot(now: float, slot: int) -> float:
    """Seconds from ``now`` (Unix time) to the next heartbeat of ``slot``."""
    return (slot * HEARTBEAT_SECONDS / HEARTBEAT_SLOTS - now) % HEARTBEAT_SECONDS
