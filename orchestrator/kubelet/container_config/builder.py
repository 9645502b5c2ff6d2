"""Builds the configuration of real sandboxes and containers: environment, mounts, devices, user and limits."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path

import msgspec

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.extras import format_install_command
from orchestrator.kubelet.container_config.confinement import read_confinement
from orchestrator.kubelet.container_config.downward import PodPlacement
from orchestrator.kubelet.container_config.env_file import EnvFiles, read_volume_file
from orchestrator.kubelet.container_config.environment import (
    build_environment,
    expand_arguments,
    expand_sub_path,
    find_container,
    referenced_files,
    referenced_objects,
)
from orchestrator.kubelet.container_config.hosts_file import HOSTS_PATH, POD_HOSTS_FILE, write_hosts
from orchestrator.kubelet.container_config.oom_score import oom_score
from orchestrator.kubelet.container_config.paths import CONTAINER_PATH_FIELDS, check_paths
from orchestrator.kubelet.container_config.resolver import ResolverConfig, parse_resolv_conf, pod_resolver_config
from orchestrator.kubelet.container_config.sandbox import build_sandbox_config, read_shared_settings
from orchestrator.kubelet.container_config.strictness import StrictnessPolicy
from orchestrator.kubelet.devices.ledger import DeviceAllocation
from orchestrator.kubelet.devices.plugins import DevicePlugins
from orchestrator.kubelet.dra.claims import ClaimManager
from orchestrator.kubelet.node.objects import NodeConfig, pod_placement
from orchestrator.kubelet.pods.pod import CONFIG_HASH, Container, Pod
from orchestrator.kubelet.pods.resize import container_size
from orchestrator.kubelet.runtime.errors import ClaimFailure, RuntimeFailure
from orchestrator.kubelet.runtime.image_user import check_user
from orchestrator.kubelet.runtime.runtime import (
    PODIUM_ROOT_ANNOTATION,
    ContainerConfig,
    Device,
    MachineInfo,
    Mount,
    Relabel,
    Sandbox,
    SandboxConfig,
)
from orchestrator.kubelet.volumes.sources import VolumeSources
from orchestrator.kubelet.volumes.sub_path import create_nested_mount_points
from orchestrator.kubelet.volumes.volumes import FILE_VOLUME_TYPES, PodVolumes
from orchestrator.machine_network.usage import is_local_address

CONFIG_ERROR = "CreateContainerConfigError"
SECCOMP_PROFILES = Path("/var/lib/kubelet/seccomp")
PROPAGATION = {"HostToContainer": "rslave", "Bidirectional": "rshared"}
LOOPBACK = "127.0.0.1"
RESOLV_CONF = Path("/etc/resolv.conf")
SYSTEMD_RESOLV_CONF = Path("/run/systemd/resolve/resolv.conf")
SYSTEMD_STUB_ADDRESS = "127.0.0.53"
SERVICES_SECONDS = 2.0
"""How long a static pod waits for the list of Services."""

IsolatePod = Callable[[Pod, Sandbox], Awaitable[None]]
"""Applies the NetworkPolicies to a pod and its addresses."""


class ConfigBuilder:
    """There is one per node.

    ``profiles`` is the directory of seccomp profiles. ``isolate`` is called before each container starts.
    ``strictness`` is given for the process runtime. ``api_address`` is the host and port of the API server, for
    containers that cannot reach the Service ``kubernetes``.
    """

    def __init__(
        self,
        config: NodeConfig,
        machine: MachineInfo,
        volumes: PodVolumes,
        sources: VolumeSources,
        profiles: Path = SECCOMP_PROFILES,
        isolate: IsolatePod | None = None,
        devices: DevicePlugins | None = None,
        strictness: StrictnessPolicy | None = None,
        api_address: tuple[str, int] | None = None,
        claims: ClaimManager | None = None,
    ) -> None:
        self.claims = claims
        self._api_address = api_address
        self.devices = devices
        self.declared_features = config.declared_features
        self._isolate = isolate
        self._profiles = profiles
        self._config = config
        self._machine = machine
        self._volumes = volumes
        self._sources = sources
        self._strictness = strictness

    async def needs_secrets_on_disk(self, pod: Pod) -> bool:
        strictness = self._strictness
        if strictness is None or strictness.secrets_in_memory:
            return False
        return await strictness.is_required_for(pod, self._sources)

    async def build_sandbox_config(self, pod: Pod, obj: Object, *, attempt: int) -> SandboxConfig:
        if self.claims is not None:
            await self.claims.prepare(pod, obj["spec"])
        elif obj["spec"].get("resourceClaims") or pod.list_claimed_resources():
            raise ClaimFailure("prepare", f"DRA drivers need more libraries: {format_install_command('cri')}")
        handler = await self._sources.get_runtime_handler(obj["spec"].get("runtimeClassName") or "")
        node_resolver = await asyncio.to_thread(_read_node_resolver)
        domain = self._config.cluster_domain
        resolver = pod_resolver_config(pod, self._config.cluster_dns, domain, node_resolver, self._config.node_dns)
        config = self._config
        # Host ports do not listen on ::1, because clients of "localhost" try it first and many programs listen only on
        # IPv4.
        shared = (LOOPBACK, *filter(is_local_address, config.machine_addresses)) if config.first else ()
        addresses = dict.fromkeys((config.address, LOOPBACK if config.has_alias else "", *shared, config.ipv6))
        sandbox_config = build_sandbox_config(
            pod,
            obj["spec"],
            resolver,
            attempt=attempt,
            cluster_domain=domain,
            handler=handler,
            addresses=tuple(filter(None, addresses)),
        )
        if self._strictness is None:
            return sandbox_config
        is_required = await self._strictness.is_required_for(pod, self._sources)
        strict = is_required or self._strictness.everywhere
        return msgspec.structs.replace(sandbox_config, strict=strict, trusted=not is_required)

    async def build_container_config(
        self, pod: Pod, obj: Object, name: str, *, attempt: int, image_id: str, sandbox: Sandbox | None
    ) -> ContainerConfig:
        if self._isolate is not None and sandbox is not None and sandbox.ip:
            await self._isolate(pod, sandbox)
        spec = obj["spec"]
        container = find_container(spec, name)
        placement = self.get_placement(pod, sandbox)
        env = await self._build_environment(pod, spec, container, placement, is_first_run=attempt == 0)
        security = {**(spec.get("securityContext") or {}), **(container.get("securityContext") or {})}
        paths = {field: container.get(field) for field in CONTAINER_PATH_FIELDS} | {"securityContext": security}
        check_paths(paths, "", "CreateContainerConfigError")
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
            confinement=await asyncio.to_thread(
                read_confinement, security, self._profiles, seccomp_default=self._config.settings.seccomp_default
            ),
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
            log_rotation=self._config.settings.log_rotation,
            cdi_devices=await self._list_cdi_devices(pod, name, grants),
            uses_podium_root=(obj["metadata"].get("annotations") or {}).get(PODIUM_ROOT_ANNOTATION) == "true",
        )

    async def _list_cdi_devices(self, pod: Pod, name: str, grants: list[DeviceAllocation]) -> tuple[str, ...]:
        claimed = self.claims.list_cdi_devices(pod.uid, name) if self.claims is not None else ()
        names = tuple(dict.fromkeys((*claimed, *(device for grant in grants for device in grant.cdi_devices))))
        if not names or self.claims is None:
            return names
        return await asyncio.to_thread(self.claims.cdi.translate_devices, pod.uid, names)

    async def _allocate_devices(self, pod: Pod, name: str, limits: Object) -> list[DeviceAllocation]:
        """The devices of a container. Resources with a slash in their name may come from a plugin."""
        extended = {item: int(Quantity.parse(str(amount)).value()) for item, amount in limits.items() if "/" in item}
        for item in pod.list_claimed_resources():
            extended.pop(item, None)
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

    def _oom_score(self, pod: Pod, name: str) -> int:
        return oom_score(pod, _get_container(pod, name), self._machine.memory_bytes)

    async def _build_environment(
        self, pod: Pod, spec: Object, container: Object, placement: PodPlacement, *, is_first_run: bool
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
            if files[volume, path] is None and is_first_run:  # A kubelet needs the file even if the key is optional.
                raise RuntimeFailure(CONFIG_ERROR, f'couldn\'t parse env file: volume "{volume}" has no file {path}')
        return build_environment(pod, container, objects, services, placement, files)

    async def _list_linked_services(self, namespace: str, spec: Object) -> list[Object]:
        """The Services for which a container gets environment variables."""
        services = list(filter(_is_api_service, await self._sources.list_services("default")))
        if spec.get("enableServiceLinks", True):
            services += await self._sources.list_services(namespace)
        if self._strictness is not None:
            from orchestrator.kubelet.runtime.process.machine_servers import hide_taken_addresses

            services = await asyncio.to_thread(hide_taken_addresses, services)
        if self._api_address is None or (self._config.cluster_dns and not spec.get("hostNetwork")):
            return services
        host, port = self._api_address
        direct_spec = {"clusterIP": host, "ports": [{"name": "https", "port": port}]}
        other_services = [service for service in services if not _is_api_service(service)]
        return [{"metadata": {"name": "kubernetes"}, "spec": direct_spec}, *other_services]

    async def _build_mounts(self, pod: Pod, spec: Object, container: Object, env: dict[str, str]) -> tuple[Mount, ...]:
        mounts: list[Mount] = []
        inner_mounts: list[Mount] = []
        volumes = {volume["name"]: volume for volume in spec.get("volumes") or ()}
        for mount in container.get("volumeMounts") or ():
            source = await self._volumes.find_path(pod, spec, mount["name"])
            relative_path = (
                expand_sub_path(mount["subPathExpr"], env) if mount.get("subPathExpr") else mount.get("subPath") or ""
            )
            if relative_path:
                source = await self._volumes.provide_sub_path(pod, spec, volumes[mount["name"]], source, relative_path)
            propagation = PROPAGATION.get(mount.get("mountPropagation") or "", "")
            if propagation:
                await self._volumes.make_shared_mount(source)
            # The kubelet updates generated files with its own rights, so a pod must not be able to put links there.
            is_generated = any(kind in volumes[mount["name"]] for kind in FILE_VOLUME_TYPES)
            read_only = bool(mount.get("readOnly")) or is_generated or "image" in volumes[mount["name"]]
            read_only = read_only or await self._volumes.is_read_only(pod, volumes[mount["name"]])
            target = mount["mountPath"] if mount["mountPath"].startswith("/") else f"/{mount['mountPath']}"
            relabel = await self._volumes.choose_relabel(pod, volumes[mount["name"]], source)
            recursive = mount.get("recursiveReadOnly") or "Disabled"
            mounts.append(
                Mount(
                    str(source), target, read_only, propagation, bool(relative_path), is_generated, relabel, recursive
                )
            )
            if not relative_path:
                inner = await self._volumes.list_inner_mounts(spec, volumes[mount["name"]], source)
                inner_mounts += _build_inner_mounts(mounts[-1], inner, container["volumeMounts"])
        return (*mounts, *inner_mounts)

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
        file = self._volumes.pod_folder(pod.uid) / POD_HOSTS_FILE
        await asyncio.to_thread(write_hosts, file, config, ip, ipv6)
        return (Mount(str(file), str(HOSTS_PATH), relabel=Relabel.PRIVATE),)

    def get_placement(self, pod: Pod, sandbox: Sandbox | None = None) -> PodPlacement:
        return pod_placement(self._config, self._machine, pod, sandbox)


def _build_inner_mounts(outer: Mount, sources: dict[str, Path], declared: list[Object]) -> list[Mount]:
    """The mounts that complete a volume. They give way to the container's own mounts inside that volume."""
    root = Path(outer.target)
    own = [path for mount in declared if root in (path := Path("/", mount["mountPath"])).parents]
    return [
        Mount(str(source), str(root / name), outer.read_only)
        for name, source in sources.items()
        if not any(map((root / name).is_relative_to, own))
    ]


def _is_api_service(service: Object) -> bool:
    return (service["metadata"].get("namespace", "default"), service["metadata"]["name"]) == ("default", "kubernetes")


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
