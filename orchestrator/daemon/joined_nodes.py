"""Finds the nodes that have joined a cluster. Each has stored the Service range that the cluster had at that time."""

import asyncio

from orchestrator.apimachinery.encoded import Object
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network.service_range import is_new_cluster
from orchestrator.daemon.datadir import LOG_FILE
from orchestrator.store.backup import load_log_state
from orchestrator.store.errors import LogError
from orchestrator.store.log.encryption import KeysUnusable, load_keys

NODES_PREFIX = resource_prefix("", "nodes")


def is_joined(node: Object) -> bool:
    return KUBELET_AUTHORITY_ANNOTATION in (node["metadata"].get("annotations") or {})


def may_have_joined_nodes(config: ClusterConfig) -> bool:
    """Ask the log of a stopped cluster. True if there is none to read, as with an external etcd. Blocking."""
    assert config.data_dir is not None
    if is_new_cluster(config.data_dir):
        return False
    if config.store:
        return True
    try:
        keys = load_keys(config.encryption_keys) if config.encryption_keys else None
        values = asyncio.run(load_log_state(str(config.data_dir / LOG_FILE), keys)).live.values()
    except LogError, KeysUnusable:
        return True  # The store reports the error when it starts.
    return any(is_joined(to_encoded_object(value).decode()) for value in values if value.key.startswith(NODES_PREFIX))
