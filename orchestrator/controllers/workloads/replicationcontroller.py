"""ReplicationController: the same controller as for ReplicaSets, for the older kind."""

from orchestrator.client.kinds import REPLICATIONCONTROLLERS
from orchestrator.controllers.workloads.replicaset import ReplicaSetController


class ReplicationManager(ReplicaSetController, kind=REPLICATIONCONTROLLERS):
    """Creates and deletes the pods of ReplicationControllers."""
