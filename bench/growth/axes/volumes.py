"""The controllers and scheduler plugins of volumes."""

from typing import Any

from bench.growth.axes.scheduling import build_long_queue, build_node_selector
from bench.growth.axis import Measured, register_axis
from bench.growth.clusters import build_cluster, is_running, wait_for_count
from bench.growth.objects import (
    Object,
    build_claim_spec,
    build_labels,
    build_object,
    build_pod,
    build_selector,
)
from orchestrator.scheduler.constraints.terms import HOSTNAME

STORAGE, DRIVER = "storage.k8s.io/v1", "disks.example.com"


def build_volume(number: int, **spec: Any) -> Object:
    defaults = {
        "capacity": {"storage": f"{number + 1}Mi"},
        "accessModes": ["ReadWriteOnce"],
        "storageClassName": "disks",
        "csi": {"driver": DRIVER, "volumeHandle": f"disk-{number}"},
    }
    return build_object(
        "v1", "PersistentVolume", f"disk-{number}", metadata={"labels": build_labels(number)}, spec=defaults | spec
    )


def build_claim(number: int, **spec: Any) -> Object:
    return build_object(
        "v1", "PersistentVolumeClaim", f"data-{number}", spec=build_claim_spec(storageClassName="disks", **spec)
    )


def build_consumer(number: int) -> list[Object]:
    volume = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{number}"}}
    return [build_claim(number), build_pod(number, volumes=[volume])]


def build_delayed_class(provisioner: str) -> Object:
    return build_object(
        STORAGE, "StorageClass", "disks", provisioner=provisioner, volumeBindingMode="WaitForFirstConsumer"
    )


@register_axis("static-volumes", 75, covers=("volume-binder", "attributes-protection"))
async def bind_static_volumes(size: int, measured: Measured) -> None:
    """Claims before their volumes, and as many claims after their volumes. Every second claim has a selector."""
    claims, volumes = [], []
    for number in range(2 * size):
        selector = build_selector(number) if number % 2 else None
        attributes = "fast" if selector else "slow"
        claims.append(build_claim(number, selector=selector, volumeAttributesClassName=attributes))
        volumes.append(build_volume(number, volumeAttributesClassName=attributes))
    async with build_cluster() as cluster:
        for name in ("fast", "slow"):
            await cluster.apply(
                build_object(STORAGE, "VolumeAttributesClass", name, driverName=DRIVER, parameters={"tier": name})
            )
        with measured():
            for manifests in (claims[:size], volumes, claims[size:]):
                await cluster.apply(manifests)
            await wait_for_count(cluster, "pvc", 2 * size, lambda claim: claim["status"].get("phase") == "Bound")


@register_axis(
    "local-volumes",
    40,
    covers=("VolumeBinding", "VolumeZone", "VolumeRestrictions", "NodeVolumeLimits", "volume-attachment"),
)
async def attach_local_volumes(size: int, measured: Measured) -> None:
    """Each node can attach one disk of its own. Half of the pods are created before the disks."""
    async with build_cluster(nodes=size) as cluster:
        await cluster.apply([build_delayed_class("kubernetes.io/no-provisioner"), *build_long_queue()])
        for number in range(size):
            drivers = [{"name": DRIVER, "nodeID": str(number), "allocatable": {"count": 1}}]
            await cluster.apply(build_object(STORAGE, "CSINode", f"node-{number + 1}", spec={"drivers": drivers}))
        with measured():
            for number in range(size // 2):
                await cluster.apply(build_consumer(number))
            for number in range(size):
                affinity = {"required": build_node_selector(HOSTNAME, f"node-{number + 1}")}
                await cluster.apply(build_volume(number, nodeAffinity=affinity))
            for number in range(size // 2, size):
                await cluster.apply(build_consumer(number))
            await wait_for_count(cluster, "volumeattachments", size)


@register_axis("storage-capacities", 60, covers=("VolumeBinding",))
async def wait_for_provisioner(size: int, measured: Measured) -> None:
    """Pods get nodes by their reported storage, and then wait for an external provisioner."""
    async with build_cluster(nodes=size) as cluster:
        await cluster.apply(
            [build_delayed_class(DRIVER), build_object(STORAGE, "CSIDriver", DRIVER, spec={"storageCapacity": True})]
        )
        for number in range(size):
            topology = {"matchLabels": {HOSTNAME: f"node-{number + 1}"}}
            report: Object = {"storageClassName": "disks", "capacity": "1Gi", "nodeTopology": topology}
            await cluster.apply(build_object(STORAGE, "CSIStorageCapacity", f"disks-{number}", **report))
        with measured():
            for number in range(size):
                await cluster.apply(build_consumer(number))
            await wait_for_count(cluster, "pods", size, lambda pod: pod["status"].get("nominatedNodeName"))


@register_axis(
    "ephemeral-volumes", 40, covers=("ephemeral-volume", "volume-provisioner", "claim-protection", "volume-protection")
)
async def provision_ephemeral_volumes(size: int, measured: Measured) -> None:
    """Pods with a provisioned volume are created, and then deleted one after another."""
    volume = {"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": build_claim_spec()}}}
    async with build_cluster(nodes=size) as cluster:
        with measured():
            await cluster.apply([build_pod(number, volumes=[volume]) for number in range(size)])
            await wait_for_count(cluster, "pods", size, is_running)
            for number in range(size):
                await cluster.delete(f"pod/app-{number}")
                await cluster.advance(0.01)
            await wait_for_count(cluster, "pv", 0)
