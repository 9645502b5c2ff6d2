"""Decides whether a daemon runs Podman's API service as the engine of the docker runtime."""

import asyncio
import os

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.network.service_range import has_process_range
from orchestrator.cluster.nodes.engines import check_docker, check_podman, choose_runtime
from orchestrator.cluster.owner_labels import PODMAN_MARKER
from orchestrator.kubelet.runtime.cri.address import find_socket
from orchestrator.kubelet.runtime.docker.podman import get_shared_service, may_use_podman, start_podman
from orchestrator.kubelet.runtime.errors import RuntimeFailure

PODMAN_NOTE = "Podman"


async def select_podman(config: ClusterConfig, last_runtime: str) -> str:
    """Make Podman the engine of this process if the cluster needs Podman. Raises ``StartError``.

    Returns a note for the user, which says why Podman cannot be used if pods will run as processes instead.
    """
    assert config.data_dir is not None
    marker = config.data_dir / PODMAN_MARKER
    if last_runtime == "docker":
        if not marker.exists() or config.runtime not in ("auto", "docker"):
            return ""
    else:
        marker.unlink(missing_ok=True)
        if not await _needs_podman(config, last_runtime):
            return ""
        if problem := await check_podman():
            await asyncio.to_thread(get_shared_service().stop)
            if config.runtime == "docker":
                raise StartError(f"the docker runtime cannot be used: {problem.reason}; {problem.remedy}")
            return f"{problem.reason}; {problem.remedy}"
        marker.touch()
    try:
        # Worker processes and the commands of scheduled backups inherit the variable.
        os.environ["DOCKER_HOST"] = (await asyncio.to_thread(start_podman)).url
    except RuntimeFailure as failure:
        raise StartError(f"the containers of this cluster run on Podman, but {failure.message}") from failure
    return PODMAN_NOTE


async def _needs_podman(config: ClusterConfig, last_runtime: str) -> bool:
    if config.member or config.node_name or not may_use_podman():
        return False
    if config.runtime != "auto":
        return config.runtime == "docker" and check_docker() is not None
    # A restored cluster has no last runtime, but its Service range shows whether its pods were processes.
    if last_runtime or config.images or has_process_range(config):
        return False
    runtime, _ = choose_runtime(config)
    if runtime == "cri" and (socket := find_socket(config.container_runtime_endpoint)):
        from orchestrator.kubelet.runtime.cri.client import check_socket

        return bool(await check_socket(socket))
    return runtime == "process"
