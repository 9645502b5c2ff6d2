"""Decides from a cluster's settings which automatic placements are possible."""

from collections.abc import Callable

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.nodes.node_settings import load_node_settings
from orchestrator.cluster.placement import choose_placement


def choose_cluster_placement(config: ClusterConfig, measure_free_cores: Callable[[], float]) -> dict[str, str]:
    """``choose_placement`` for a daemon or a benchmark. A member gets no workers unless it asks for them."""
    has_audit_log = bool(config.apiserver.get("audit-policy-file"))
    allows_api_servers = config.runtime == "simulated" and not (config.store or config.delays or has_audit_log)
    nodes = 0 if config.member else config.nodes
    return choose_placement(
        config.place,
        nodes,
        measure_free_cores,
        allows_api_servers=allows_api_servers,
        can_move_kubelets=allows_api_servers and not config.member and not _has_static_pods(config),
    )


def _has_static_pods(config: ClusterConfig) -> bool:
    """Only its kubelet has the status of a static pod, so its containers would end with a worker process."""
    names = ("", *config.kubelet.get("nodes", ()))
    return any(load_node_settings(config, name).static_pod_path for name in names)
