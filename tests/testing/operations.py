"""Thirty things that an operator may try on a copy of a cluster first."""

from collections.abc import Awaitable, Callable
from typing import Any

from orchestrator import Cluster
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import DEPLOYMENTS, NODES, PODS, Kind

Operation = Callable[[Cluster], Awaitable[object]]
ANTI_AFFINITY = {
    "podAntiAffinity": {
        "requiredDuringSchedulingIgnoredDuringExecution": [
            {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "cart"}}}
        ]
    }
}


def workload(kind: str, name: str, replicas: int | None, cpu: str, **pod: Any) -> Object:
    container = {"name": "main", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": [container], **pod}}
    spec: Object = {"selector": {"matchLabels": {"app": name}}, "template": template}
    if replicas is not None:
        spec["replicas"] = replicas
    if kind == "StatefulSet":
        spec["serviceName"] = name
    return {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec}


def manifest(version: str, kind: str, name: str, **parts: Any) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, **parts}


DB = {"matchLabels": {"app": "db"}}
SHOP = [
    manifest("scheduling.k8s.io/v1", "PriorityClass", "urgent", value=1000),
    manifest("policy/v1", "PodDisruptionBudget", "db", spec={"minAvailable": 3, "selector": DB}),
    workload("Deployment", "web", 6, "4"),
    workload("Deployment", "cart", 3, "2", affinity=ANTI_AFFINITY),
    workload("StatefulSet", "db", 3, "8"),
    workload("DaemonSet", "agent", None, "100m"),
]
"""On five nodes with 32 cores each."""


def patch(kind: Kind, name: str, body: Object) -> Operation:
    return lambda cluster: cluster.client.patch(kind, name, "default" if kind.namespaced else "", body)


def patch_deployment(name: str, **spec: Any) -> Operation:
    return patch(DEPLOYMENTS, name, {"spec": spec})


def patch_template(name: str, **pod: Any) -> Operation:
    return patch_deployment(name, template={"spec": pod})


def request_cpu(name: str, cpu: str) -> Operation:
    return patch_template(
        name, containers=[{"name": "main", "image": "app:1", "resources": {"requests": {"cpu": cpu}}}]
    )


def creates(*objects: Object) -> Operation:
    return lambda cluster: cluster.apply(list(objects))


def deletes(reference: str) -> Operation:
    return lambda cluster: cluster.delete(reference)


def loses(*nodes: str) -> Operation:
    async def lose(cluster: Cluster) -> None:
        for node in nodes:
            await cluster.client.delete(NODES, node)

    return lose


def drains(*nodes: str) -> Operation:
    """Cordon and evict, as ``kubectl drain``; what a budget refuses stays."""

    async def drain(cluster: Cluster) -> list[str]:
        refused = []
        for node in nodes:
            await patch(NODES, node, {"spec": {"unschedulable": True}})(cluster)
        for node in nodes:
            for pod in sorted((await cluster.client.list(PODS)).objects(), key=lambda item: item["metadata"]["name"]):
                meta = pod["metadata"]
                if pod["spec"].get("nodeName") != node or meta["labels"]["app"] == "agent":
                    continue
                body = manifest("policy/v1", "Eviction", meta["name"])
                try:
                    await cluster.client.create_sub(PODS, meta["name"], meta["namespace"], "eviction", body)
                except StatusError as error:
                    refused.append(f"{meta['labels']['app']}: {error}")
        return refused

    return drain


def taints(node: str, effect: str) -> Operation:
    return patch(NODES, node, {"spec": {"taints": [{"key": "old", "effect": effect}]}})


GPU = {"name": "main", "image": "app:1", "resources": {"limits": {"example.com/gpu": "1"}}}
QUOTA = manifest("v1", "ResourceQuota", "few", spec={"hard": {"pods": "20"}})
OPERATIONS: dict[str, Operation] = {
    "drain one node": drains("node-2"),
    "drain two nodes": drains("node-1", "node-4"),
    "drain every node": drains("node-1", "node-2", "node-3", "node-4", "node-5"),
    "cordon a node": patch(NODES, "node-3", {"spec": {"unschedulable": True}}),
    "lose a node": loses("node-5"),
    "lose a zone": loses("node-1", "node-2"),
    "taint a node for new pods": taints("node-1", "NoSchedule"),
    "taint a node for all pods": taints("node-1", "NoExecute"),
    "scale up": patch_deployment("web", replicas=12),
    "scale beyond the room": patch_deployment("web", replicas=60),
    "scale up to one for each node": patch_deployment("cart", replicas=5),
    "scale beyond one for each node": patch_deployment("cart", replicas=8),
    "scale down": patch_deployment("web", replicas=2),
    "scale to zero": patch_deployment("web", replicas=0),
    "upgrade a deployment": patch_template("web", containers=[{"name": "main", "image": "app:2"}]),
    "upgrade one that may not share a node": patch_template("cart", containers=[{"name": "main", "image": "app:2"}]),
    "ask for more": request_cpu("web", "8"),
    "ask for more than any node has": request_cpu("web", "64"),
    "ask for a device that no node has": patch_template("web", containers=[GPU]),
    "move to one node": patch_template("web", nodeSelector={"kubernetes.io/hostname": "node-3"}),
    "move to a node that does not exist": patch_template("web", nodeSelector={"disk": "fast"}),
    "pause a deployment": patch_deployment("web", paused=True),
    "delete a deployment": deletes("deployment/web"),
    "delete a stateful set": deletes("statefulset/db"),
    "delete a daemon set": deletes("daemonset/agent"),
    "add a deployment": creates(workload("Deployment", "search", 5, "1")),
    "add urgent pods to a full cluster": creates(
        workload("Deployment", "urgent", 5, "31950m", priorityClassName="urgent")
    ),
    "add a daemon set without room": creates(workload("DaemonSet", "large", None, "30")),
    "scale under a quota": lambda cluster: _scale_under_quota(cluster),
    "name an unknown priority class": creates(workload("Deployment", "search", 2, "1", priorityClassName="none")),
}


async def _scale_under_quota(cluster: Cluster) -> None:
    await cluster.apply(QUOTA)
    await cluster.advance(seconds=1)
    await patch_deployment("web", replicas=12)(cluster)
