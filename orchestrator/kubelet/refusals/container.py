"""The containers for which a kubelet cannot build a configuration. Such a container waits, and is tried again."""

from orchestrator.apimachinery.encoded import Object
from orchestrator.kubelet.container_config.environment import expand_references
from orchestrator.kubelet.container_config.paths import check_sub_path
from orchestrator.kubelet.pods.pod import Container, Pod
from orchestrator.kubelet.refusals.mounts import stays_empty
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.runtime import ContainerConfig
from orchestrator.kubelet.volumes.volume_manager import VolumeManager

CONFIG_ERROR = "CreateContainerConfigError"


async def check_container(pod: Pod, container: Container, config: ContainerConfig, volumes: VolumeManager) -> None:
    """Raise ``RuntimeFailure`` for a subpath, a device or a variable that a kubelet refuses."""
    for mount in container.volume_mounts or ():
        if mount.sub_path or mount.sub_path_expr:
            check_sub_path(mount.sub_path or expand_references(mount.sub_path_expr, dict(config.env)))
    for device in container.volume_devices or ():
        if not device.device_path.startswith("/"):
            raise RuntimeFailure(CONFIG_ERROR, f"error DevicePath `{device.device_path}` must be an absolute path")
    for variable in container.env or ():
        if variable.value_from is not None:
            await _check_variable(pod, container, variable.value_from, volumes)


async def _check_variable(pod: Pod, container: Container, source: Object, volumes: VolumeManager) -> None:
    if (file := source.get("fileKeyRef")) and stays_empty(pod, file["volumeName"], before=container):
        problem = f'no other container can write {file["path"]} to volume "{file["volumeName"]}"'
        raise RuntimeFailure(CONFIG_ERROR, f"couldn't parse env file: {problem}")
    reference = source.get("configMapKeyRef")
    if reference and not reference.get("optional") and (sources := volumes.get_sources()):
        namespace, name, key = pod.metadata.namespace, reference["name"], reference["key"]
        if key in ((await sources.get_config_map(namespace, name) or {}).get("binaryData") or ()):
            problem = f"couldn't find key {key} in ConfigMap {namespace}/{name}"
            raise RuntimeFailure(CONFIG_ERROR, f"{problem}: variables are not read from binaryData")
