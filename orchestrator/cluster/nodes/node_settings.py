"""Applies the ``kubelet`` section of the configuration to a node. The parser is imported only if it is present."""

from pathlib import Path
from typing import TYPE_CHECKING

from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.owner_labels import KIND_NAME_FILE
from orchestrator.kubelet.node.objects import NodeConfig
from orchestrator.kubelet.settings import DEFAULT_SETTINGS, NodeSettings

if TYPE_CHECKING:
    from orchestrator.kubelet.static.manifests import ManifestReader


def load_node_settings(config: ClusterConfig, name: str = "") -> NodeSettings:
    """The kubelet settings of one node, or without a name the settings common to all nodes. Raises ``ConfigError``."""
    if not config.kubelet:
        return DEFAULT_SETTINGS
    from orchestrator.cluster.kubelet_settings import read_node_settings

    return read_node_settings(config.kubelet, name)


def open_static_manifests(config: NodeConfig) -> ManifestReader | None:
    """The files of the node's static pods; None if the node has no static pod path."""
    if not config.settings.static_pod_path:
        return None
    from orchestrator.apiserver.authorization.nodes.references import find_api_reference
    from orchestrator.kubelet.static.manifests import ManifestReader

    return ManifestReader(Path(config.settings.static_pod_path), config.name, find_api_reference)


def is_kind_cluster(config: ClusterConfig) -> bool:
    """Whether ``podium kind`` has created the cluster."""
    return config.data_dir is not None and (config.data_dir / KIND_NAME_FILE).exists()
