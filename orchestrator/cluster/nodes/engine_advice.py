"""The commands that install a container engine on this machine, and that move a cluster to the engine."""

from __future__ import annotations

import os
import platform
import shlex
import shutil
from collections.abc import Mapping
from pathlib import Path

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


def format_move_command(data_dir: Path) -> str:
    """The command that moves a cluster to containers. It checks the engine before it asks to stop the cluster."""
    default = default_data_dir().expanduser().absolute()
    selection = [data_dir.name] if data_dir.parent == default / CLUSTERS_DIRECTORY else ["--data-dir", str(data_dir)]
    words = ["podium", "up", *(selection if data_dir != default else ()), "-d", "--keep-options", "--runtime", "docker"]
    return shlex.join(words)
