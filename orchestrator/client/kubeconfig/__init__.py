"""A cluster's address and our credentials, from kubeconfigs or from the service account mounted in a pod.

The command line and the Python client both use this package, which follows kubectl's rules.

In reading order: ``access`` (the result), ``files`` (finds and merges the files), ``reader`` (reads one context),
``plugin`` (runs credential plugins), ``proxy`` (selects a proxy), ``connector`` (the only module that imports aiohttp).
"""

from collections.abc import Callable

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


def __getattr__(name: str) -> Callable[..., ClusterAccess]:
    """Serve the released name ``load``. ``deprecate_names`` would slow every command by importing ``actors``."""
    if name != "load":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from actors.deprecation.warning import warn_deprecated

    warn_deprecated(f"{__name__}.load", "load_kubeconfig")
    return load_kubeconfig
