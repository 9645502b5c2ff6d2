"""Restores a dump with every pod on the node where it was, and compares the cluster before and after an experiment.

``recorded.restore`` lets the scheduler place all pods anew. Here the pods come first, each on its node, and then the
workloads, which adopt pods with the labels of their templates. A trial run without replicas finds out these labels.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object, decode_parts
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apiserver.bootstrap.misplaced_objects import is_misplaced
from orchestrator.apiserver.keys import split_key
from orchestrator.client.kinds import DEPLOYMENTS, PODS, REPLICASETS, STATEFULSETS
from orchestrator.embedding.forks.devices import restore_allocations
from orchestrator.embedding.forks.recorded import Skipped, restore, strip_generated_fields
from orchestrator.embedding.verbs import ClusterVerbs
from orchestrator.store.protocol import Value

SCALED_KINDS = ("Deployment", "ReplicaSet", "ReplicationController", "StatefulSet")
LATE_KINDS = ("HorizontalPodAutoscaler", "PodDisruptionBudget")
"""Kinds that are created last, because they refer to pods."""
TEMPLATE_HASH_LABEL, REVISION_LABEL = "pod-template-hash", "controller-revision-hash"
TOKEN_VOLUME = "kube-api-access-"
"""The name prefix of the token volume that the API server adds to each pod."""
TERMINAL_PHASES = ("Succeeded", "Failed")
REGENERATED_RESOURCES = ("componentstatuses", "controllerrevisions", "endpoints", "endpointslices", "events", "leases")
"""Resources that the components of the copy maintain themselves."""
OBJECT_PARTS = 3
"""The number of parts of an encoded object. Values with fewer parts are the server's internal records."""
START_SECONDS = 30.0
"""How long restored pods may take to become ready, besides the delays of their probes."""
POLL_SECONDS = 5.0
"""Interval between checks of pods that start, or whose node has no power."""


def decode_store_objects(values: Iterable[Value]) -> list[Object]:
    """The objects among the values of a store, without those that a copy makes itself."""
    object_values = (
        value
        for value in values
        if len(value.parts) == OBJECT_PARTS
        and split_key(value.key)[1] not in REGENERATED_RESOURCES
        and not is_misplaced(value)
    )
    return [decode_parts(value.parts[0], value.parts[1], value.parts[2], value.mod_revision) for value in object_values]


async def wait_for_evictions(cluster: ClusterVerbs, seconds: float) -> None:
    """Wait at most ``seconds`` for pods to leave powered-off nodes, which takes minutes without any write."""

    def awaits_eviction(pod: Object) -> bool:
        on_powered_off_node = pod["spec"].get("nodeName") in cluster.off and not _has_finished({**pod, "kind": "Pod"})
        return on_powered_off_node and (_get_controller(pod) or {}).get("kind") != "DaemonSet"

    end = cluster.age() + seconds
    while (
        cluster.off and cluster.age() < end and any(map(awaits_eviction, (await cluster.client.list(PODS)).objects()))
    ):
        await cluster.advance(POLL_SECONDS)


async def restore_in_place(cluster: ClusterVerbs, dump: Iterable[Object]) -> list[Skipped]:
    """Restore the objects of a dump. Returns what was left out, and why."""
    everything = [obj for obj in dump if not _has_finished(obj)]
    unowned = [obj for obj in everything if controller_of(obj["metadata"]) is None]
    first = [_without_replicas(obj) for obj in unowned if obj["kind"] not in ("Pod", "ResourceSlice", *LATE_KINDS)]
    skipped = await restore(cluster, first)
    await cluster.settle()
    labels = await _read_template_labels(cluster)
    # With 0 replicas these workloads would delete the restored pods.
    for obj in (workload for workload in unowned if workload["kind"] in SCALED_KINDS):
        await cluster.delete(obj["kind"].lower(), obj["metadata"]["name"], namespace=obj["metadata"]["namespace"])
    await cluster.settle()
    deployments = _map_replica_set_owners(obj for obj in everything if obj["kind"] == "ReplicaSet")
    pods = [obj for obj in everything if obj["kind"] == "Pod"]
    # Pending pods come last, or the scheduler would give them the room of the others.
    for pod in sorted(pods, key=lambda pod: not pod["spec"].get("nodeName")):
        copy = build_adoptable_pod(pod, labels, deployments)
        if copy is None:
            continue
        try:
            await cluster.client.create(PODS, copy, copy["metadata"]["namespace"])
        except StatusError as error:
            skipped.append(Skipped(f"Pod {_object_key(pod)}", str(error)))
    skipped += await restore_allocations(cluster, (obj for obj in everything if obj["kind"] == "ResourceClaim"))
    slices = [_without_owners(obj) for obj in everything if obj["kind"] == "ResourceSlice"]
    skipped += await restore(
        cluster, [*slices, *(obj for obj in unowned if obj["kind"] in (*SCALED_KINDS, *LATE_KINDS))]
    )
    await cluster.settle()
    await _wait_for_original_readiness(cluster, pods, deployments)
    return skipped + _list_unfinished_rollouts(pods, deployments)


def _list_unfinished_rollouts(pods: Sequence[Object], deployments: dict[str, str]) -> list[Skipped]:
    """The workloads whose pods have different templates. The copy knows only the newest template."""
    labels = {_object_key(pod): pod["metadata"].get("labels") or {} for pod in pods}
    return [
        Skipped(f"the rollout of {name}", "the copy treats all its pods as up to date, and removes surplus pods")
        for name, workload in group_pods_by_workload(pods, deployments).items()
        if len({labels[key].get(TEMPLATE_HASH_LABEL) or labels[key].get(REVISION_LABEL) for key in workload.pods}) > 1
    ]


