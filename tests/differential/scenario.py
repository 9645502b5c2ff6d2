"""A scenario is plain data, so a recording stays valid when the generator changes."""

from typing import Any

import msgspec

from orchestrator.client import kinds

Object = dict[str, Any]
NODE_LETTERS = "abc"
SCENARIO_LABEL = "example.com/scenario"
"""Marks the cluster-scoped objects of a scenario. Its pods select their nodes by this label."""
COMPARED_KINDS = (
    kinds.DEPLOYMENTS,
    kinds.REPLICASETS,
    kinds.REPLICATIONCONTROLLERS,
    kinds.STATEFULSETS,
    kinds.DAEMONSETS,
    kinds.CONTROLLERREVISIONS,
    kinds.CRONJOBS,
    kinds.JOBS,
    kinds.PODS,
    kinds.PODDISRUPTIONBUDGETS,
    kinds.RESOURCEQUOTAS,
    kinds.PERSISTENTVOLUMECLAIMS,
    kinds.PERSISTENTVOLUMES,
    kinds.ENDPOINTSLICES,
    kinds.CONFIGMAPS,
    kinds.NODES,
    kinds.EVENTS,
)
KINDS = {kind.kind: kind for kind in (*COMPARED_KINDS, kinds.NAMESPACES, kinds.SERVICES, kinds.STORAGECLASSES)}


class Step(msgspec.Struct, frozen=True, omit_defaults=True):
    """What a user does at once. Each action has the name of a method of ``actions.User`` under the key ``do``."""

    title: str
    actions: list[Object]
    wait_seconds: float = 0.0
    """How long the timers and periodic loops that this step starts may take."""
    ends_in_daemon_rollout: bool = False
    """Whether a DaemonSet may stay partly updated. Kubernetes updates its nodes in random order."""


class Scenario(msgspec.Struct, frozen=True, omit_defaults=True):
    seed: int
    steps: list[Step]
    timer_seconds: float = 0.0
    """How long a timer may take that any change can start, such as a short progress deadline."""

    @property
    def namespace(self) -> str:
        return format_namespace(self.seed)


def format_namespace(seed: int) -> str:
    """The namespace of a scenario. The names of its cluster-scoped objects begin with this name and a hyphen."""
    return f"s{seed}"
