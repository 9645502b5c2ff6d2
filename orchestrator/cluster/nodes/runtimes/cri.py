"""Creates the kubelets of nodes that use containerd or CRI-O."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.network.dual_stack import get_pod_ipv6_range
from orchestrator.cluster.nodes.runtimes.host import HostNodeFactory, NodeRuntime
from orchestrator.cluster.owner_labels import CRI_DIRECTORY
from orchestrator.extras import format_install_command
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.runtime.cri.address import find_socket, is_installed
from orchestrator.kubelet.runtime.image_disk import measure_folder_disk

if TYPE_CHECKING:
    from orchestrator.network.restorer import RestoreStep


class CriNodeFactory(HostNodeFactory):
    def list_restore_steps(self) -> Iterator[RestoreStep]:
        from orchestrator.cluster.network.pod_rules import list_cri_steps

        yield from list_cri_steps(runtime for runtime, _ in self.runtimes)
        yield from super().list_restore_steps()

    def _create_runtime(self, config: NodeConfig, folder: Path) -> NodeRuntime:
        if not is_installed():
            raise ConfigError("runtime", f"the cri runtime needs further packages: {format_install_command('cri')}")
        from orchestrator.kubelet.runtime.cri.files import store_socket
        from orchestrator.kubelet.runtime.cri.runtime import CriRuntime

        try:
            socket = find_socket(self.config.container_runtime_endpoint)
        except ValueError as error:
            raise ConfigError("containerRuntimeEndpoint", str(error)) from error
        if socket is None:
            raise ConfigError("runtime", "found no socket of containerd or CRI-O; set containerRuntimeEndpoint")
        store_socket(folder / CRI_DIRECTORY, socket)
        label, mirrors = self._format_node_label(config.name), self.config.registry_mirrors
        ipv6, rotation = get_pod_ipv6_range(self.config), config.settings.log_rotation
        runtime = CriRuntime(label, folder / CRI_DIRECTORY, socket, mirrors, ipv6, log_rotation=rotation)
        images = self._create_image_collector(
            config, folder, runtime, lambda: asyncio.to_thread(measure_folder_disk, runtime.image_folder)
        )
        return NodeRuntime(runtime, images, socket)
