"""Decides at each start without running pods whether process pods get a switch or share the machine's network.

Pods behind a switch cannot reach loopback addresses of the machine, and the others reach only those. So a Service
range that Podium has chosen follows the decision. Blocking.
"""

from collections.abc import Callable
from dataclasses import replace
from ipaddress import IPv4Network
from pathlib import Path

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.network.service_range import (
    RANGE_FILE,
    is_container_range,
    move_process_range,
    read_stored_ranges,
    save_range,
    uses_network_container,
)
from orchestrator.cluster.nodes.engines import choose_runtime
from orchestrator.cluster.owner_labels import SWITCH_DIRECTORY

SHARED_NETWORK = (
    "process pods share the machine's network, so localhost is the machine's, and a pod reaches its own servers only "
    "at $POD_IP"
)


def choose_process_network(
    config: ClusterConfig,
    reserve: Callable[[str], bool] | None = None,
    must_keep_range: Callable[[ClusterConfig], bool] = lambda config: False,
) -> ClusterConfig:
    """Record the decision, and return ``config`` with its Service range. With ``reserve``, the range may change.

    ``must_keep_range`` is asked only if the range would change.
    """
    if not _has_process_pods_without_root(config):
        return config
    from orchestrator.cluster.network.switch.network import end_switch
    from orchestrator.cluster.network.switch.trial import find_obstacle

    assert config.data_dir is not None
    marker = config.data_dir / SWITCH_DIRECTORY / RANGE_FILE
    end_switch(marker.parent)  # A killed daemon may have left one.
    wants_loopback = config.pod_ipv4 is not None and config.pod_ipv4.is_loopback
    can_have_range = reserve is not None or is_container_range(config.service_cidr)
    is_possible = can_have_range and not wants_loopback and not find_obstacle()
    if reserve and is_possible != is_container_range(config.service_cidr) and not must_keep_range(config):
        config = replace(config, service_cidr=move_process_range(config, reserve, to_loopback=not is_possible))
    if is_possible and is_container_range(config.service_cidr):
        save_range(marker, config.service_cidr)
    else:
        marker.unlink(missing_ok=True)
    return config


def find_switch_range(config: ClusterConfig) -> IPv4Network | None:
    """The Service range if the pods of this machine have a switch, otherwise None."""
    if config.data_dir is None or read_stored_ranges(config.data_dir / SWITCH_DIRECTORY) != [config.service_cidr]:
        return None
    return IPv4Network(config.service_cidr) if _has_process_pods_without_root(config) else None


def _has_process_pods_without_root(config: ClusterConfig) -> bool:
    return not config.kernel and not uses_network_container(config) and choose_runtime(config)[0] == "process"


def has_switch(data_dir: Path) -> bool:
    return bool(read_stored_ranges(data_dir / SWITCH_DIRECTORY))


def explain_shared_network(*, is_single: bool) -> Degradation:
    """Why the pods of a daemon without root have no switch. ``is_single`` is false for members and joined nodes."""
    from orchestrator.cluster.network.switch.trial import find_obstacle

    restart = "run `podium down`, and start the cluster again"
    if not is_single:
        return Degradation(SHARED_NETWORK, "run Podium as root, or use a cluster with one daemon")
    if obstacle := find_obstacle():
        return Degradation(f"{SHARED_NETWORK}, because {obstacle.problem}", f"{obstacle.remedy}, {restart}")
    return Degradation(
        SHARED_NETWORK, f"{restart}, unless it has joined nodes, an external etcd, serviceCIDR or podCIDR"
    )
