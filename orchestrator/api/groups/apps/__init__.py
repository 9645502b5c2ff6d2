"""The rules of the API group ``apps``, a module for each kind. Pure.

``workload`` has what ``deployment``, ``replica_set``, ``daemon_set`` and ``stateful_set`` share;
``controller_revision`` is the history of the last two. Pod templates are validated in ``api.pod``.
"""

from orchestrator.api.groups.apps import controller_revision, daemon_set, deployment, replica_set, stateful_set
from orchestrator.api.groups.apps.daemon_set import TEMPLATE_GENERATION, set_daemon_set_defaults, validate_daemon_set
from orchestrator.api.groups.apps.deployment import set_deployment_defaults, validate_deployment
from orchestrator.api.groups.apps.replica_set import set_replica_set_defaults, validate_replica_set
from orchestrator.api.groups.apps.stateful_set import set_stateful_set_defaults, validate_stateful_set

__all__ = [
    "RULES",
    "TEMPLATE_GENERATION",
    "set_daemon_set_defaults",
    "set_deployment_defaults",
    "set_replica_set_defaults",
    "set_stateful_set_defaults",
    "validate_daemon_set",
    "validate_deployment",
    "validate_replica_set",
    "validate_stateful_set",
]

RULES = (*deployment.RULES, *replica_set.RULES, *daemon_set.RULES, *stateful_set.RULES, *controller_revision.RULES)
