"""The rules of the core group, one module for each family of kinds. ``RULES`` has them all."""

from orchestrator.api.core import (
    components,
    config,
    events,
    namespaces,
    nodes,
    pods,
    quota,
    replication,
    services,
    volumes,
)

RULES = (
    *pods.RULES,
    *replication.RULES,
    *services.RULES,
    *config.RULES,
    *namespaces.RULES,
    *nodes.RULES,
    *volumes.RULES,
    *quota.RULES,
    *events.RULES,
    *components.RULES,
)
