"""Restores a dump with every pod on the node where it was, and compares the cluster before and after an experiment.

``recorded.restore`` lets the scheduler place all pods anew. Here the pods come first, each on its node, and then the
workloads, which adopt pods with the labels of their templates. A trial run without replicas finds out these labels.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import msgspec

from orchestrator.apimachinery.encoded import Object, join
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apimachinery.meta import controller_of
from orchestrator.apiserver.keys import split_key
from orchestrator.client.kinds import DEPLOYMENTS, PODS, REPLICASETS, STATEFULSETS
from orchestrator.embedding.verbs import ClusterVerbs
from orchestrator.store.protocol import Value
from orchestrator.testing.fork_devices import restore_allocations
from orchestrator.testing.recorded import Skipped, clean, restore

SCALED = ("Deployment", "ReplicaSet", "ReplicationController", "StatefulSet")
LATE = ("HorizontalPodAutoscaler", "PodDisruptionBudget")
"""Kinds that are created last, because they refer to pods."""
HASH, REVISION = "pod-template-hash", "controller-revision-hash"
TOKEN_VOLUME = "kube-api-access-"
"""The name prefix of the token volume that the API server adds to each pod."""
ENDED = ("Succeeded", "Failed")
MADE_BY_A_COPY = ("componentstatuses", "controllerrevisions", "endpoints", "endpointslices", "events", "leases")
"""Resources that the components of the copy maintain themselves."""
OBJECT_PARTS = 3
"""The number of parts of an encoded object. Values with fewer parts are the server's internal records."""
START_SECONDS = 30.0
"""How long restored pods may take to become ready, besides the delays of their probes."""
LOOK_SECONDS = 5.0
"""Interval between checks of pods that start, or whose node has no power."""


def objects_of(values: Iterable[Value]) -> list[Object]:
    """The objects among the values of a store, without those that a copy makes itself."""
    wanted = (one for one in values if len(one.parts) == OBJECT_PARTS and split_key(one.key)[1] not in MADE_BY_A_COPY)
    return [join(one.parts[0], one.parts[1], one.parts[2], one.mod_revision) for one in wanted]


async def let_pods_leave(cluster: ClusterVerbs, seconds: float) -> None:
    """Wait at most ``seconds`` for pods to leave powered-off nodes, which takes minutes without any write."""

    def stays(pod: Object) -> bool:
        here = pod["spec"].get("nodeName") in cluster.off and not _is_over({**pod, "kind": "Pod"})
        return here and (_owner(pod) or {}).get("kind") != "DaemonSet"

    end = cluster.age() + seconds
    while cluster.off and cluster.age() < end and any(map(stays, (await cluster.client.list(PODS)).objects())):
        await cluster.advance(LOOK_SECONDS)


async def restore_in_place(cluster: ClusterVerbs, dump: Iterable[Object]) -> list[Skipped]:
    """Restore the objects of a dump. Returns what was left out, and why."""
    everything = [obj for obj in dump if not _is_over(obj)]
    own = [obj for obj in everything if controller_of(obj["metadata"]) is None]
    first = [_without_replicas(obj) for obj in own if obj["kind"] not in ("Pod", "ResourceSlice", *LATE)]
    skipped = await restore(cluster, first)
    await cluster.settle()
    labels = await _labels(cluster)
    # With 0 replicas these workloads would delete the restored pods.
    for obj in (one for one in own if one["kind"] in SCALED):
        await cluster.delete(obj["kind"].lower(), obj["metadata"]["name"], namespace=obj["metadata"]["namespace"])
    await cluster.settle()
    deployments = _deployments(obj for obj in everything if obj["kind"] == "ReplicaSet")
    pods = [obj for obj in everything if obj["kind"] == "Pod"]
    # Pending pods come last, or the scheduler would give them the room of the others.
    for pod in sorted(pods, key=lambda one: not one["spec"].get("nodeName")):
        made = placed(pod, labels, deployments)
        if made is None:
            continue
        try:
            await cluster.client.create(PODS, made, made["metadata"]["namespace"])
        except StatusError as refusal:
            skipped.append(Skipped(f"Pod {_key(pod)}", str(refusal)))
    skipped += await restore_allocations(cluster, (obj for obj in everything if obj["kind"] == "ResourceClaim"))
    slices = [_without_owners(obj) for obj in everything if obj["kind"] == "ResourceSlice"]
    skipped += await restore(cluster, [*slices, *(obj for obj in own if obj["kind"] in (*SCALED, *LATE))])
    await cluster.settle()
    await _until_as_ready(cluster, pods, deployments)
    return skipped


