"""The ``VolumeManager`` for real containers: volumes, environment, user, limits."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

import msgspec

from orchestrator.api.features.declared import MEMORY_VOLUME_RESIZE
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.nodes.usage import VolumeUsage
from orchestrator.client.nodes.volumes import ManageVolumeDirectory, VolumeDirectory
from orchestrator.kubelet.container_config.confinement import read_confinement
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.container_config.env_file import EnvFiles, read_volume_file
from orchestrator.kubelet.container_config.environment import (
    build_environment,
    expand_arguments,
    expand_references,
    find_container,
    referenced_files,
    referenced_objects,
)
from orchestrator.kubelet.container_config.hosts_file import HOSTS_PATH, write_hosts
from orchestrator.kubelet.container_config.oom_score import oom_score
from orchestrator.kubelet.container_config.resolver import ResolverConfig, parse_resolv_conf, pod_resolver_config
from orchestrator.kubelet.container_config.sandbox import build_sandbox_config, read_shared_settings
from orchestrator.kubelet.container_config.strictness import StrictnessPolicy
from orchestrator.kubelet.devices.ledger import DeviceAllocation
from orchestrator.kubelet.devices.plugins import DevicePlugins
from orchestrator.kubelet.images.credentials import logins_for_image, read_pull_secret
from orchestrator.kubelet.images.node_credentials import docker_config_path, node_logins
from orchestrator.kubelet.node.objects import NodeConfig, pod_placement
from orchestrator.kubelet.pods.pod import CONFIG_HASH, Container, Pod
from orchestrator.kubelet.pods.resize import container_size
from orchestrator.kubelet.pods.state import PodState
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.image_user import check_user
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    Device,
    FindLogins,
    Logins,
    MachineInfo,
    Mount,
    Relabel,
    Sandbox,
    SandboxConfig,
)
from orchestrator.kubelet.volumes.limits import check_size_limits, measure_disk_usage
from orchestrator.kubelet.volumes.removal import VOLUME_REMOVAL
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.sub_path import create_nested_mount_points, resolve_sub_path
from orchestrator.kubelet.volumes.volumes import FILE_VOLUME_TYPES, PodVolumes

CONFIG_ERROR = "CreateContainerConfigError"
SECCOMP_PROFILES = Path("/var/lib/kubelet/seccomp")
PROPAGATION = {"HostToContainer": "rslave", "Bidirectional": "rshared"}
LOOPBACK = "127.0.0.1"
RESOLV_CONF = Path("/etc/resolv.conf")
SYSTEMD_RESOLV_CONF = Path("/run/systemd/resolve/resolv.conf")
SYSTEMD_STUB_ADDRESS = "127.0.0.53"
SERVICES_SECONDS = 2.0
"""How long a static pod waits for the list of Services."""


class HostVolumeManager:
    """Provides the volumes and the configuration of real containers. There is one per node."""

    refreshes = True

    def __init__(
        self,
        config: NodeConfig,
        machine: MachineInfo,
        volumes: PodVolumes,
        sources: VolumeSources,
        profiles: Path = SECCOMP_PROFILES,
        isolate: Callable[[Pod, tuple[str, ...]], Awaitable[None]] | None = None,
        devices: DevicePlugins | None = None,
        strictness: StrictnessPolicy | None = None,
    ) -> None:
        """Create the volume manager of a node.

        ``profiles`` is the directory of seccomp profiles. ``isolate`` applies the NetworkPolicies to a pod and its
        address; it is called before each container starts. ``strictness`` is given for the process runtime.
        """
        self.devices = devices
        self._isolate = isolate
        self._profiles = profiles
        self._config = config
        self._machine = machine
        self._volumes = volumes
        self._sources = sources
        self._strictness = strictness
        self._ended_pods: set[str] = set()
        """The pods whose Secrets have been removed."""

    def needs_object(self, pod: Pod) -> bool:
        return True

    def expire_cache(self) -> None:
        self._sources.invalidate_cache()

    async def prepare_volumes(self, pod: Pod, obj: Object) -> None:
        logins = partial(self._find_logins, pod.metadata.namespace, obj["spec"])
        policy = self._strictness
        on_disk = policy is not None and not policy.secrets_in_memory and await policy.applies_to(pod, self._sources)
        await self._volumes.prepare(pod, obj["spec"], self._pod_placement(pod), logins, secrets_on_disk=on_disk)

    async def build_sandbox_config(self, pod: Pod, obj: Object, *, attempt: int) -> SandboxConfig:
        handler = await self._sources.get_runtime_handler(obj["spec"].get("runtimeClassName") or "")
        node_resolver = await asyncio.to_thread(_read_node_resolver)
        domain = self._config.cluster_domain
        resolver = pod_resolver_config(pod, self._config.cluster_dns, domain, node_resolver)
        config = self._config
        # Host ports do not listen on ::1, because clients of "localhost" try it first and many programs listen only on
        # IPv4.
        addresses = dict.fromkeys((config.address, *((LOOPBACK,) if config.first else ()), config.ipv6))
        sandbox_config = build_sandbox_config(
            pod,
            obj["spec"],
            resolver,
            attempt=attempt,
            cluster_domain=domain,
            handler=handler,
            addresses=tuple(filter(None, addresses)),
        )
        strict = self._strictness is not None and await self._strictness.applies_to(pod, self._sources)
        return msgspec.structs.replace(sandbox_config, strict=strict)

    async def build_container_config(
        self, pod: Pod, obj: Object, name: str, *, attempt: int, image_id: str, sandbox: Sandbox | None
    ) -> ContainerConfig:
        if self._isolate is not None and sandbox is not None and sandbox.ip:
            await self._isolate(pod, sandbox.addresses)
        spec = obj["spec"]
        container = find_container(spec, name)
        placement = self._pod_placement(pod, sandbox)
        env = await self._build_environment(pod, spec, container, placement)
        security = {**(spec.get("securityContext") or {}), **(container.get("securityContext") or {})}
        resources = container.get("resources") or {}
        grants = await self._allocate_devices(pod, name, resources.get("limits") or {})
        size = container_size(pod.spec.resources, _get_container(pod, name).resources)
        capabilities = security.get("capabilities") or {}
        mounts = (
            *await self._build_mounts(pod, spec, container, env),
            *await self._build_hosts_mount(pod, spec, container, sandbox),
            *(mount for grant in grants for mount in grant.mounts),
        )
        message_path = container.get("terminationMessagePath") or "/dev/termination-log"
        await asyncio.to_thread(create_nested_mount_points, mounts, message_path)
        return ContainerConfig(
            name,
            attempt,
            container["image"],
            image_id,
            command=expand_arguments(container.get("command") or (), env),
            args=expand_arguments(container.get("args") or (), env),
            env=tuple({**env, **{name: value for grant in grants for name, value in grant.env.items()}}.items()),
            working_dir=container.get("workingDir") or "",
            mounts=mounts,
            devices=(
                *(file for grant in grants for file in grant.files),
                *await self._resolve_block_devices(pod, spec, container),
            ),
            cpu_millis=size.cpu_millis,
            cpu_request_millis=size.cpu_request_millis,
            memory_bytes=size.memory_bytes,
            oom_score=self._oom_score(pod, name),
            user=_validated_user(security, name),
            non_root=bool(security.get("runAsNonRoot")),
            group=security.get("runAsGroup"),
            supplemental_groups=_supplemental_groups(security),
            only_these_groups=security.get("supplementalGroupsPolicy") == "Strict",
            read_only_root=bool(security.get("readOnlyRootFilesystem")),
            privileged=bool(security.get("privileged")),
            no_new_privileges=security.get("allowPrivilegeEscalation") is False,
            add_capabilities=tuple(capabilities.get("add") or ()),
            drop_capabilities=tuple(capabilities.get("drop") or ()),
            confinement=await asyncio.to_thread(read_confinement, security, self._profiles),
            sharing=read_shared_settings(
                pod, spec, await self._sources.get_runtime_handler(spec.get("runtimeClassName") or "")
            ),
            target=container.get("targetContainerName") or "",
            tty=bool(container.get("tty")),
            stdin=bool(container.get("stdin")),
            stdin_once=bool(container.get("stdinOnce")),
            stop_signal=(container.get("lifecycle") or {}).get("stopSignal") or "",
            termination_message_path=message_path,
            termination_message_policy=container.get("terminationMessagePolicy") or "File",
        )

    async def _allocate_devices(self, pod: Pod, name: str, limits: Object) -> list[DeviceAllocation]:
        """The devices of a container. Resources with a slash in their name may come from a plugin."""
        extended = {item: int(Quantity.parse(str(amount)).value()) for item, amount in limits.items() if "/" in item}
        return (
            await self.devices.allocate_for_container(pod.uid, name, extended)
            if extended and self.devices is not None
            else []
        )

    async def _resolve_block_devices(self, pod: Pod, spec: Object, container: Object) -> list[Device]:
        """The volumes that a container uses as devices."""
        devices = []
        for volume_device in container.get("volumeDevices") or ():
            path = await self._volumes.find_path(pod, spec, volume_device["name"])
            devices.append(
                Device(str(await asyncio.to_thread(_resolve_block_device, path)), volume_device["devicePath"])
            )
        return devices

    async def local_bytes(self, pod_uid: str) -> int:
        return await asyncio.to_thread(measure_disk_usage, self._volumes.pod_folder(pod_uid))

    async def manage_volume_directory(self, request: ManageVolumeDirectory) -> VolumeDirectory:
        return await self._volumes.local.handle_request(request)

    async def open(self) -> None:
        if self._volumes.mounts is not None and self._volumes.mounts.csi is not None:
            await self._volumes.mounts.csi.open()
        if self._volumes.logs is not None:
            await self._volumes.logs.open()

    async def close(self) -> None:
        if self._volumes.mounts is not None and self._volumes.mounts.csi is not None:
            await self._volumes.mounts.csi.close()
        if self._volumes.logs is not None:
            await self._volumes.logs.close()

    async def release(self, pod_uid: str) -> None:
        await self._volumes.release(pod_uid)
        if self.devices is not None:
            await self.devices.release(pod_uid)

    def _oom_score(self, pod: Pod, name: str) -> int:
        return oom_score(pod, _get_container(pod, name), self._machine.memory_bytes)

    async def _build_environment(
        self, pod: Pod, spec: Object, container: Object, placement: PodPlacement
    ) -> dict[str, str]:
        namespace = pod.metadata.namespace
        objects = await self._sources.get_referenced_objects(namespace, referenced_objects(container))
        services: list[Object] = []
        if CONFIG_HASH in (pod.metadata.annotations or ()):  # A static pod must start even without an API server.
            with suppress(RuntimeFailure, TimeoutError):
                services = await asyncio.wait_for(self._list_linked_services(namespace, spec), SERVICES_SECONDS)
        else:
            services = await self._list_linked_services(namespace, spec)
        files: EnvFiles = {}
        for volume, path in referenced_files(container):
            folder = await self._volumes.find_path(pod, spec, volume)
            files[volume, path] = await asyncio.to_thread(read_volume_file, folder, path)
        return build_environment(pod, container, objects, services, placement, files)

    async def _list_linked_services(self, namespace: str, spec: Object) -> list[Object]:
        """The Services for which a container gets environment variables."""
        api_services = [
            service
            for service in await self._sources.list_services("default")
            if service["metadata"]["name"] == "kubernetes"
        ]
        return (
            api_services + await self._sources.list_services(namespace)
            if spec.get("enableServiceLinks", True)
            else api_services
        )

    async def _build_mounts(self, pod: Pod, spec: Object, container: Object, env: dict[str, str]) -> tuple[Mount, ...]:
        mounts = []
        volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()}
        for mount in container.get("volumeMounts") or ():
            source = await self._volumes.find_path(pod, spec, mount["name"])
            relative_path = (
                expand_references(mount["subPathExpr"], env) if mount.get("subPathExpr") else mount.get("subPath") or ""
            )
            if relative_path:
                source = await asyncio.to_thread(resolve_sub_path, source, relative_path)
            propagation = PROPAGATION.get(mount.get("mountPropagation") or "", "")
            if propagation:
                await self._volumes.make_shared_mount(source)
            # The kubelet updates generated files with its own rights, so a pod must not be able to put links there.
            is_generated = any(kind in volumes[mount["name"]] for kind in FILE_VOLUME_TYPES)
            read_only = bool(mount.get("readOnly")) or is_generated or "image" in volumes[mount["name"]]
            target = mount["mountPath"] if mount["mountPath"].startswith("/") else f"/{mount['mountPath']}"
            relabel = await self._volumes.choose_relabel(pod, volumes[mount["name"]], source)
            mounts.append(
                Mount(str(source), target, read_only, propagation, bool(relative_path), is_generated, relabel)
            )
        return tuple(mounts)

    async def _build_hosts_mount(
        self, pod: Pod, spec: Object, container: Object, sandbox: Sandbox | None
    ) -> tuple[Mount, ...]:
        """The pod's ``/etc/hosts``, unless the container mounts its own."""
        ip, ipv6 = ("", "") if sandbox is None else (sandbox.ip, sandbox.ipv6)
        mounts_own_hosts = any(
            mount["mountPath"].rstrip("/") == str(HOSTS_PATH) for mount in container.get("volumeMounts") or ()
        )
        if mounts_own_hosts or not (ip or pod.spec.host_network):
            return ()
        config = build_sandbox_config(
            pod, spec, ResolverConfig(), attempt=0, cluster_domain=self._config.cluster_domain, handler=""
        )
        file = self._volumes.pod_folder(pod.uid) / "etc-hosts"
        await asyncio.to_thread(write_hosts, file, config, ip, ipv6)
        return (Mount(str(file), str(HOSTS_PATH), relabel=Relabel.PRIVATE),)

    def _pod_placement(self, pod: Pod, sandbox: Sandbox | None = None) -> PodPlacement:
        return pod_placement(self._config, self._machine, pod, sandbox)

    def login_finder(self, pod_state: PodState) -> FindLogins | None:
        return partial(self._find_logins, pod_state.namespace, pod_state.object()["spec"])

    async def _find_logins(self, namespace: str, spec: Object, image: str) -> Logins:
        """The credentials of the pod's pull secrets, then those of the node."""
        entries, errors = [], []
        for reference in spec.get("imagePullSecrets") or ():
            name = reference.get("name") or ""
            secret = await self._sources.get_secret(namespace, name)
            try:
                entries += read_pull_secret(secret) if secret is not None else []
            except ValueError as failure:
                errors.append(f'image pull secret "{name}": {failure}')
            if secret is None:
                errors.append(f'image pull secret "{name}" not found')
        from_secrets = tuple(logins_for_image(image, entries))
        return Logins((*from_secrets, *await node_logins(image, docker_config_path())), tuple(errors), from_secrets)

    async def check_volume_limits(self, pod: Pod, obj: Object) -> str:
        return await asyncio.to_thread(check_size_limits, obj["spec"], self._volumes.pod_folder(pod.uid) / "volumes")

    async def resize_memory_volume(self, pod: Pod, name: str, size_bytes: int) -> None:
        if MEMORY_VOLUME_RESIZE in self._config.declared_features:  # Otherwise a volume keeps its first size.
            await self._volumes.resize_memory_volume(pod.uid, name, size_bytes, self._pod_placement(pod))

    async def claim_usages(self, pod_state: PodState) -> list[VolumeUsage]:
        if not pod_state.observed.volumes_ready or not pod_state.pod().spec.volumes:
            return []
        spec, usages = pod_state.object()["spec"], []
        for volume in spec["volumes"]:
            claim = (volume.get("persistentVolumeClaim") or {}).get("claimName") or ""
            if "ephemeral" in volume:
                claim = f"{pod_state.name}-{volume['name']}"
            with suppress(OSError, RuntimeFailure):  # The volume may be in the middle of its removal.
                if claim:
                    disk = await self._volumes.measure_usage(pod_state.pod(), spec, volume)
                    usages.append(VolumeUsage(pod_state.uid, volume["name"], pod_state.namespace, claim, disk))
        return usages

    async def list_pod_uids(self) -> list[str]:
        return await self._volumes.list_pod_uids()

    async def remove_secrets(self, pod_state: PodState) -> None:
        if pod_state.uid not in self._ended_pods:
            try:
                await self._volumes.remove_secret_volumes(pod_state.uid, pod_state.object()["spec"])
            except OSError as failure:
                VOLUME_REMOVAL.report_failure(failure, subject=pod_state.title)
            else:
                VOLUME_REMOVAL.report_success(subject=pod_state.title)
                self._ended_pods.add(pod_state.uid)

    def list_failed_removals(self) -> list[str]:
        return sorted(self._volumes.failed_removals)

    async def remove_volumes(self, pod_uid: str) -> None:
        self._ended_pods.discard(pod_uid)
        await self.release(pod_uid)
        await self._volumes.remove_pod_volumes(pod_uid)


