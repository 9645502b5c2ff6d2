"""The features that nodes declare in ``status.declaredFeatures``, and the pods that require them (KEP-5328)."""

from collections.abc import Iterator

from orchestrator.apimachinery.encoded import Object

BIND_MOUNT_OPTIONS = "VolumeBindMountOptions"
INIT_CONTAINER_RESIZE = "InPlacePodVerticalScalingInitContainers"
MEMORY_VOLUME_RESIZE = "InPlacePodVerticalScalingMemoryBackedVolumes"
POD_LEVEL_RESIZE = "InPlacePodLevelResourcesVerticalScaling"
RESTART_ALL_CONTAINERS = "RestartAllContainersOnContainerExits"
USER_NAMESPACE_WITH_HOST_NETWORK = "UserNamespacesHostNetworkSupport"
WEBSOCKETS = "ExtendWebSocketsToKubelet"

DECLARED_FEATURES = (WEBSOCKETS, POD_LEVEL_RESIZE, INIT_CONTAINER_RESIZE, RESTART_ALL_CONTAINERS)
"""The features of all of Podium's nodes, in the alphabetical order that validation requires."""
GATED_FEATURES = (MEMORY_VOLUME_RESIZE,)
"""The features that nodes have only while the gate of the same name is on."""


def list_declared_features(gates: frozenset[str]) -> tuple[str, ...]:
    return tuple(sorted((*DECLARED_FEATURES, *gates.intersection(GATED_FEATURES))))


def iter_scheduling_features(spec: Object) -> Iterator[str]:
    """The features that a node must declare to receive a pod with this spec. A feature may occur repeatedly."""
    if spec.get("hostNetwork") and spec.get("hostUsers") is False:
        yield USER_NAMESPACE_WITH_HOST_NETWORK
    for container in (*(spec.get("initContainers") or ()), *(spec.get("containers") or ())):
        for rule in container.get("restartPolicyRules") or ():
            if rule.get("action") == "RestartAllContainers":
                yield RESTART_ALL_CONTAINERS
        for mount in container.get("volumeMounts") or ():
            if mount.get("bindMountOptions"):
                yield BIND_MOUNT_OPTIONS


def list_resize_features(new_spec: Object, old_spec: Object) -> list[str]:
    """The features that a pod's node must declare for this resize."""
    features = [POD_LEVEL_RESIZE] if new_spec.get("resources") != old_spec.get("resources") else []
    init_containers = zip(new_spec.get("initContainers") or (), old_spec.get("initContainers") or (), strict=False)
    if any(
        old.get("restartPolicy") != "Always" and new.get("resources") != old.get("resources")
        for new, old in init_containers
    ):
        features.append(INIT_CONTAINER_RESIZE)
    if new_spec.get("volumes") != old_spec.get("volumes"):
        features.append(MEMORY_VOLUME_RESIZE)
    return features
