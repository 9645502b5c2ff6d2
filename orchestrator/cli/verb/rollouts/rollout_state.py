"""The progress of a rollout, by the rule that ``Cluster.wait`` uses too."""

from orchestrator.api.rollout_state import get_rollout_state as get_rollout_state
