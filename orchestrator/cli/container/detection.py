"""Decides whether the daemon of a cluster runs in a container. Only a new cluster depends on the current engine."""

import http.client
import os
import socket
import struct
import sys
from pathlib import Path

from orchestrator.cli.errors import CommandError
from orchestrator.daemon import datadir, named_clusters
from orchestrator.kubelet.runtime.docker.address import find_address

OVERRIDE_VARIABLE = "PODIUM_CONTAINER"


def is_container_cluster(data_dir: Path) -> bool:
    return os.path.exists(data_dir.expanduser() / datadir.CONTAINER_FILE)


def require_local_files(command: str, data_dir: Path | None) -> None:
    """Raise ``CommandError`` if the daemon's files, which ``command`` needs, are in a container."""
    data_dir = data_dir or datadir.default_data_dir()
    if is_container_cluster(data_dir):
        from orchestrator.cli.container.daemon import DaemonContainer

        container = DaemonContainer.load(data_dir)
        raise CommandError(
            f"podium {command}: the cluster's files are in the {container.describe()}, "
            f"so run the command there with `docker exec {container.name} podium {command} ...`"
        )


def needs_container(data_dir: Path, runtime: str = "auto") -> bool:
    """Whether ``podium up`` starts the daemon of ``data_dir`` in a container. Raises ``CommandError``."""
    if is_container_cluster(data_dir):
        return True
    if runtime not in ("auto", "docker") or named_clusters.holds_cluster(data_dir):
        return False
    override = os.environ.get(OVERRIDE_VARIABLE, "")
    if override not in ("", "always", "never"):
        raise CommandError(f"podium: expected always or never in {OVERRIDE_VARIABLE}, found {override!r}", code=2)
    return override == "always" if override else is_engine_separate()


def is_engine_separate() -> bool:
    """Whether the engine's containers cannot share the network and the files of a daemon on this machine.

    The result is False for a local socket that does not answer, because the daemon then chooses another runtime.
    """
    from orchestrator.cluster.network.engine_range import get_engine_json

    if sys.platform != "linux":
        return True
    try:
        path = find_address().socket
        if path is None:
            return True
        version = get_engine_json(str(path), "/version")
        # On WSL 2, Docker Desktop has the same kernel, and its socket is a proxy in this machine's namespaces.
        is_desktop = "Docker Desktop" in version.get("Platform", {}).get("Name", "")
        kernel = os.uname().release
        return is_desktop or version.get("KernelVersion", kernel) != kernel or _has_other_namespaces(path)
    except OSError, ValueError, http.client.HTTPException:
        return False


def _has_other_namespaces(path: Path) -> bool:
    """Whether the engine at a socket has other network and mount namespaces. Raises ``OSError`` if that is unknown."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.connect(str(path))
        pid, user_id, _ = struct.unpack("3i", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    if user_id != 0:
        return False  # A rootless engine has its own namespaces, but sees this machine's files.
    if pid == 0:
        return os.path.exists("/.dockerenv") or os.path.exists("/run/.containerenv")  # The engine is outside.
    return not any(os.path.samefile(f"/proc/self/ns/{kind}", f"/proc/{pid}/ns/{kind}") for kind in ("net", "mnt"))
