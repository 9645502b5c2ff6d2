"""Gives a cluster with real containers what a daemon's start would give it: an engine and a Service range. Blocking."""

from __future__ import annotations

from contextlib import ExitStack
from dataclasses import replace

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
from orchestrator.cluster.nodes.engines import check_cri, check_docker


def prepare_real_nodes(config: ClusterConfig, cleanup: ExitStack, *, is_disposable: bool) -> ClusterConfig:
    """Return ``config`` with its Service range, which ``cleanup`` frees for other clusters. Raises ``ConfigError``."""
    assert config.data_dir is not None
    data_dir = config.data_dir.absolute()  # Containers mount parts of it.
    config = replace(config, data_dir=data_dir)
    if config.nodes and is_new_cluster(data_dir):
        _require_engine(config)
    assigned = assign_service_range(
        config, is_available=lambda services: reserve_until_exit(format_reservation(services), cleanup)
    )
    if is_disposable and config.runtime == "docker" and not uses_network_container(assigned):
        raise _explain_missing_services(config)
    return assigned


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
