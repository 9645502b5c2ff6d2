"""The settings of a cluster."""

from orchestrator.cluster.config import (
    DEFAULT_PORT,
    MAX_NODES,
    RUNTIMES,
    ClusterConfig,
    document,
    load,
    parse_listen,
    placement,
    scheduler,
    settings,
)
from orchestrator.cluster.errors import ConfigError

__all__ = [
    "DEFAULT_PORT",
    "MAX_NODES",
    "RUNTIMES",
    "ClusterConfig",
    "ConfigError",
    "document",
    "load",
    "parse_listen",
    "placement",
    "scheduler",
    "settings",
]
