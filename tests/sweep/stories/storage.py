"""Stories of volumes and devices."""

from tests.sweep.stories.story import (
    build_container,
    build_object,
    build_pod,
    has_status,
    story,
)

STORAGE, DEVICES, DRIVER = "storage.k8s.io/v1", "resource.k8s.io/v1", "example.com"
CLAIM = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
DEVICE_SLICE = build_object(
    f"{DEVICES}/ResourceSlice",
    "gpus",
    spec={
        "driver": DRIVER,
        "nodeName": "node-1",
        "pool": {"name": "gpus", "generation": 1, "resourceSliceCount": 1},
        "devices": [{"name": "gpu"}],
    },
)


@story()
async def ephemeral_volume(cluster):
    await cluster.patch("storageclass/standard", {"allowVolumeExpansion": True})
    await cluster.apply(
        build_pod("web", volumes=[{"name": "data", "ephemeral": {"volumeClaimTemplate": {"spec": CLAIM}}}])
    )
    await cluster.reach("pod/web")
    await cluster.patch("pvc/web-data", {"spec": {"resources": {"requests": {"storage": "2Gi"}}}})
    await cluster.reach("pvc/web-data", has_status(capacity={"storage": "2Gi"}))
    await cluster.delete("pod/web")
    await cluster.reach("pvc/web-data", "deleted")


@story()
async def attached_volume(cluster):
    volume = {
        "accessModes": CLAIM["accessModes"],
        "capacity": {"storage": "1Gi"},
        "csi": {"driver": DRIVER, "volumeHandle": "disk"},
    }
    await cluster.set_up(
        [
            build_object(f"{STORAGE}/CSIDriver", DRIVER, spec={"attachRequired": True}),
            build_object(
                f"{STORAGE}/StorageClass", "disks", provisioner=DRIVER, volumeBindingMode="WaitForFirstConsumer"
            ),
            build_object(f"{STORAGE}/VolumeAttributesClass", "fast", driverName=DRIVER, parameters={"iops": "9"}),
        ]
    )
    await cluster.apply(build_object("v1/PersistentVolume", "disk", spec=volume | {"storageClassName": "disks"}))
    await cluster.apply(build_object("v1/PersistentVolumeClaim", "data", spec=CLAIM | {"storageClassName": "disks"}))
    await cluster.reach("pv/disk", "phase=Available")
    await cluster.apply(build_pod("web", volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]))
    await cluster.reach("pod/web", "PodScheduled")
    [attachment] = await cluster.list("volumeattachments")
    await cluster.patch(
        f"volumeattachment/{attachment.metadata.name}", {"status": {"attached": True}}, subresource="status"
    )
    await cluster.reach("node/node-1", lambda node: node.status.volumesAttached)
    for what in ("pod/web", "pvc/data", "pv/disk", "volumeattributesclass/fast"):
        await cluster.delete(what)
    await cluster.reach("pv/disk", "deleted")


@story()
async def device_claim(cluster):
    claim = {"devices": {"requests": [{"name": "gpu", "exactly": {"deviceClassName": "gpu"}}]}}
    template = build_object(f"{DEVICES}/ResourceClaimTemplate", "gpu", spec={"spec": claim})
    await cluster.set_up([DEVICE_SLICE, build_object(f"{DEVICES}/DeviceClass", "gpu", spec={}), template])
    await cluster.apply(build_pod("web", resourceClaims=[{"name": "gpu", "resourceClaimTemplateName": "gpu"}]))
    await cluster.reach("pod/web")
    rule = {"deviceSelector": {"driver": DRIVER}, "taint": {"key": "broken", "effect": "NoExecute"}}
    await cluster.apply(build_object(f"{DEVICES}/DeviceTaintRule", "broken", spec=rule))
    await cluster.reach("pod/web", "deleted")


# The claim of a failed attempt is deleted, and the next attempt creates another claim.
@story(allowances={"*:create pods/binding:*": ["resourceclaims/* was created"]})
async def device_as_extended_resource(cluster):
    await cluster.set_up(
        [DEVICE_SLICE, build_object(f"{DEVICES}/DeviceClass", "gpu", spec={"extendedResourceName": "example.com/gpu"})]
    )
    container = build_container(resources={"limits": {"example.com/gpu": "1"}})
    await cluster.apply(build_pod("web", container, restartPolicy="Never"))
    await cluster.reach("pod/web")
    cluster.end_containers("main", 0)
    await cluster.reach("pod/web", "phase=Succeeded")
