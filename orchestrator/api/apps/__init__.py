"""The rules of the API group ``apps``, a module for each kind. Pure.

``workload`` has what ``deployment``, ``replica_set``, ``daemon_set`` and ``stateful_set`` share;
``controller_revision`` is the history of the last two. Pod templates are validated in ``core``.
"""

from __future__ import annotations

from orchestrator.api.apps import controller_revision, daemon_set, deployment, replica_set, stateful_set
from orchestrator.api.apps.daemon_set import TEMPLATE_COUNT, check_daemon_set, default_daemon_set
from orchestrator.api.apps.deployment import check_deployment, default_deployment
from orchestrator.api.apps.replica_set import check_replica_set, default_replica_set
from orchestrator.api.apps.stateful_set import check_stateful_set, default_stateful_set

__all__ = [
    "RULES",
    "TEMPLATE_COUNT",
    "check_daemon_set",
    "check_deployment",
    "check_replica_set",
    "check_stateful_set",
    "default_daemon_set",
    "default_deployment",
    "default_replica_set",
    "default_stateful_set",
]

RULES = (*deployment.RULES, *replica_set.RULES, *daemon_set.RULES, *stateful_set.RULES, *controller_revision.RULES)
