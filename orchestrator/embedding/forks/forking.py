"""Compares the pods of a copy before and after an experiment."""

from collections.abc import Iterable

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.meta import controller_of
from orchestrator.client.kinds import REPLICASETS
from orchestrator.embedding.forks.outlines import read_pod_outlines
from orchestrator.embedding.unmet import is_ready
from orchestrator.embedding.verbs import ClusterVerbs


def _object_key(obj: Object) -> str:
    return f"{obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"


def _map_replica_set_owners(replica_sets: Iterable[Object]) -> dict[str, str]:
    """The Deployment of each ReplicaSet that has one."""
    return {
        _object_key(replica_set): owner["name"]
        for replica_set in replica_sets
        if (owner := _get_controller(replica_set)) is not None
    }


def _get_controller(obj: Object) -> Object | None:
    owner: Object | None = controller_of(obj["metadata"])
    return owner


class WorkloadPods(msgspec.Struct, frozen=True):
    """The pods of one workload: the number of ready pods by node, the pods that are not ready, and all pods."""

    ready: dict[str, int]
    waiting: tuple[str, ...] = ()
    pods: tuple[str, ...] = ()

    @property
    def total(self) -> int:
        return sum(self.ready.values())


PodsByWorkload = dict[str, WorkloadPods]
"""The workloads, and pods without a workload, by ``kind namespace/name``."""


def group_pods_by_workload(pods: Iterable[Object], deployments: dict[str, str]) -> PodsByWorkload:
    """Groups pods by their workload. Pure.

    ``deployments`` names the Deployment of each ReplicaSet.
    """
    groups: dict[str, tuple[dict[str, int], list[str], list[str]]] = {}
    for pod in pods:
        owner, namespace = _get_controller(pod), pod["metadata"]["namespace"]
        kind, name = (owner["kind"], owner["name"]) if owner else ("Pod", pod["metadata"]["name"])
        if kind == "ReplicaSet" and f"{namespace}/{name}" in deployments:
            kind, name = "Deployment", deployments[f"{namespace}/{name}"]
        ready, waiting, all_pods = groups.setdefault(f"{kind.lower()} {namespace}/{name}", ({}, [], []))
        deleted = pod["metadata"].get("deletionTimestamp")
        if not deleted:
            all_pods.append(_object_key(pod))
        if is_ready(pod) and not deleted:
            node = pod["spec"].get("nodeName", "")
            ready[node] = ready.get(node, 0) + 1
        else:
            waiting.append(_object_key(pod))
    return {
        name: WorkloadPods(ready, tuple(sorted(waiting)), tuple(sorted(all_pods)))
        for name, (ready, waiting, all_pods) in groups.items()
    }


async def read_workload_pods(cluster: ClusterVerbs) -> PodsByWorkload:
    pods = await read_pod_outlines(cluster)
    replica_sets = ({"metadata": item.decode_metadata()} for item in (await cluster.client.list(REPLICASETS)).items)
    return group_pods_by_workload(pods, _map_replica_set_owners(replica_sets))


def describe_changes(before: PodsByWorkload, after: PodsByWorkload) -> list[str]:
    """A line for each workload whose pods moved, came, went or are not ready any more. Pure."""
    lines = []
    for name in sorted(before.keys() | after.keys()):
        old, new = before.get(name, WorkloadPods({})), after.get(name, WorkloadPods({}))
        if old == new:
            continue
        departed = {node: count - new.ready.get(node, 0) for node, count in old.ready.items()}
        arrived = {node: count - old.ready.get(node, 0) for node, count in new.ready.items()}
        parts = [f"{new.total} ready, {old.total} before"] if new.total != old.total else [f"{new.total} ready"]
        for label, moved in (("left", departed), ("now on", arrived)):
            nodes = [f"{node} ({count})" for node, count in sorted(moved.items()) if count > 0]
            if nodes:
                parts.append(f"{label} {', '.join(nodes)}")
        replaced = min(len(set(old.pods) - set(new.pods)), len(set(new.pods) - set(old.pods)))
        if replaced:
            parts.append(f"{replaced} replaced")
        lines.append(f"{name}: {'; '.join(parts)}")
    return lines
