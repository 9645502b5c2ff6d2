"""Checks the final state: some time after the last fault the cluster has exactly what the user asked for."""

from collections.abc import Iterator, Mapping, Sequence

from actors import Node
from orchestrator.apimachinery.encoded import Object
from orchestrator.client.kinds import (
    DAEMONSETS,
    DEPLOYMENTS,
    ENDPOINTSLICES,
    JOBS,
    NODES,
    PODS,
    REPLICASETS,
    STATEFULSETS,
    Kind,
)
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.verbs import get_runtime
from orchestrator.testing.swarm.cluster import SwarmCluster
from orchestrator.testing.swarm.manifests import CROWDED_NAMESPACE, TIGHT_NAMESPACE
from orchestrator.testing.swarm.observers import is_ready
from orchestrator.testing.swarm.scenario import TIGHT_PODS, Scenario, ScenarioWorkload

WORKLOAD_KINDS = {"Deployment": DEPLOYMENTS, "StatefulSet": STATEFULSETS, "DaemonSet": DAEMONSETS, "Job": JOBS}
CHECKED_KINDS: tuple[Kind, ...] = (*WORKLOAD_KINDS.values(), REPLICASETS, PODS, NODES, ENDPOINTSLICES)


async def list_differences(
    cluster: SwarmCluster, scenario: Scenario, wanted: Mapping[str, ScenarioWorkload]
) -> list[str]:
    """Every difference from the wanted state. An empty list means that the cluster has converged."""
    objects = {kind: (await cluster.current_member.client.list(kind)).objects() for kind in CHECKED_KINDS}
    default_pods = [pod for pod in objects[PODS] if pod["metadata"]["namespace"] == "default"]
    differences = list(_check_nodes(objects[NODES], scenario.nodes))
    late = cluster.count_faults()["write late"] > 0
    for workload in wanted.values():
        pods = [pod for pod in default_pods if (pod["metadata"].get("labels") or {}).get("app") == workload.name]
        if workload.kind == "Job":
            differences += _check_job(workload, objects[JOBS], late=late)
            continue
        differences += _check_workload(workload, objects[WORKLOAD_KINDS[workload.kind]], pods, scenario.nodes)
        differences += _check_endpoints(workload.name, objects[ENDPOINTSLICES], pods)
    differences += _check_orphans(wanted, default_pods, objects)
    differences += await _check_runtimes(cluster, objects[PODS])
    if scenario.tight:
        greedy = [pod for pod in objects[PODS] if pod["metadata"]["namespace"] == TIGHT_NAMESPACE]
        if len(greedy) != TIGHT_PODS or not all(map(is_ready, greedy)):
            differences.append(f"quota: {TIGHT_NAMESPACE} has {len(greedy)} pods, expected {TIGHT_PODS} that are ready")
    if scenario.crowded:
        porters = [pod for pod in objects[PODS] if pod["metadata"]["namespace"] == CROWDED_NAMESPACE]
        if sum(map(is_ready, porters)) != scenario.nodes or len(porters) != scenario.nodes + 2:
            differences.append(
                f"crowded: {sum(map(is_ready, porters))} of {len(porters)} pods ready, expected {scenario.nodes}"
            )
    for member in cluster.members.values():
        differences += _check_actor_tree(member.system.tree())
    return differences + list(_check_leaders(cluster, scenario))


def _check_leaders(cluster: SwarmCluster, scenario: Scenario) -> Iterator[str]:
    for part in ("controllers", "scheduler") if scenario.members > 1 else ():
        if len(cluster.leaders(part)) != 1:
            yield f"the {part} work at {len(cluster.leaders(part))} members, expected 1"


def _check_nodes(nodes: Sequence[Object], expected: int) -> Iterator[str]:
    for node in nodes:
        if not is_ready(node):
            yield f"{node['metadata']['name']} is not ready"
        if node.get("spec", {}).get("taints"):
            yield f"{node['metadata']['name']} is still tainted: {node['spec']['taints']}"
    if len(nodes) != expected:
        yield f"there are {len(nodes)} nodes, expected {expected}"


def _check_job(workload: ScenarioWorkload, objects: Sequence[Object], *, late: bool) -> Iterator[str]:
    """Checks that a Job has completed. ``late`` means that writes were applied after their caller had given up. A pod
    that was created that way runs in addition to its replacement, so more pods may succeed than requested, as in
    Kubernetes."""
    obj = next((candidate for candidate in objects if candidate["metadata"]["name"] == workload.name), None)
    if obj is None:
        yield f"{workload.kind} {workload.name} is not there"
        return
    status = obj.get("status") or {}
    done = any(
        condition["type"] == "Complete" and condition["status"] == "True"
        for condition in status.get("conditions") or ()
    )
    succeeded = status.get("succeeded", 0)
    if not done or succeeded < workload.replicas or (succeeded > workload.replicas and not late):
        yield f"job {workload.name}: {succeeded} of {workload.replicas} succeeded, complete is {done}"