async def _wait_for_original_readiness(
    cluster: ClusterVerbs, pods: Sequence[Object], deployments: dict[str, str]
) -> None:
    """Waits until each workload has as many ready pods as in the original: probes and mounts take their time."""
    original = group_pods_by_workload(pods, deployments)
    end = cluster.age() + START_SECONDS + max(map(_sum_probe_delays, filter(_is_ready, pods)), default=0)
    while cluster.age() < end:
        current = await read_workload_pods(cluster)
        if all(current[name].total >= workload.total for name, workload in original.items() if name in current):
            return
        await cluster.advance(POLL_SECONDS)
        await cluster.settle()


def _sum_probe_delays(pod: Object) -> int:
    """The longest time for which ``initialDelaySeconds`` can keep the pod from being ready."""
    containers = (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])
    probes = (container.get(kind) or {} for container in containers for kind in ("startupProbe", "readinessProbe"))
    return sum(probe.get("initialDelaySeconds", 0) for probe in probes)


def _without_owners(obj: Object) -> Object:
    """A driver makes the Node the owner of a ResourceSlice. The copy has no driver that would create it again."""
    return {**obj, "metadata": {name: value for name, value in obj["metadata"].items() if name != "ownerReferences"}}


def _has_finished(obj: Object) -> bool:
    """Whether the object is a finished or terminating pod, or a finished Job. If restored, it would run again."""
    status = obj.get("status") or {}
    if obj["kind"] == "Pod":
        return status.get("phase") in TERMINAL_PHASES or bool(obj["metadata"].get("deletionTimestamp"))
    final_conditions = ("Complete", "Failed")
    return obj["kind"] == "Job" and any(
        condition["type"] in final_conditions for condition in status.get("conditions") or ()
    )


def _without_replicas(obj: Object) -> Object:
    return {**obj, "spec": {**obj["spec"], "replicas": 0}} if obj["kind"] in SCALED_KINDS else obj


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


async def _read_template_labels(cluster: ClusterVerbs) -> dict[tuple[str, str], dict[str, str]]:
    """For each restored workload, by kind and key: the label that marks the pods of its current template."""
    labels: dict[tuple[str, str], dict[str, str]] = {}
    for replica_set in (await cluster.client.list(REPLICASETS)).objects():
        owner, label = (
            _get_controller(replica_set),
            (replica_set["metadata"].get("labels") or {}).get(TEMPLATE_HASH_LABEL),
        )
        if owner is not None and label:
            labels[DEPLOYMENTS.kind, f"{replica_set['metadata']['namespace']}/{owner['name']}"] = {
                TEMPLATE_HASH_LABEL: label
            }
    for stateful_set in (await cluster.client.list(STATEFULSETS)).objects():
        revision = (stateful_set.get("status") or {}).get("updateRevision")
        labels[STATEFULSETS.kind, _object_key(stateful_set)] = {REVISION_LABEL: revision} if revision else {}
    return labels


def build_adoptable_pod(
    pod: Object, labels: dict[tuple[str, str], dict[str, str]], deployments: dict[str, str]
) -> Object | None:
    """The pod with the labels by which its restored workload adopts it; None if its owner has to create it anew."""
    owner, metadata = _get_controller(pod), pod["metadata"]
    cleaned = strip_generated_fields(pod)
    meta = {name: value for name, value in cleaned["metadata"].items() if name not in ("ownerReferences", "finalizers")}
    if owner is not None:
        kind, name = owner["kind"], owner["name"]
        if kind == "ReplicaSet" and f"{metadata['namespace']}/{name}" in deployments:
            kind, name = "Deployment", deployments[f"{metadata['namespace']}/{name}"]
        label = labels.get((kind, f"{metadata['namespace']}/{name}"), {} if kind in SCALED_KINDS else None)
        if label is None:
            return None
        meta["labels"] = {**(meta.get("labels") or {}), **label}
    return {**cleaned, "metadata": meta, "spec": _spec_without_token_volume(pod["spec"])}


def _spec_without_token_volume(spec: Object) -> Object:
    """A pod's spec, including its node, without the token volume that the new API server adds itself."""
    cleaned = {**spec, "volumes": _drop_token_volumes(spec.get("volumes"))}
    for part in ("containers", "initContainers"):
        if part in spec:
            cleaned[part] = [
                {**container, "volumeMounts": _drop_token_volumes(container.get("volumeMounts"))}
                for container in spec[part]
            ]
    return cleaned


def _drop_token_volumes(volumes: Sequence[Object] | None) -> list[Object]:
    return [volume for volume in volumes or () if not volume["name"].startswith(TOKEN_VOLUME)]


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


def group_pods_by_workload(pods: Sequence[Object], deployments: dict[str, str]) -> PodsByWorkload:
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
        if _is_ready(pod) and not deleted:
            node = pod["spec"].get("nodeName", "")
            ready[node] = ready.get(node, 0) + 1
        else:
            waiting.append(_object_key(pod))
    return {
        name: WorkloadPods(ready, tuple(sorted(waiting)), tuple(sorted(all_pods)))
        for name, (ready, waiting, all_pods) in groups.items()
    }


def _is_ready(pod: Object) -> bool:
    conditions: list[Any] = (pod.get("status") or {}).get("conditions") or []
    return any(condition["type"] == "Ready" and condition["status"] == "True" for condition in conditions)


async def read_workload_pods(cluster: ClusterVerbs) -> PodsByWorkload:
    pods = (await cluster.client.list(PODS)).objects()
    replica_sets = (await cluster.client.list(REPLICASETS)).objects()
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
