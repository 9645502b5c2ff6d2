"""``podium rollout`` for Deployments, StatefulSets and DaemonSets.

In reading order: ``rollout`` (the subcommands), ``rollout_history`` (revisions).
"""
