"""The volumes that a node must set up for a pod: only those that a container uses. Pure."""

from collections.abc import Collection, Iterable

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.pods.pod import Container, Pod


def list_volume_names(containers: Iterable[Container]) -> set[str]:
    names: set[str] = set()
    for container in containers:
        names.update([mount.name for mount in container.volume_mounts or ()])
        names.update([device.name for device in container.volume_devices or ()])
    return names


def select_volumes(obj: Object, names: Collection[str]) -> Object:
    """A copy of the pod that has only these volumes."""
    volumes = [volume for volume in obj["spec"].get("volumes") or () if volume["name"] in names]
    return obj | {"spec": obj["spec"] | {"volumes": volumes}}


def select_desired_volumes(pod: Pod, obj: Object, created: Collection[str]) -> Object:
    """An ephemeral container counts once it is ``created``, so that its missing volume blocks no other container."""
    ephemeral = [container for container in pod.ephemeral_containers() if container.name in created]
    return select_volumes(obj, list_volume_names((*pod.init_containers(), *pod.spec.containers, *ephemeral)))
