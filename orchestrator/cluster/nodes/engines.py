"""Finds the container engine that this user can use, and explains why an engine cannot be used."""

import asyncio
import errno
import os
import shutil
from pathlib import Path
from typing import NamedTuple

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.engine_advice import describe_installation, format_move_command
from orchestrator.cluster.owner_labels import PODMAN_MARKER
from orchestrator.extras import format_install_command
from orchestrator.kubelet.runtime.cri.address import find_socket, is_installed
from orchestrator.kubelet.runtime.docker.address import DEFAULT_SOCKET, EngineAddress, find_address, probe_socket
from orchestrator.kubelet.runtime.errors import RuntimeFailure

PODMAN_REMEDIES = {
    '"newuidmap"': "install newuidmap, which Debian and Ubuntu have in the package uidmap",
    "/dev/net/tun": "load the kernel module tun, and let this user open /dev/net/tun",
    "could not find slirp4netns": "install the package slirp4netns",
    "could not find pasta": "install the package passt",
    "subordinate IDs": "give this user a range in /etc/subuid and /etc/subgid; then run `podman system migrate`",
}
"""What a user can do, by a part of Podman's error."""


class EngineProblem(NamedTuple):
    """Why an engine cannot be used, and what to do about it. ``is_temporary`` is true if the engine may yet start."""

    reason: str
    remedy: str
    is_temporary: bool = False


def choose_runtime(config: ClusterConfig) -> tuple[str, str]:
    """The runtime, and a note for the user if the runtime was chosen automatically and is not Docker."""
    if config.runtime != "auto":
        return config.runtime, ""
    docker_problem = check_docker()
    if docker_problem is None:
        return "docker", ""
    try:
        cri_socket = find_socket(config.container_runtime_endpoint)
    except ValueError as error:
        return "process", describe_process_fallback(config, str(error))
    if cri_socket is None:
        return "process", describe_process_fallback(config)
    if not is_installed():
        return "process", describe_process_fallback(config, f"{cri_socket} needs `{format_install_command('cri')}`")
    return "cri", f"{docker_problem.reason}; using {cri_socket}"


def describe_process_fallback(config: ClusterConfig, cri_problem: str = "") -> str:
    """Why pods run as processes, and how to get real containers."""
    reason = problem.reason if (problem := check_docker()) else "Docker has started only now"
    reasons = f"{reason}, and {cri_problem}" if cri_problem else reason
    return f"{reasons}; {describe_way_to_containers(config)}"


def describe_way_to_containers(config: ClusterConfig) -> str:
    """The steps after which a cluster of processes runs real containers."""
    from orchestrator.kubelet.runtime.docker.podman import may_use_podman

    problem = check_docker()
    if config.data_dir is None or config.member or config.node_name:
        steps = ["start Docker" if problem else "", "choose the docker runtime for this node"]
    else:
        steps = [
            problem.remedy if problem and not may_use_podman() else "",
            f"run `{format_move_command(config.data_dir)}`",
        ]
    return f"for real containers, {'; then '.join(filter(None, steps))}"


async def check_podman() -> EngineProblem | None:
    """Start Podman's API service, and say why Podman cannot run a container; None if it can."""
    from orchestrator.kubelet.runtime.docker.podman import run_test_container, start_podman

    try:
        await run_test_container(await asyncio.to_thread(start_podman))
    except RuntimeFailure as failure:
        error = " ".join(failure.message.split())
        remedies = (remedy for text, remedy in PODMAN_REMEDIES.items() if text in error)
        return EngineProblem(f"Podman cannot run a container: {error}", next(remedies, "make `podman run` work"))
    return None


def find_cluster_engine(data_dir: Path | None) -> EngineAddress:
    """The engine of a cluster on the docker runtime. Raises ``ValueError``.

    A daemon names its Podman service in ``DOCKER_HOST``, but an embedded cluster leaves the environment alone.
    """
    if data_dir is not None and (data_dir / PODMAN_MARKER).exists():
        from orchestrator.kubelet.runtime.docker.podman import get_shared_service, may_use_podman

        if may_use_podman():
            return get_shared_service().address
    return find_address()


def check_docker(*, allow_remote: bool = False, data_dir: Path | None = None) -> EngineProblem | None:
    """Why this user cannot use the engine of the ``docker`` command; None if the engine accepts connections."""
    try:
        address = find_cluster_engine(data_dir)
    except ValueError as error:
        return EngineProblem(str(error), "correct the configuration of the docker command")
    if address.socket is None:
        reason = f"the Docker engine {address.url} is not on this machine"
        return None if allow_remote else EngineProblem(reason, "choose it with `--runtime docker`")
    connect_error = probe_socket(address.socket)
    if connect_error is None:
        return None
    if isinstance(connect_error, PermissionError):
        return EngineProblem(
            f"no permission to use Docker's socket {address.socket}", _describe_group_remedy(address.socket)
        )
    if connect_error.errno == errno.ENOENT and str(address.socket) == DEFAULT_SOCKET:
        return EngineProblem("no Docker engine found", _describe_missing_engine_remedy(), is_temporary=True)
    reason = f"Docker does not answer at {address.socket}: {connect_error.strerror or connect_error}"
    return EngineProblem(reason, "start Docker", is_temporary=True)


def check_cri(endpoint: str) -> EngineProblem | None:
    """Why this user cannot connect to containerd or CRI-O; None if their socket accepts connections."""
    try:
        path = find_socket(endpoint)
    except ValueError as error:
        return EngineProblem(str(error), "correct the setting containerRuntimeEndpoint")
    if path is None:
        return EngineProblem("found no socket that this user may use", "start containerd, and run Podium as root", True)
    connect_error = probe_socket(path)
    if isinstance(connect_error, PermissionError):
        return EngineProblem(f"no permission to use {path}", "run Podium as root")
    if connect_error is None:
        return None
    return EngineProblem(f"{path}: {connect_error.strerror or connect_error}", "start it", True)


def _describe_missing_engine_remedy() -> str:
    if shutil.which("podman"):
        return "start Docker"
    return f"start Docker, or {describe_installation()}" if shutil.which("dockerd") else describe_installation()


def _describe_group_remedy(path: Path) -> str:
    import grp
    import pwd

    try:
        group = grp.getgrgid(path.stat().st_gid)
        if group.gr_gid and pwd.getpwuid(os.getuid()).pw_name in group.gr_mem:
            return f"log in again so that your membership in the group {group.gr_name} applies"
        name = group.gr_name if group.gr_gid else "docker"
    except KeyError, OSError:
        name = "docker"
    return f"join the group {name} (`sudo usermod -aG {name} $USER`) and log in again"
