"""Creates the kubelets of nodes that use containerd or CRI-O."""

import asyncio
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Network
from pathlib import Path

from actors import Clock
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.network.dual_stack import get_pod_ipv6_range
from orchestrator.cluster.nodes.runtimes.host import HostNodeFactory, NodeRuntime, PodBridge
from orchestrator.cluster.owner_labels import CRI_DIRECTORY
from orchestrator.extras import format_install_command
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.cri import bridges, network
from orchestrator.kubelet.runtime.cri.address import find_socket, is_installed
from orchestrator.kubelet.runtime.errors import RuntimeFailure
from orchestrator.kubelet.runtime.image_disk import measure_folder_disk
from orchestrator.network.restorer import RestoreStep

CNI_BRIDGE = BackgroundWork(
    "cni-bridge", "the bridge of pods is not created", "give the daemon the capability CAP_NET_ADMIN"
)
FORMER_BRIDGES = BackgroundWork(
    "former-bridges", "the bridge of a former pod range is not removed", "remove the bridge with `ip link delete`"
)


class CriNodeFactory(HostNodeFactory):
    """Another CNI configuration can replace Podium's at any time, so only the routes depend on Podium's bridge."""

    substitutes_paths = False

    def __init__(self, config: ClusterConfig, clock: Clock) -> None:
        super().__init__(config, clock)
        self._folders = network.read_cni_folders({})
        self._bridge: PodBridge | None = None
        self._ipv4 = None if config.pod_ipv4 is None or config.pod_ipv4.is_loopback else config.pod_ipv4
        self._former_ranges: list[IPv4Network] = []

    @property
    def bridge(self) -> PodBridge | None:
        return self._bridge

    @property
    def pod_ranges(self) -> tuple[str, ...]:
        return ()

    @property
    def _pod_interface(self) -> str:
        return ""

    async def prepare(self) -> None:
        if self.config.kernel and self.config.nodes:
            await self._plan_bridge(self._find_socket())
        await super().prepare()

    async def _plan_bridge(self, socket: Path) -> None:
        from orchestrator.kubelet.runtime.cri.runtime import fetch_cni_folders

        ipv6 = get_pod_ipv6_range(self.config)
        with suppress(RuntimeFailure):  # A runtime that starts later most likely has the usual directories.
            self._folders = await fetch_cni_folders(socket)
        with suppress(OSError):  # The kubelet makes the same plan, and reports the failure in its Node.
            if plan := await asyncio.to_thread(network.plan_network, self._folders, self._ipv4, ipv6):
                self._bridge = PodBridge(
                    plan.bridge, plan.ipv4, ipv6, lambda: not network.has_foreign_configuration(self._folders)
                )

    def list_restore_steps(self) -> Iterator[RestoreStep]:
        from orchestrator.cluster.network.pod_rules import list_cri_steps

        yield from list_cri_steps(runtime for runtime, _ in self.runtimes)
        yield RestoreStep(FORMER_BRIDGES, lambda: asyncio.to_thread(self._remove_former_bridges))
        yield RestoreStep(CNI_BRIDGE, lambda: asyncio.to_thread(self._prepare_bridge))
        yield from super().list_restore_steps()

    def _prepare_bridge(self) -> None:
        if self._bridge and (own := network.read_own_network(self._folders)):
            bridges.prepare_bridge(*own)

    def _remove_former_bridges(self) -> None:
        own = network.read_own_network(self._folders)
        self._former_ranges = bridges.remove_former_bridges(self._folders.configuration, own.bridge) if own else []

    def list_degradations(self) -> list[Degradation]:
        remedy = "find this machine's pods in that range with `podium get pods -A -o wide`, and delete them"
        return super().list_degradations() + [
            Degradation(f"pods still use the former range {former}, which is not routed between machines", remedy)
            for former in self._former_ranges
        ]

    def _find_socket(self) -> Path:
        if not is_installed():
            raise ConfigError("runtime", f"the cri runtime needs further packages: {format_install_command('cri')}")
        try:
            socket = find_socket(self.config.container_runtime_endpoint)
        except ValueError as error:
            raise ConfigError("containerRuntimeEndpoint", str(error)) from error
        if socket is None:
            raise ConfigError("runtime", "found no socket of containerd or CRI-O; set containerRuntimeEndpoint")
        return socket

    def _create_runtime(self, config: NodeConfig, folder: Path) -> NodeRuntime:
        socket = self._find_socket()
        from orchestrator.kubelet.runtime.cri.files import store_socket
        from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

        store_socket(folder / CRI_DIRECTORY, socket)
        label, mirrors = self._format_node_label(config.name), self.config.registry_mirrors
        ipv6, rotation = get_pod_ipv6_range(self.config), config.settings.log_rotation
        runtime = CriRuntime(
            label, folder / CRI_DIRECTORY, socket, mirrors, ipv6, ipv4=self._ipv4, log_rotation=rotation
        )
        images = self._create_image_collector(
            config, folder, runtime, lambda: asyncio.to_thread(measure_folder_disk, runtime.image_folder)
        )
        return NodeRuntime(runtime, images, socket)
