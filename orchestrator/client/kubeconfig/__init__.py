"""A cluster's address and our credentials, from kubeconfigs or from the service account mounted in a pod.

The command line and the Python client both use this package, which follows kubectl's rules.

In reading order: ``access`` (the result), ``files`` (finds and merges the files), ``reader`` (reads one context),
``plugin`` (runs credential plugins), ``proxy`` (selects a proxy), ``connector`` (the only module that imports aiohttp).
"""

from orchestrator.client.kubeconfig.access import ClusterAccess
from orchestrator.client.kubeconfig.files import list_kubeconfig_paths
from orchestrator.client.kubeconfig.reader import (
    SERVERS_EXTENSION,
    load_in_cluster_config,
    load_kubeconfig,
    parse_kubeconfig,
)

__all__ = [
    "SERVERS_EXTENSION",
    "ClusterAccess",
    "list_kubeconfig_paths",
    "load_in_cluster_config",
    "load_kubeconfig",
    "parse_kubeconfig",
]
