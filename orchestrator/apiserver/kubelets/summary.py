"""Makes the kubelet's ``Summary`` (``stats/v1alpha1``). Pure."""

from collections.abc import Iterable, Mapping, Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.nodes.usage import (
    ContainerUsage,
    FilesystemStats,
    InterfaceStats,
    NodeUsage,
    PodUsage,
    VolumeUsage,
)


def build_summary(usage: NodeUsage, pods: Iterable[Object], rates: Mapping[tuple[str, str], Object]) -> Object:
    """Build a node's ``Summary``. ``rates`` has the objects of ``metrics.k8s.io``, by namespace and name."""
    usage_by_uid = {pod.uid: pod for pod in usage.pods}
    timestamp = rfc3339(usage.taken_at)
    all_pod_stats = []
    for pod in pods:
        metadata = pod["metadata"]
        rate = rates.get((metadata["namespace"], metadata["name"]))
        pod_stats = _build_pod_stats(pod, usage_by_uid.get(metadata["uid"]), rate, timestamp)
        volumes = [volume for volume in usage.volumes if volume.pod_uid == metadata["uid"]]
        all_pod_stats.append(
            pod_stats | ({"volume": [_build_volume_stats(volume, timestamp) for volume in volumes]} if volumes else {})
        )
    return {"node": _build_node_stats(usage, rates.get(("", usage.node)), timestamp), "pods": all_pod_stats}


def _build_node_stats(usage: NodeUsage, rate: Object | None, timestamp: str) -> Object:
    machine = usage.machine
    cpu, memory = usage.cpu_nanoseconds, usage.memory_bytes
    stats: Object = {"nodeName": usage.node}
    if machine is not None:
        cpu, memory = machine.cpu_nanoseconds, machine.memory_bytes
        stats["startTime"] = rfc3339(machine.started_at)
        if machine.disk is not None:
            stats["fs"] = _build_filesystem_stats(machine.disk, timestamp)
            images = _build_filesystem_stats(machine.image_disk or machine.disk, timestamp)
            stats["runtime"] = {"imageFs": images, "containerFs": images}
    cores = None if rate is None else Quantity.parse(rate["usage"]["cpu"]).nanos
    stats |= _build_cpu_memory_stats(timestamp, cpu, memory, cores)
    if machine is not None:
        stats["memory"] |= {
            "availableBytes": max(machine.memory_capacity_bytes - memory, 0),
            "usageBytes": memory + machine.inactive_file_bytes,
            "rssBytes": machine.rss_bytes,
        }
        for resource, lines in machine.pressure.items():
            psi = {kind: values | {"total": int(values["total"])} for kind, values in lines.items()}
            stats.setdefault(resource, {"time": timestamp})["psi"] = psi
    return stats


def _build_pod_stats(pod: Object, usage: PodUsage | None, rate: Object | None, timestamp: str) -> Object:
    metadata = pod["metadata"]
    stats: Object = {
        "podRef": {name: metadata[name] for name in ("name", "namespace", "uid")},
        "startTime": (pod.get("status") or {}).get("startTime"),
        "containers": [],
    }
    if usage is None:
        return stats
    cores = {
        container["name"]: Quantity.parse(container["usage"]["cpu"]).nanos
        for container in (rate or {}).get("containers") or ()
    }
    stats["containers"] = [
        _build_container_stats(container, cores.get(container.name), timestamp) for container in usage.containers
    ]
    if usage.traffic:
        stats["network"] = _build_network_stats(usage.traffic, timestamp)
    cpu, memory = (
        sum(getattr(container, name) for container in usage.containers) for name in ("cpu_nanoseconds", "memory_bytes")
    )
    stats |= _build_cpu_memory_stats(timestamp, cpu, memory, sum(cores.values()) if cores else None)
    for name in ("usageBytes", "rssBytes"):
        stats["memory"][name] = sum(container["memory"][name] for container in stats["containers"])
    return stats


def _build_volume_stats(usage: VolumeUsage, timestamp: str) -> Object:
    reference = {"name": usage.claim, "namespace": usage.namespace}
    return {"name": usage.name, "pvcRef": reference, **_build_filesystem_stats(usage.disk, timestamp)}


def _build_container_stats(usage: ContainerUsage, cores: int | None, timestamp: str) -> Object:
    stats = {
        "name": usage.name,
        "startTime": rfc3339(usage.started_at),
        **_build_cpu_memory_stats(timestamp, usage.cpu_nanoseconds, usage.memory_bytes, cores),
    }
    if usage.details is not None:
        stats["memory"] |= {"usageBytes": usage.details.memory_usage_bytes, "rssBytes": usage.details.rss_bytes}
    return stats


def _build_cpu_memory_stats(timestamp: str, cpu: int, memory: int, cores: int | None) -> Object:
    """The CPU and memory statistics. ``cores`` is the current rate in nanocores, if it is known.

    Clients expect all three memory values, so the working set stands for those that a runtime does not report.
    """
    rate = {} if cores is None else {"usageNanoCores": cores}
    return {
        "cpu": {"time": timestamp, **rate, "usageCoreNanoSeconds": cpu},
        "memory": {"time": timestamp, "workingSetBytes": memory, "usageBytes": memory, "rssBytes": memory},
    }


def _build_filesystem_stats(disk: FilesystemStats, timestamp: str) -> Object:
    return {
        "time": timestamp,
        "availableBytes": disk.available_bytes,
        "capacityBytes": disk.capacity_bytes,
        "usedBytes": disk.used_bytes,
        "inodesFree": disk.free_inodes,
        "inodes": disk.inodes,
        "inodesUsed": disk.inodes - disk.free_inodes,
    }


def _build_network_stats(traffic: Sequence[InterfaceStats], timestamp: str) -> Object:
    """The network statistics of a pod. Its first interface is reported as the default one."""
    interfaces = [
        {
            "name": counters.interface,
            "rxBytes": counters.received_bytes,
            "rxErrors": counters.received_errors,
            "txBytes": counters.sent_bytes,
            "txErrors": counters.sent_errors,
        }
        for counters in traffic
    ]
    return {"time": timestamp, **interfaces[0], "interfaces": interfaces}
