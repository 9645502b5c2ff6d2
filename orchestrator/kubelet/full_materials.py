"""The ``Materials`` for real containers: volumes, environment, user, limits."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from pathlib import Path

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.quantity import Quantity
from orchestrator.client.node_usage import VolumeUsage
from orchestrator.kubelet.confinement import confinement_of
from orchestrator.kubelet.credentials import matching, read_secret
from orchestrator.kubelet.devices.ledger import Grant
from orchestrator.kubelet.devices.plugins import DevicePlugins
from orchestrator.kubelet.downward import Place
from orchestrator.kubelet.env_file import Files, read_file
from orchestrator.kubelet.environment import container_of, environment, expand, referenced, referenced_files
from orchestrator.kubelet.hosts_file import HOSTS, write_hosts
from orchestrator.kubelet.node import NodeConfig, place_of
from orchestrator.kubelet.node_credentials import config_file, node_logins
from orchestrator.kubelet.oom_score import oom_score
from orchestrator.kubelet.pod import CONFIG_HASH, Container, Pod
from orchestrator.kubelet.record import Record
from orchestrator.kubelet.resize import container_size
from orchestrator.kubelet.resolver import Resolver, read_resolver, resolver_of
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.image_user import check_user
from orchestrator.kubelet.runtime.runtime import (
    ContainerConfig,
    Device,
    FindLogins,
    Logins,
    Machine,
    Mount,
    Sandbox,
    SandboxConfig,
)
from orchestrator.kubelet.sandbox import sandbox_config, sharing_of
from orchestrator.kubelet.volumes.limits import overfull, used_bytes
from orchestrator.kubelet.volumes.sources import Sources
from orchestrator.kubelet.volumes.sub_path import sub_path
from orchestrator.kubelet.volumes.volumes import Volumes

CONFIG_ERROR = "CreateContainerConfigError"
SECCOMP_PROFILES = Path("/var/lib/kubelet/seccomp")
PROPAGATION = {"HostToContainer": "rslave", "Bidirectional": "rshared"}
LOOPBACK = "127.0.0.1"
RESOLV_CONF = Path("/etc/resolv.conf")
SYSTEMD_RESOLV_CONF = Path("/run/systemd/resolve/resolv.conf")
STUB = "127.0.0.53"
SERVICES_SECONDS = 2.0
"""How long a static pod waits for the list of Services."""


class FullMaterials:
    """One per node."""

    refreshes = True

    def __init__(
        self,
        config: NodeConfig,
        machine: Machine,
        volumes: Volumes,
        sources: Sources,
        profiles: Path = SECCOMP_PROFILES,
        isolate: Callable[[Pod, tuple[str, ...]], Awaitable[None]] | None = None,
        devices: DevicePlugins | None = None,
    ) -> None:
        """``profiles`` is the directory of seccomp profiles. ``isolate`` applies the NetworkPolicies to a pod and its
        address; it is called before each container starts."""
        self.devices = devices
        self._isolate = isolate
        self._profiles = profiles
        self._config = config
        self._machine = machine
        self._volumes = volumes
        self._sources = sources

    def needs_object(self, pod: Pod) -> bool:
        return True

    def expire(self) -> None:
        self._sources.expire()

    async def prepare(self, pod: Pod, obj: Object) -> None:
        logins = partial(self._logins, pod.metadata.namespace, obj["spec"])
        await self._volumes.prepare(pod, obj["spec"], self._place(pod), logins)

    async def sandbox(self, pod: Pod, obj: Object, *, attempt: int) -> SandboxConfig:
        handler = await self._sources.runtime_handler(obj["spec"].get("runtimeClassName") or "")
        of_node = await asyncio.to_thread(_resolver_of_node)
        domain = self._config.cluster_domain
        resolver = resolver_of(pod, self._config.cluster_dns, domain, of_node)
        config = self._config
        # Host ports do not listen on ::1, because clients of "localhost" try it first and many programs listen only on
        # IPv4.
        addresses = dict.fromkeys((config.address, *((LOOPBACK,) if config.first else ()), config.ipv6))
        return sandbox_config(
            pod,
            obj["spec"],
            resolver,
            attempt=attempt,
            cluster_domain=domain,
            handler=handler,
            addresses=tuple(filter(None, addresses)),
        )

    async def container(
        self, pod: Pod, obj: Object, name: str, *, attempt: int, image_id: str, sandbox: Sandbox | None
    ) -> ContainerConfig:
        if self._isolate is not None and sandbox is not None and sandbox.ip:
            await self._isolate(pod, sandbox.addresses)
        spec = obj["spec"]
        container = container_of(spec, name)
        place = self._place(pod, sandbox)
        env = await self._environment(pod, spec, container, place)
        security = {**(spec.get("securityContext") or {}), **(container.get("securityContext") or {})}
        resources = container.get("resources") or {}
        grants = await self._grants(pod, name, resources.get("limits") or {})
        size = container_size(pod.spec.resources, _typed(pod, name).resources)
        capabilities = security.get("capabilities") or {}
        return ContainerConfig(
            name,
            attempt,
            container["image"],
            image_id,
            command=tuple(expand(one, env) for one in container.get("command") or ()),
            args=tuple(expand(one, env) for one in container.get("args") or ()),
            env=tuple({**env, **{name: value for one in grants for name, value in one.env.items()}}.items()),
            working_dir=container.get("workingDir") or "",
            mounts=(
                *await self._mounts(pod, spec, container, env),
                *await self._hosts(pod, spec, container, sandbox),
                *(mount for one in grants for mount in one.mounts),
            ),
            devices=(*(file for one in grants for file in one.files), *await self._block_devices(pod, spec, container)),
            cpu_millis=size.cpu_millis,
            cpu_request_millis=size.cpu_request_millis,
            memory_bytes=size.memory_bytes,
            oom_score=self._oom_score(pod, name),
            user=_user(security, name),
            non_root=bool(security.get("runAsNonRoot")),
            group=security.get("runAsGroup"),
            supplemental_groups=_groups(security),
            only_these_groups=security.get("supplementalGroupsPolicy") == "Strict",
            read_only_root=bool(security.get("readOnlyRootFilesystem")),
            privileged=bool(security.get("privileged")),
            no_new_privileges=security.get("allowPrivilegeEscalation") is False,
            add_capabilities=tuple(capabilities.get("add") or ()),
            drop_capabilities=tuple(capabilities.get("drop") or ()),
            confinement=await asyncio.to_thread(confinement_of, security, self._profiles),
            sharing=sharing_of(pod, spec, await self._sources.runtime_handler(spec.get("runtimeClassName") or "")),
            target=container.get("targetContainerName") or "",
            tty=bool(container.get("tty")),
            stdin=bool(container.get("stdin")),
            stdin_once=bool(container.get("stdinOnce")),
            stop_signal=(container.get("lifecycle") or {}).get("stopSignal") or "",
            termination_message_path=container.get("terminationMessagePath") or "/dev/termination-log",
            termination_message_policy=container.get("terminationMessagePolicy") or "File",
        )

    async def _grants(self, pod: Pod, name: str, limits: Object) -> list[Grant]:
        """The devices of a container. Resources with a slash in their name may come from a plugin."""
        extended = {item: int(Quantity.parse(str(amount)).value()) for item, amount in limits.items() if "/" in item}
        return await self.devices.grants(pod.uid, name, extended) if extended and self.devices is not None else []

    async def _block_devices(self, pod: Pod, spec: Object, container: Object) -> list[Device]:
        """The volumes that a container uses as devices."""
        found = []
        for one in container.get("volumeDevices") or ():
            path = await self._volumes.find(pod, spec, one["name"])
            found.append(Device(str(await asyncio.to_thread(_device, path)), one["devicePath"]))
        return found

    async def local_bytes(self, pod_uid: str) -> int:
        return await asyncio.to_thread(used_bytes, self._volumes.pod_folder(pod_uid))

    async def open(self) -> None:
        if self._volumes.mounts is not None and self._volumes.mounts.csi is not None:
            await self._volumes.mounts.csi.open()

    async def close(self) -> None:
        if self._volumes.mounts is not None and self._volumes.mounts.csi is not None:
            await self._volumes.mounts.csi.close()

    async def release(self, pod_uid: str) -> None:
        await self._volumes.release(pod_uid)
        if self.devices is not None:
            await self.devices.release(pod_uid)

    def _oom_score(self, pod: Pod, name: str) -> int:
        return oom_score(pod, _typed(pod, name), self._machine.memory_bytes)

    async def _environment(self, pod: Pod, spec: Object, container: Object, place: Place) -> dict[str, str]:
        namespace = pod.metadata.namespace
        found = await self._sources.configuration(namespace, referenced(container))
        services: list[Object] = []
        if CONFIG_HASH in (pod.metadata.annotations or ()):  # A static pod must start even without an API server.
            with suppress(RuntimeFailure, TimeoutError):
                services = await asyncio.wait_for(self._services(namespace, spec), SERVICES_SECONDS)
        else:
            services = await self._services(namespace, spec)
        files: Files = {}
        for volume, path in referenced_files(container):
            folder = await self._volumes.find(pod, spec, volume)
            files[volume, path] = await asyncio.to_thread(read_file, folder, path)
        return environment(pod, container, found, services, place, files)

    async def _services(self, namespace: str, spec: Object) -> list[Object]:
        """The Services for which a container gets environment variables."""
        found = [one for one in await self._sources.services("default") if one["metadata"]["name"] == "kubernetes"]
        return found + await self._sources.services(namespace) if spec.get("enableServiceLinks", True) else found

    async def _mounts(self, pod: Pod, spec: Object, container: Object, env: dict[str, str]) -> tuple[Mount, ...]:
        mounts = []
        images = {volume["name"] for volume in spec.get("volumes") or () if "image" in volume}
        for mount in container.get("volumeMounts") or ():
            source = await self._volumes.find(pod, spec, mount["name"])
            below = expand(mount["subPathExpr"], env) if mount.get("subPathExpr") else mount.get("subPath") or ""
            if below:
                source = await asyncio.to_thread(sub_path, source, below)
            propagation = PROPAGATION.get(mount.get("mountPropagation") or "", "")
            if propagation:
                await self._volumes.share(source)
            read_only = bool(mount.get("readOnly")) or mount["name"] in images
            mounts.append(Mount(str(source), mount["mountPath"], read_only, propagation))
        return tuple(mounts)

    async def _hosts(self, pod: Pod, spec: Object, container: Object, sandbox: Sandbox | None) -> tuple[Mount, ...]:
        """The pod's ``/etc/hosts``, unless the container mounts its own."""
        ip, ipv6 = ("", "") if sandbox is None else (sandbox.ip, sandbox.ipv6)
        own = any(one["mountPath"].rstrip("/") == str(HOSTS) for one in container.get("volumeMounts") or ())
        if own or not (ip or pod.spec.host_network):
            return ()
        config = sandbox_config(
            pod, spec, Resolver(), attempt=0, cluster_domain=self._config.cluster_domain, handler=""
        )
        file = self._volumes.pod_folder(pod.uid) / "etc-hosts"
        await asyncio.to_thread(write_hosts, file, config, ip, ipv6)
        return (Mount(str(file), str(HOSTS)),)

    def _place(self, pod: Pod, sandbox: Sandbox | None = None) -> Place:
        return place_of(self._config, self._machine, pod, sandbox)

    def logins(self, record: Record) -> FindLogins | None:
        return partial(self._logins, record.namespace, record.object()["spec"])

    async def _logins(self, namespace: str, spec: Object, image: str) -> Logins:
        """The credentials of the pod's pull secrets, then those of the node."""
        entries, problems = [], []
        for reference in spec.get("imagePullSecrets") or ():
            name = reference.get("name") or ""
            secret = await self._sources.secret(namespace, name)
            try:
                entries += read_secret(secret) if secret is not None else []
            except ValueError as failure:
                problems.append(f'image pull secret "{name}": {failure}')
            if secret is None:
                problems.append(f'image pull secret "{name}" not found')
        found = (*matching(image, entries), *await node_logins(image, config_file()))
        return Logins(found, tuple(problems))

    async def overfull(self, pod: Pod, obj: Object) -> str:
        return await asyncio.to_thread(overfull, obj["spec"], self._volumes.pod_folder(pod.uid) / "volumes")

    async def claims(self, record: Record) -> list[VolumeUsage]:
        if not record.observed.volumes_ready or not record.pod().spec.volumes:
            return []
        spec, found = record.object()["spec"], []
        for volume in spec["volumes"]:
            claim = (volume.get("persistentVolumeClaim") or {}).get("claimName") or ""
            if "ephemeral" in volume:
                claim = f"{record.name}-{volume['name']}"
            with suppress(OSError, RuntimeFailure):  # The volume may be in the middle of its removal.
                if claim:
                    disk = await self._volumes.usage(record.pod(), spec, volume)
                    found.append(VolumeUsage(record.uid, volume["name"], record.namespace, claim, disk))
        return found

    async def forget(self, pod_uid: str) -> None:
        await self.release(pod_uid)
        await self._volumes.forget(pod_uid)


def _typed(pod: Pod, name: str) -> Container:
    container = pod.container(name)
    assert container is not None, name
    return container


def _device(path: Path) -> Path:
    """The device file behind a block volume. Raises ``RuntimeFailure``."""
    if not path.is_block_device():
        raise RuntimeFailure(CONFIG_ERROR, f"expected a block device at {path}")
    return path.resolve()


def _resolver_of_node() -> Resolver:
    """The node's own resolvers. A local stub of systemd-resolved is not reachable from pods."""
    found = read_resolver(RESOLV_CONF.read_text()) if RESOLV_CONF.exists() else Resolver()
    if STUB in found.servers and SYSTEMD_RESOLV_CONF.exists():
        return read_resolver(SYSTEMD_RESOLV_CONF.read_text())
    return found


def _user(security: Object, name: str) -> int | None:
    user: int | None = security.get("runAsUser")
    check_user(user, name, non_root=bool(security.get("runAsNonRoot")))
    return user


def _groups(security: Object) -> tuple[int, ...]:
    groups = list(security.get("supplementalGroups") or ())
    if security.get("fsGroup") is not None:
        groups.append(security["fsGroup"])
    return tuple(groups)