async def _until_as_ready(cluster: ClusterVerbs, pods: Sequence[Object], deployments: dict[str, str]) -> None:
    """Waits until each workload has as many ready pods as in the original: probes and mounts take their time."""
    wanted = picture(pods, deployments)
    end = cluster.age() + START_SECONDS + max(map(_probe_delays, filter(_is_ready, pods)), default=0)
    while cluster.age() < end:
        found = await look(cluster)
        if all(found[name].total >= workload.total for name, workload in wanted.items() if name in found):
            return
        await cluster.advance(LOOK_SECONDS)
        await cluster.settle()


def _probe_delays(pod: Object) -> int:
    """The longest time for which ``initialDelaySeconds`` can keep the pod from being ready."""
    containers = (*(pod["spec"].get("initContainers") or ()), *pod["spec"]["containers"])
    probes = (one.get(kind) or {} for one in containers for kind in ("startupProbe", "readinessProbe"))
    return sum(probe.get("initialDelaySeconds", 0) for probe in probes)


def _without_owners(obj: Object) -> Object:
    """A driver makes the Node the owner of a ResourceSlice. The copy has no driver that would create it again."""
    return {**obj, "metadata": {name: value for name, value in obj["metadata"].items() if name != "ownerReferences"}}


def _is_over(obj: Object) -> bool:
    """Whether the object is a finished or terminating pod, or a finished Job. If restored, it would run again."""
    status = obj.get("status") or {}
    if obj["kind"] == "Pod":
        return status.get("phase") in ENDED or bool(obj["metadata"].get("deletionTimestamp"))
    done = ("Complete", "Failed")
    return obj["kind"] == "Job" and any(one["type"] in done for one in status.get("conditions") or ())


def _without_replicas(obj: Object) -> Object:
    return {**obj, "spec": {**obj["spec"], "replicas": 0}} if obj["kind"] in SCALED else obj


def _key(obj: Object) -> str:
    return f"{obj['metadata'].get('namespace', '')}/{obj['metadata']['name']}"


def _deployments(sets: Iterable[Object]) -> dict[str, str]:
    """The Deployment of each ReplicaSet that has one."""
    return {_key(one): owner["name"] for one in sets if (owner := _owner(one)) is not None}


def _owner(obj: Object) -> Object | None:
    found: Object | None = controller_of(obj["metadata"])
    return found


async def _labels(cluster: ClusterVerbs) -> dict[tuple[str, str], dict[str, str]]:
    """For each restored workload, by kind and key: the label that marks the pods of its current template."""
    found: dict[tuple[str, str], dict[str, str]] = {}
    for replicas in (await cluster.client.list(REPLICASETS)).objects():
        owner, label = _owner(replicas), (replicas["metadata"].get("labels") or {}).get(HASH)
        if owner is not None and label:
            found[DEPLOYMENTS.kind, f"{replicas['metadata']['namespace']}/{owner['name']}"] = {HASH: label}
    for stateful in (await cluster.client.list(STATEFULSETS)).objects():
        revision = (stateful.get("status") or {}).get("updateRevision")
        found[STATEFULSETS.kind, _key(stateful)] = {REVISION: revision} if revision else {}
    return found


def placed(pod: Object, labels: dict[tuple[str, str], dict[str, str]], deployments: dict[str, str]) -> Object | None:
    """The pod with the labels by which its restored workload adopts it; None if its owner has to create it anew."""
    owner, metadata = _owner(pod), pod["metadata"]
    made = clean(pod)
    meta = {name: value for name, value in made["metadata"].items() if name not in ("ownerReferences", "finalizers")}
    if owner is not None:
        kind, name = owner["kind"], owner["name"]
        if kind == "ReplicaSet" and f"{metadata['namespace']}/{name}" in deployments:
            kind, name = "Deployment", deployments[f"{metadata['namespace']}/{name}"]
        label = labels.get((kind, f"{metadata['namespace']}/{name}"), {} if kind in SCALED else None)
        if label is None:
            return None
        meta["labels"] = {**(meta.get("labels") or {}), **label}
    return {**made, "metadata": meta, "spec": _spec(pod["spec"])}


