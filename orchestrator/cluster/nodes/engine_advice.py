"""The commands that install and configure a container engine on this machine, and that move a cluster to it."""

import os
import platform
import shlex
import shutil
from collections.abc import Collection, Mapping
from pathlib import Path

from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.host.directories import default_data_dir
from orchestrator.cluster.owner_labels import CLUSTERS_DIRECTORY

INSTALL_COMMANDS = {
    "debian": "apt-get install podman",
    "ubuntu": "apt-get install podman",
    "fedora": "dnf install podman",
    "arch": "pacman -S podman",
    "suse": "zypper install podman",
    "alpine": "apk add podman",
}
"""By the names in ``ID`` and ``ID_LIKE`` of os-release(5)."""


def find_install_command(os_release: Mapping[str, str]) -> str:
    """The command with which root installs Podman; "" for an unknown distribution."""
    names = (os_release.get("ID", ""), *os_release.get("ID_LIKE", "").split())
    return next((INSTALL_COMMANDS[name] for name in names if name in INSTALL_COMMANDS), "")


def describe_installation() -> str:
    try:
        command = find_install_command(platform.freedesktop_os_release())
    except OSError:
        command = ""
    if not command:
        return "install Podman or Docker"
    if os.geteuid() != 0:
        command = f"{'doas' if shutil.which('doas') and not shutil.which('sudo') else 'sudo'} {command}"
    return f"run `{command}`"


def check_storage_driver(driver: str, *, is_podman: bool) -> Degradation | None:
    """A warning about vfs, which rootless Podman 4.3 chooses if no file names a driver."""
    if driver != "vfs":
        return None
    problem = "the engine uses the storage driver vfs, so each container takes a full copy of its image"
    if not is_podman:
        return Degradation(problem, "give Docker the storage driver overlay2, and a data-root on ext4 or XFS")
    folder = (os.environ.get("XDG_CONFIG_HOME") or "~/.config") if os.geteuid() else "/etc"
    return Degradation(
        problem,
        "stop the cluster; run `podman system reset`, which deletes all your Podman images, containers and volumes; "
        f'then put the lines `[storage]` and `driver = "overlay"` into {folder}/containers/storage.conf',
    )


def check_cgroup_controllers(missing: Collection[str]) -> Degradation | None:
    """A warning about the cgroup controllers that a rootless engine may not use."""
    if not missing:
        return None
    limits = " and ".join({"cpu": "CPU"}.get(name, name) for name in missing)
    metrics = ", and pods have no metrics for `top` and autoscalers" if "memory" in missing else ""
    return Degradation(
        f"the rootless engine may not use cgroups for {limits}, so those limits are not enforced{metrics}",
        "if you need that, boot with cgroup v2 and set `Delegate=cpu memory pids` for systemd's user@.service",
    )


def format_move_command(data_dir: Path) -> str:
    """The command that moves a cluster to containers. It checks the engine before it asks to stop the cluster."""
    default = default_data_dir().expanduser().absolute()
    selection = [data_dir.name] if data_dir.parent == default / CLUSTERS_DIRECTORY else ["--data-dir", str(data_dir)]
    words = ["podium", "up", *(selection if data_dir != default else ()), "-d", "--keep-options", "--runtime", "docker"]
    return shlex.join(words)
