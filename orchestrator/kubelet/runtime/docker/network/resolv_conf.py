"""The ``/etc/resolv.conf`` of pods in a Docker network of the cluster's own.

There, Docker gives containers a resolver of its own, which would hide the pod's DNS settings. Blocking.
"""

from pathlib import Path

import msgspec

from orchestrator.kubelet.runtime.process.bridge import format_resolv_conf
from orchestrator.kubelet.runtime.runtime import ContainerConfig, Mount, Relabel, SandboxConfig

FILE = "resolv.conf"
TARGET = "/etc/resolv.conf"


def write_resolv_conf(folder: Path, config: SandboxConfig) -> None:
    """Write the file for the containers of a pod. ``folder`` is removed with the pod."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / FILE).write_text(format_resolv_conf(config))


def add_resolv_conf_mount(config: ContainerConfig, folder: Path) -> ContainerConfig:
    """Return ``config`` with a mount of the pod's file, unless there is none or the container mounts its own."""
    file = folder / FILE
    if not file.exists() or not file.stat().st_size or any(mount.target == TARGET for mount in config.mounts):
        return config
    return msgspec.structs.replace(config, mounts=(*config.mounts, Mount(str(file), TARGET, relabel=Relabel.SHARED)))
