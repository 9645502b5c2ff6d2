"""Gives a cluster with real containers what a daemon's start would give it: an engine and a Service range. Blocking."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.errors import ConfigError
from orchestrator.cluster.host.reservations import reserve_until_exit
from orchestrator.cluster.network.service_range import (
    DEFAULT_RANGE,
    assign_service_range,
    format_reservation,
    is_new_cluster,
    uses_network_container,
)
from orchestrator.cluster.nodes.engines import check_cri, check_docker, check_podman
from orchestrator.cluster.owner_labels import PODMAN_MARKER
from orchestrator.kubelet.runtime.docker.podman import get_shared_service, may_use_podman
from orchestrator.private_files import create_private_directory


def prepare_real_nodes(config: ClusterConfig, cleanup: ExitStack, *, is_disposable: bool) -> ClusterConfig:
    """Return ``config`` with its Service range, which ``cleanup`` frees for other clusters. Raises ``ConfigError``."""
    assert config.data_dir is not None
    data_dir = config.data_dir.absolute()  # Containers mount parts of it.
    config = replace(config, data_dir=data_dir)
    if _needs_podman(config, data_dir):
        _select_podman(data_dir)
        config = replace(config, runtime="docker")
    elif config.nodes and is_new_cluster(data_dir):
        _require_engine(config)
    assigned = assign_service_range(
        config, is_available=lambda services: reserve_until_exit(format_reservation(services), cleanup)
    )
    if is_disposable and config.runtime == "docker" and not uses_network_container(assigned):
        raise _explain_missing_services(config)
    return assigned


def _needs_podman(config: ClusterConfig, data_dir: Path) -> bool:
    if config.runtime not in ("auto", "docker") or not may_use_podman():
        return False
    if not is_new_cluster(data_dir):
        return (data_dir / PODMAN_MARKER).exists()
    (data_dir / PODMAN_MARKER).unlink(missing_ok=True)
    return config.runtime == "docker" and config.nodes > 0 and check_docker() is not None


def _select_podman(data_dir: Path) -> None:
    if not get_shared_service().is_running():  # The first cluster of the process checks Podman for all.
        with ThreadPoolExecutor(1) as thread:  # The caller's thread may have an event loop already.
            problem = thread.submit(asyncio.run, check_podman()).result()
        if problem is not None:
            get_shared_service().stop()
            raise ConfigError("runtime", f"{problem.reason}; {problem.remedy}")
    create_private_directory(data_dir)
    (data_dir / PODMAN_MARKER).touch()


def _require_engine(config: ClusterConfig) -> None:
    if config.runtime in ("docker", "cri"):
        problem = check_docker(allow_remote=True) if config.runtime == "docker" else check_cri("")
        if problem is not None:
            raise ConfigError("runtime", f"{problem.reason}; {problem.remedy}")


def _explain_missing_services(config: ClusterConfig) -> ConfigError:
    if config.member:
        return ConfigError("seat", "a member with real containers needs a data_dir")
    if config.service_cidr != DEFAULT_RANGE:
        text = f"expected one IPv4 range that is half of an unused network, found {config.service_cidr}"
        return ConfigError("service_cidr", f"{text}; omit the argument to get a free range")
    text = "pods would reach no Services, because the engine runs on another machine or no address range is free"
    return ConfigError("runtime", f"{text}; with Docker Desktop, use `podium test --runtime docker`")