def _spec(spec: Object) -> Object:
    """A pod's spec, including its node, without the token volume that the new API server adds itself."""
    made = {**spec, "volumes": _own_volumes(spec.get("volumes"))}
    for part in ("containers", "initContainers"):
        if part in spec:
            made[part] = [{**one, "volumeMounts": _own_volumes(one.get("volumeMounts"))} for one in spec[part]]
    return made


def _own_volumes(named: Sequence[Object] | None) -> list[Object]:
    return [one for one in named or () if not one["name"].startswith(TOKEN_VOLUME)]


class Workload(msgspec.Struct, frozen=True):
    """The pods of one workload: the number of ready pods by node, the pods that are not ready, and all pods."""

    ready: dict[str, int]
    waiting: tuple[str, ...] = ()
    pods: tuple[str, ...] = ()

    @property
    def total(self) -> int:
        return sum(self.ready.values())


Picture = dict[str, Workload]
"""The workloads, and pods without a workload, by ``kind namespace/name``."""


def picture(pods: Sequence[Object], deployments: dict[str, str]) -> Picture:
    """Pure. ``deployments`` names the Deployment of each ReplicaSet."""
    found: dict[str, tuple[dict[str, int], list[str], list[str]]] = {}
    for pod in pods:
        owner, space = _owner(pod), pod["metadata"]["namespace"]
        kind, name = (owner["kind"], owner["name"]) if owner else ("Pod", pod["metadata"]["name"])
        if kind == "ReplicaSet" and f"{space}/{name}" in deployments:
            kind, name = "Deployment", deployments[f"{space}/{name}"]
        ready, waiting, every = found.setdefault(f"{kind.lower()} {space}/{name}", ({}, [], []))
        deleted = pod["metadata"].get("deletionTimestamp")
        if not deleted:
            every.append(_key(pod))
        if _is_ready(pod) and not deleted:
            node = pod["spec"].get("nodeName", "")
            ready[node] = ready.get(node, 0) + 1
        else:
            waiting.append(_key(pod))
    return {
        name: Workload(ready, tuple(sorted(waiting)), tuple(sorted(every)))
        for name, (ready, waiting, every) in found.items()
    }


def _is_ready(pod: Object) -> bool:
    conditions: list[Any] = (pod.get("status") or {}).get("conditions") or []
    return any(one["type"] == "Ready" and one["status"] == "True" for one in conditions)


async def look(cluster: ClusterVerbs) -> Picture:
    pods = (await cluster.client.list(PODS)).objects()
    sets = (await cluster.client.list(REPLICASETS)).objects()
    return picture(pods, _deployments(sets))


def changes(before: Picture, after: Picture) -> list[str]:
    """A line for each workload whose pods moved, came, went or are not ready any more. Pure."""
    lines = []
    for name in sorted(before.keys() | after.keys()):
        old, new = before.get(name, Workload({})), after.get(name, Workload({}))
        if old == new:
            continue
        left = {node: count - new.ready.get(node, 0) for node, count in old.ready.items()}
        came = {node: count - old.ready.get(node, 0) for node, count in new.ready.items()}
        parts = [f"{new.total} ready, {old.total} before"] if new.total != old.total else [f"{new.total} ready"]
        for word, moved in (("left", left), ("now on", came)):
            nodes = [f"{node} ({count})" for node, count in sorted(moved.items()) if count > 0]
            if nodes:
                parts.append(f"{word} {', '.join(nodes)}")
        replaced = min(len(set(old.pods) - set(new.pods)), len(set(new.pods) - set(old.pods)))
        if replaced:
            parts.append(f"{replaced} replaced")
        lines.append(f"{name}: {'; '.join(parts)}")
    return lines