def _get_container(pod: Pod, name: str) -> Container:
    container = pod.container(name)
    assert container is not None, name
    return container


def _resolve_block_device(path: Path) -> Path:
    """The device file behind a block volume. Raises ``RuntimeFailure``."""
    if not path.is_block_device():
        raise RuntimeFailure(CONFIG_ERROR, f"expected a block device at {path}")
    return path.resolve()


def _read_node_resolver() -> ResolverConfig:
    """The node's own resolvers. A local stub of systemd-resolved is not reachable from pods."""
    resolver = parse_resolv_conf(RESOLV_CONF.read_text()) if RESOLV_CONF.exists() else ResolverConfig()
    if SYSTEMD_STUB_ADDRESS in resolver.servers and SYSTEMD_RESOLV_CONF.exists():
        return parse_resolv_conf(SYSTEMD_RESOLV_CONF.read_text())
    return resolver


def _validated_user(security: Object, name: str) -> int | None:
    user: int | None = security.get("runAsUser")
    check_user(user, name, non_root=bool(security.get("runAsNonRoot")))
    return user


def _supplemental_groups(security: Object) -> tuple[int, ...]:
    groups = list(security.get("supplementalGroups") or ())
    if security.get("fsGroup") is not None:
        groups.append(security["fsGroup"])
    return tuple(groups)
