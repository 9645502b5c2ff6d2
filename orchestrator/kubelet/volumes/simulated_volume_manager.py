"""The ``VolumeManager`` of simulated nodes. They have no files, but check that what a pod refers to exists."""

import msgspec

from actors import Clock
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import CSIDRIVERS
from orchestrator.kubelet.behaviour_checks import BehaviourChecker
from orchestrator.kubelet.container_config.environment import (
    build_environment,
    expand_arguments,
    expand_sub_path,
    find_container,
    referenced_objects,
    service_variables,
)
from orchestrator.kubelet.node.objects import NodeConfig, pod_placement
from orchestrator.kubelet.pods.pod import Pod, SecurityContext
from orchestrator.kubelet.runtime.behaviour import JOB_LABEL, add_job_label
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.image_user import check_user
from orchestrator.kubelet.runtime.runtime import ContainerConfig, MachineInfo, Sandbox, SandboxConfig
from orchestrator.kubelet.volumes.payload import FileDefaults, build_source_payload
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.volume_manager import MinimalVolumeManager, build_mount_error

TOKEN_VOLUME = "kube-api-access-"
"""The prefix of the volume that admission adds to every pod. It is not checked, because that would cost each simulated
pod a read."""

NO_SECURITY = SecurityContext()

replace = msgspec.structs.replace


class SimulatedVolumeManager(MinimalVolumeManager):
    """The volume manager of one simulated node. It reads other objects only for pods that refer to some."""

    __slots__ = ("_checker", "_client", "_clock", "_config", "_machine", "_sources")

    def __init__(
        self,
        client: Client,
        config: NodeConfig,
        machine: MachineInfo,
        clock: Clock,
        checker: BehaviourChecker | None = None,
    ) -> None:
        self._checker = checker
        self._client = client
        self._config = config
        self._machine = machine
        self._clock = clock
        self._sources: VolumeSources | None = None

    def get_sources(self) -> VolumeSources:
        if self._sources is None:
            self._sources = VolumeSources(self._client, self._clock)
        return self._sources

    def needs_object(self, pod: Pod) -> bool:
        # This is called several times for each pod, so it avoids the overhead of generators.
        if pod.spec.restart_policy != "Always" and JOB_LABEL not in (pod.metadata.labels or ()):
            return True  # Its owner may be a Job.
        for volume in pod.spec.volumes or ():
            if not volume.name.startswith(TOKEN_VOLUME):
                return True
        for container in pod.all_containers():
            if container.env_from:
                return True
            for variable in container.env or ():
                if variable.value_from is not None or "$" in variable.value:
                    return True
            if container.command and "$" in "".join(container.command):
                return True
            if container.args and "$" in "".join(container.args):
                return True
        return False

    def expire_cache(self) -> None:
        if self._sources is not None:
            self._sources.invalidate_cache()

    async def prepare_volumes(self, pod: Pod, obj: Object) -> None:
        for volume in obj["spec"].get("volumes") or () if obj else ():
            if volume["name"].startswith(TOKEN_VOLUME):
                continue
            try:
                await self._check_volume_source(pod, volume)
            except RuntimeFailure as failure:
                raise build_mount_error(volume["name"], failure) from failure

    async def _check_volume_source(self, pod: Pod, volume: Object) -> None:
        """Raise ``RuntimeFailure`` if the ConfigMap, Secret, key or claim behind a volume is missing."""
        if "persistentVolumeClaim" in volume or "ephemeral" in volume:
            await self.get_sources().get_bound_volume_name(pod, volume)
            return
        if "csi" in volume and self._checker is not None and await self._lacks_driver(volume["csi"]["driver"]):
            self._checker.report_missing_driver(volume["csi"]["driver"], volume["name"])
        for source in (volume.get("projected") or {}).get("sources") or (volume,):
            if "configMap" in source or "secret" in source:
                placement = pod_placement(self._config, self._machine, pod)
                await build_source_payload(pod, source, FileDefaults(), placement, self.get_sources())

    async def _lacks_driver(self, name: str) -> bool:
        try:
            await self._client.get(CSIDRIVERS, name)
        except (StatusError, TransportError) as error:
            return isinstance(error, StatusError) and error.code == 404
        return False

    async def build_sandbox_config(self, pod: Pod, obj: Object, *, attempt: int) -> SandboxConfig:
        bare = await super().build_sandbox_config(pod, obj, attempt=attempt)
        return replace(bare, labels=add_job_label(obj["metadata"])) if obj else bare

    async def build_container_config(
        self, pod: Pod, obj: Object, name: str, *, attempt: int, image_id: str, sandbox: Sandbox | None
    ) -> ContainerConfig:
        bare = await super().build_container_config(pod, obj, name, attempt=attempt, image_id=image_id, sandbox=sandbox)
        container_spec = pod.container(name)
        if container_spec is not None and self._checker is not None:
            self._checker.check_container(pod, container_spec)
        if container_spec is not None and (
            container_spec.security_context or (pod.spec.security_context or NO_SECURITY).run_as_non_root
        ):
            _check_user(name, container_spec.security_context or NO_SECURITY, pod.spec.security_context or NO_SECURITY)
        if not obj:
            return bare
        container = find_container(obj["spec"], name)
        objects = await self.get_sources().get_referenced_objects(pod.metadata.namespace, referenced_objects(container))
        placement = pod_placement(self._config, self._machine, pod, sandbox)
        env = build_environment(pod, container, objects, [], placement)
        for mount in container.get("volumeMounts") or ():
            if expression := mount.get("subPathExpr"):
                expand_sub_path(expression, await self._guess_unresolved_variables(pod, container) | env)
        command, args = (expand_arguments(arguments, env) for arguments in (bare.command, bare.args))
        return replace(bare, env=tuple(env.items()), command=command, args=args)

    async def _guess_unresolved_variables(self, pod: Pod, container: Object) -> dict[str, str]:
        """The variables of Services and from files, which only a real container gets."""
        namespace = pod.metadata.namespace
        values = service_variables(await self.get_sources().list_services(namespace), namespace)
        for variable in container.get("env") or ():
            if "fileKeyRef" in (variable.get("valueFrom") or ()):
                values[variable["name"]] = "unknown"
        return values


def _check_user(name: str, own: SecurityContext, shared: SecurityContext) -> None:
    """Check ``runAsUser`` against ``runAsNonRoot``.

    The container's settings override the pod's. A simulated image has no user of its own.
    """
    non_root = shared.run_as_non_root if own.run_as_non_root is None else own.run_as_non_root
    check_user(shared.run_as_user if own.run_as_user is None else own.run_as_user, name, non_root=bool(non_root))
