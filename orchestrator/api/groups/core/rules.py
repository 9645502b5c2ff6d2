"""Collects the rules of all kinds of the core group."""

from orchestrator.api.groups.core import (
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
