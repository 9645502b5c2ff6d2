"""Derives from the cluster's settings how pods are kept from the daemon's files and from each other's Secrets."""

import asyncio
import os
import platform
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.owner_labels import CLUSTERS_DIRECTORY
from orchestrator.kubelet.container_config.strictness import StrictnessPolicy
from orchestrator.kubelet.runtime.process.isolation.kernel_support import KernelSupport, detect_kernel_support
from orchestrator.kubelet.runtime.process.isolation.policy import IsolationPolicy
from orchestrator.kubelet.runtime.runtime import Runtime
from orchestrator.kubelet.settings import NodeSettings
from orchestrator.kubelet.volumes.memory import find_memory_folder
from orchestrator.kubelet.volumes.secret import can_engine_see_mounts


def build_isolation_policy(config: ClusterConfig) -> IsolationPolicy:
    """The confinement of the process runtime's pods on this machine. Blocking."""
    data_dir = config.data_dir
    if data_dir is not None and config.member and data_dir.name == f"member-{config.member}":
        data_dir = data_dir.parent  # The members of one machine have their directories there.
    if data_dir is not None and config.name and data_dir.parts[-2:] == (CLUSTERS_DIRECTORY, config.name):
        data_dir = data_dir.parent.parent  # The user's other clusters have their keys there.
    hidden = [data_dir, config.encryption_keys, find_memory_folder()]
    if config.backup is not None:
        destination = config.backup.destination
        hidden += [config.backup.encryption_key, Path(destination) if os.path.isabs(destination) else None]
    return IsolationPolicy(detect_kernel_support(config.data_dir), tuple(path for path in hidden if path is not None))


def build_strictness_policy(config: ClusterConfig, settings: NodeSettings, kernel: KernelSupport) -> StrictnessPolicy:
    from orchestrator.apiserver.admission.pod_security.policy import NO_SETTINGS
    from orchestrator.apiserver.flags import READERS

    pod_security = READERS["pod_security"](config.apiserver) or NO_SETTINGS
    return StrictnessPolicy(
        everywhere=settings.strict_confinement,
        enforced_by_default=bool(pod_security.defaults.enforce.level),
        exempt_namespaces=pod_security.exempt_namespaces,
        secrets_in_memory=kernel.tmpfs_id_mapping or not kernel.id_mapping,
    )


class MemorySharing:
    """Finds out once whether a runtime sees the daemon's volumes in memory. ``socket`` is that of a local engine."""

    def __init__(self, runtime: Runtime, socket: Path | None) -> None:
        self._runtime = runtime
        self._socket = socket
        self._is_shared: bool | None = True if runtime.name == "process" else None

    async def is_shared(self) -> bool:
        """Raises ``OSError`` or ``RuntimeFailure`` while the engine does not answer."""
        if self._is_shared is None:
            self._is_shared = (
                self._socket is not None
                # Docker Desktop has a local socket, but runs containers in a virtual machine.
                and (await self._runtime.machine()).kernel_version == platform.release()
                and await asyncio.to_thread(can_engine_see_mounts, self._socket)
            )
        return self._is_shared
