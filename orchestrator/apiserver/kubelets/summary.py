"""Makes the kubelet's ``Summary`` (``stats/v1alpha1``). Pure."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.apimachinery.timestamps import rfc3339
from orchestrator.client.node_usage import ContainerUsage, Disk, NodeUsage, PodUsage, Traffic, VolumeUsage


def summary(usage: NodeUsage, pods: Iterable[Object], rates: Mapping[tuple[str, str], Object]) -> Object:
    """Build a node's ``Summary``. ``rates`` has each pod's metrics from ``metrics.k8s.io``, by namespace and name."""
    held = {pod.uid: pod for pod in usage.pods}
    moment = rfc3339(usage.taken_at)
    listed = []
    for pod in pods:
        metadata = pod["metadata"]
        rate = rates.get((metadata["namespace"], metadata["name"]))
        made = _pod(pod, held.get(metadata["uid"]), rate, moment)
        volumes = [one for one in usage.volumes if one.pod_uid == metadata["uid"]]
        listed.append(made | ({"volume": [_volume(one, moment) for one in volumes]} if volumes else {}))
    return {"node": _node(usage, listed, moment), "pods": listed}


def _node(usage: NodeUsage, pods: Iterable[Object], moment: str) -> Object:
    machine = usage.machine
    cpu, memory = usage.cpu_nanoseconds, usage.memory_bytes
    made: Object = {"nodeName": usage.node}
    if machine is not None:
        cpu, memory = machine.cpu_nanoseconds, machine.memory_bytes
        made["startTime"] = rfc3339(machine.started_at)
        if machine.disk is not None:
            made["fs"] = _disk(machine.disk, moment)
            made["runtime"] = {"imageFs": made["fs"], "containerFs": made["fs"]}
    rates = [pod["cpu"]["usageNanoCores"] for pod in pods if "usageNanoCores" in pod.get("cpu", ())]
    made |= _stats(moment, cpu, memory, sum(rates) if rates or not usage.pods else None)
    if machine is not None:
        made["memory"] |= {
            "availableBytes": max(machine.memory_capacity_bytes - memory, 0),
            "usageBytes": memory + machine.inactive_file_bytes,
            "rssBytes": machine.rss_bytes,
        }
    return made


def _pod(pod: Object, usage: PodUsage | None, rate: Object | None, moment: str) -> Object:
    metadata = pod["metadata"]
    made: Object = {
        "podRef": {name: metadata[name] for name in ("name", "namespace", "uid")},
        "startTime": (pod.get("status") or {}).get("startTime"),
        "containers": [],
    }
    if usage is None:
        return made
    cores = {one["name"]: Quantity.parse(one["usage"]["cpu"]).nanos for one in (rate or {}).get("containers") or ()}
    made["containers"] = [_container(one, cores.get(one.name), moment) for one in usage.containers]
    if usage.traffic:
        made["network"] = _network(usage.traffic, moment)
    cpu, memory = (sum(getattr(one, name) for one in usage.containers) for name in ("cpu_nanoseconds", "memory_bytes"))
    made |= _stats(moment, cpu, memory, sum(cores.values()) if cores else None)
    for name in ("usageBytes", "rssBytes"):
        made["memory"][name] = sum(one["memory"][name] for one in made["containers"])
    return made


def _volume(usage: VolumeUsage, moment: str) -> Object:
    reference = {"name": usage.claim, "namespace": usage.namespace}
    return {"name": usage.name, "pvcRef": reference, **_disk(usage.disk, moment)}


def _container(usage: ContainerUsage, cores: int | None, moment: str) -> Object:
    made = {
        "name": usage.name,
        "startTime": rfc3339(usage.started_at),
        **_stats(moment, usage.cpu_nanoseconds, usage.memory_bytes, cores),
    }
    if usage.details is not None:
        made["memory"] |= {"usageBytes": usage.details.memory_usage_bytes, "rssBytes": usage.details.rss_bytes}
    return made


def _stats(moment: str, cpu: int, memory: int, cores: int | None) -> Object:
    """``cores``: the current rate in nanocores, if it is known.

    Clients expect all three figures of memory, so the working set stands for those that a runtime does not tell.
    """
    rate = {} if cores is None else {"usageNanoCores": cores}
    return {
        "cpu": {"time": moment, **rate, "usageCoreNanoSeconds": cpu},
        "memory": {"time": moment, "workingSetBytes": memory, "usageBytes": memory, "rssBytes": memory},
    }


def _disk(disk: Disk, moment: str) -> Object:
    return {
        "time": moment,
        "availableBytes": disk.available_bytes,
        "capacityBytes": disk.capacity_bytes,
        "usedBytes": disk.used_bytes,
        "inodesFree": disk.free_inodes,
        "inodes": disk.inodes,
        "inodesUsed": disk.inodes - disk.free_inodes,
    }


def _network(traffic: Sequence[Traffic], moment: str) -> Object:
    """The network statistics of a pod. Its first interface is reported as the default one."""
    found = [
        {
            "name": one.interface,
            "rxBytes": one.received_bytes,
            "rxErrors": one.received_errors,
            "txBytes": one.sent_bytes,
            "txErrors": one.sent_errors,
        }
        for one in traffic
    ]
    return {"time": moment, **found[0], "interfaces": found}
