"""Tells the store which changes are heartbeats of nodes, and whether its disk has room."""

from pathlib import Path

import msgspec

from orchestrator.apiserver.keys import object_key
from orchestrator.cluster.host.disk_reserve import DiskReserve
from orchestrator.cluster.identities import build_node_identity
from orchestrator.kubelet.node.objects import LEASE_NAMESPACE
from orchestrator.store.disk import DiskPolicy
from orchestrator.store.protocol import Change

NODE_LEASE_PREFIX = object_key("coordination.k8s.io", "leases", LEASE_NAMESPACE, "")


def build_disk_policy(data_dir: Path) -> DiskPolicy:
    return DiskPolicy(is_node_heartbeat, DiskReserve(data_dir).check_room)


def is_node_heartbeat(change: Change) -> bool:
    """Whether a node updates its own Lease. A change of the same Lease by any other user is no heartbeat."""
    if not (change.key.startswith(NODE_LEASE_PREFIX) and change.parts and change.expect and change.cause):
        return False
    writer: str = msgspec.msgpack.decode(change.cause)[0]
    return writer == build_node_identity(change.key.removeprefix(NODE_LEASE_PREFIX)).user
