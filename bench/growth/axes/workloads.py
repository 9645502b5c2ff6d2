"""The controllers of Deployments, ReplicaSets, StatefulSets and DaemonSets."""

from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    Object,
    build_claim_spec,
    build_labels,
    build_pod,
    build_service,
    build_template,
    build_workload,
)

CLAIM_TEMPLATES = [{"metadata": {"name": "data"}, "spec": build_claim_spec()}]
NEW_IMAGE = "app:new"
NEW_TEMPLATE = build_template(0, {"image": NEW_IMAGE})


def is_updated(pod: Object) -> bool:
    return is_running(pod) and pod["spec"]["containers"][0]["image"] == NEW_IMAGE


@register_axis("deployments", 100, covers=("deployment", "replicaset"))
async def create_deployments(size: int, measured: Measured) -> None:
    """Deployments of one pod, each with a Service."""
    async with build_cluster(pods=size) as cluster:
        with measured():
            for number in range(size):
                await cluster.apply([build_workload("Deployment", number), build_service(number)])
            await wait_for_count(cluster, "pods", size, is_running)


@register_axis("deployment-update", 100, covers=("deployment", "replicaset"))
async def update_deployment(size: int, measured: Measured) -> None:
    """The replicas of one Deployment, replaced one at a time."""
    async with build_cluster(pods=size) as cluster:
        strategy = {"rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
        await cluster.apply(build_workload("Deployment", 0, replicas=size, strategy=strategy))
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            await cluster.patch("deployment/app-0", {"spec": {"template": NEW_TEMPLATE}})
            await wait_for_count(cluster, "pods", size, is_updated)


@register_axis("adopted-pods", 50, covers=("replicationcontroller",))
async def adopt_pods(size: int, measured: Measured) -> None:
    """ReplicationControllers that each adopt one bare pod, while as many pods stay without an owner."""
    async with build_cluster(pods=2 * size) as cluster:
        with measured():
            for number in range(size):
                await cluster.apply([build_pod(number), build_pod(size + number)])
                owner = build_workload("ReplicationController", number, selector=build_labels(number))
                await cluster.apply(owner | {"apiVersion": "v1"})
            await wait_for_count(cluster, "pods", size, lambda pod: "ownerReferences" not in pod["metadata"])


@register_axis("statefulsets", 50, covers=("statefulset",))
async def create_statefulsets(size: int, measured: Measured) -> None:
    """StatefulSets of one pod with a claim, which are created and then scaled to zero."""
    spec = {"volumeClaimTemplates": CLAIM_TEMPLATES, "persistentVolumeClaimRetentionPolicy": {"whenScaled": "Delete"}}
    async with build_cluster(pods=size) as cluster:
        with measured():
            await cluster.apply([build_workload("StatefulSet", number, **spec) for number in range(size)])
            await wait_for_count(cluster, "pods", size, is_running)
            for number in range(size):
                await cluster.patch(f"statefulset/app-{number}", {"spec": {"replicas": 0}})
            await wait_for_count(cluster, "persistentvolumeclaims", 0)


@register_axis("statefulset-with-claims", 100, covers=("statefulset",))
async def create_statefulset(size: int, measured: Measured) -> None:
    """The replicas of one StatefulSet, each with a claim, created in order."""
    async with build_cluster(pods=size) as cluster:
        with measured():
            await cluster.apply(build_workload("StatefulSet", 0, replicas=size, volumeClaimTemplates=CLAIM_TEMPLATES))
            await wait_for_count(cluster, "pods", size, is_running)


@register_axis("statefulset-update", 50, covers=("statefulset",))
async def update_statefulset(size: int, measured: Measured) -> None:
    """The replicas of one StatefulSet, replaced and then deleted in order."""
    async with build_cluster(pods=size) as cluster:
        await cluster.apply(build_workload("StatefulSet", 0, replicas=size))
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            await cluster.patch("statefulset/app-0", {"spec": {"template": NEW_TEMPLATE}})
            await wait_for_count(cluster, "pods", size, is_updated)
            await cluster.patch("statefulset/app-0", {"spec": {"replicas": 0}})
            await wait_for_count(cluster, "pods", 0)


@register_axis("daemonset-update", 100, covers=("daemonset",))
async def update_daemonset(size: int, measured: Measured) -> None:
    """Nodes whose daemon pods are replaced one at a time."""
    async with build_cluster(nodes=size) as cluster:
        await cluster.apply(build_workload("DaemonSet", 0))
        await wait_for_count(cluster, "pods", size, is_running)
        with measured():
            await cluster.patch("daemonset/app-0", {"spec": {"template": NEW_TEMPLATE}})
            await wait_for_count(cluster, "pods", size, is_updated)


@register_axis("daemonset-nodes", 50, covers=("daemonset",))
async def label_nodes(size: int, measured: Measured) -> None:
    """Nodes that get the label which a DaemonSet selects, one at a time."""
    labels = {"pool": "storage"}
    async with build_cluster(nodes=size) as cluster:
        await cluster.apply(build_workload("DaemonSet", 0, template=build_template(0, nodeSelector=labels)))
        with measured():
            for node in await cluster.list("nodes"):
                await cluster.patch(f"node/{node['metadata']['name']}", {"metadata": {"labels": labels}})
                await cluster.advance(0.001)
            await wait_for_count(cluster, "pods", size, is_running)


@register_axis("daemonsets", 50, covers=("daemonset",))
async def create_daemonsets(size: int, measured: Measured) -> None:
    """DaemonSets that each select their own node."""
    async with build_cluster(nodes=size) as cluster:
        with measured():
            for number, node in enumerate(await cluster.list("nodes")):
                template = build_template(number, nodeSelector={"kubernetes.io/hostname": node["metadata"]["name"]})
                await cluster.apply(build_workload("DaemonSet", number, template=template))
            await wait_for_count(cluster, "pods", size, is_running)