def _check_workload(
    workload: ScenarioWorkload, objects: Sequence[Object], pods: Sequence[Object], nodes: int
) -> Iterator[str]:
    obj = next((candidate for candidate in objects if candidate["metadata"]["name"] == workload.name), None)
    if obj is None:
        yield f"{workload.kind} {workload.name} is not there"
        return
    status = obj.get("status") or {}
    count = nodes if workload.kind == "DaemonSet" else workload.replicas
    if len(pods) != count or not all(map(is_ready, pods)):
        yield (
            f"{workload.kind} {workload.name} has {sum(map(is_ready, pods))} of {count} pods ready, {len(pods)} in all"
        )
    images = {pod["spec"]["containers"][0]["image"] for pod in pods}
    if images - {f"app:{workload.version}"}:
        yield f"{workload.kind} {workload.name} has pods of {sorted(images)}, expected version {workload.version}"
    names = ("numberReady",) if workload.kind == "DaemonSet" else ("replicas", "readyReplicas", "updatedReplicas")
    for name in names:
        if status.get(name, 0) != count:
            yield f"{workload.kind} {workload.name} says {name} {status.get(name, 0)}, expected {count}"
    if status.get("observedGeneration") != obj["metadata"].get("generation"):
        yield f"{workload.kind} {workload.name} has not observed its generation"
    if workload.kind == "DaemonSet" and len({pod["spec"].get("nodeName") for pod in pods}) != count:
        yield f"DaemonSet {workload.name} is not on each node once"
    if workload.kind == "StatefulSet":
        expected = {f"{workload.name}-{number}" for number in range(workload.replicas)}
        if {pod["metadata"]["name"] for pod in pods} != expected:
            yield f"StatefulSet {workload.name} has {sorted(pod['metadata']['name'] for pod in pods)}"


def _check_endpoints(service: str, slices: Sequence[Object], pods: Sequence[Object]) -> Iterator[str]:
    listed = sorted(
        address
        for endpoint_slice in slices
        if (endpoint_slice["metadata"].get("labels") or {}).get("kubernetes.io/service-name") == service
        for endpoint in endpoint_slice.get("endpoints") or ()
        if endpoint["conditions"].get("ready")
        for address in endpoint["addresses"]
    )
    expected = sorted(pod["status"].get("podIP", "") for pod in pods if is_ready(pod))
    if listed != expected:
        yield f"endpoints of {service} are {listed}, its ready pods are {expected}"


def _check_orphans(
    wanted: Mapping[str, ScenarioWorkload], pods: Sequence[Object], objects_by_kind: Mapping[Kind, list[Object]]
) -> Iterator[str]:
    for pod in pods:
        name = (pod["metadata"].get("labels") or {}).get("app")
        if name not in wanted:
            yield f"pod {pod['metadata']['name']} of {name}, which was removed, is still there"
    for kind, objects in WORKLOAD_KINDS.items():
        for obj in objects_by_kind[objects]:
            if obj["metadata"]["namespace"] == "default" and obj["metadata"]["name"] not in wanted:
                yield f"{kind} {obj['metadata']['name']} was removed and is still there"


async def _check_runtimes(cluster: SwarmCluster, pods: Sequence[Object]) -> list[str]:
    """Each node runs exactly the pods that are bound to it."""
    differences = []
    for name, runtime in cluster.runtimes().items():
        bound = {pod["metadata"]["uid"] for pod in pods if pod["spec"].get("nodeName") == name}
        for runtime_pod in await runtime.pods():
            if runtime_pod.uid not in bound:
                differences.append(
                    f"{name} still holds {runtime_pod.namespace}/{runtime_pod.name}, which is not bound to it"
                )
    return differences


def _check_actor_tree(node: Node) -> Iterator[str]:
    if node.state != "running" and node.path:
        yield f"actor {node.path} is {node.state}"
    for child in node.children:
        yield from _check_actor_tree(child)


async def find_stale_caches(cluster: Cluster) -> list[str]:
    """Informer caches that differ from the server although nothing changes."""
    differences = []
    followed = get_runtime(cluster).informers.kinds()
    for kind in (candidate for candidate in CHECKED_KINDS if candidate in followed):
        cache = await get_runtime(cluster).informers.cache(kind)
        listed = {item.decode_metadata()["uid"]: item.revision for item in (await cluster.client.list(kind)).items}
        cached = {view.uid: view.revision for view in cache.list()}
        if listed != cached:
            differences.append(
                f"the cache of {kind.label} has {len(cached)} objects, the server {len(listed)}, or older ones"
            )
    return differences
