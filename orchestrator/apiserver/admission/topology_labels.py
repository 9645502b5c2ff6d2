"""PodTopologyLabels: copies a node's zone and region labels to a pod that is created on that node or bound to it.

The cluster's own scheduler already has the nodes in its cache and puts the labels into its bindings, which saves a read
of the node for each pod.
"""

from orchestrator.api.schema import Resource
from orchestrator.apimachinery.meta import TOPOLOGY_LABELS
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.write import Operation, Write
from orchestrator.store.protocol import Value

SCHEDULER_USER = "system:kube-scheduler"


def may_assign_node(operation: Operation, resource: Resource, subresource: str) -> bool:
    is_pod_write = resource.kind == "Pod" and not resource.group and operation in (Operation.CREATE, Operation.UPDATE)
    return is_pod_write and subresource in ("", "binding")


class PodTopologyLabels:
    """A write leaves the queue only if reading the node needs a message to the store."""

    def __init__(self, storage: StoreClient) -> None:
        self._storage = storage

    def copy_from_local_store(self, write: Write) -> None:
        if (key := _find_node_key(write)) and (reply := self._storage.get_nowait([key])) is not None:
            _copy_labels(reply.values[0], write)

    def needs_remote_read(self, write: Write) -> bool:
        return bool(_find_node_key(write)) and self._storage.get_nowait(()) is None

    async def copy_from_remote_store(self, write: Write) -> None:
        if self.needs_remote_read(write):
            _copy_labels((await self._storage.get([_find_node_key(write)])).values[0], write)


def _find_node_key(write: Write) -> str:
    """The store key of the node whose labels the write needs; "" if the write needs none."""
    assert write.new is not None
    if write.call.subresource:
        identity, target = write.call.identity, write.new["target"]
        is_own_scheduler = identity.user == SCHEDULER_USER and not identity.remote
        name = target["name"] if target.get("kind") == "Node" and not is_own_scheduler else ""
    else:
        name = (write.new.get("spec") or {}).get("nodeName") if write.old is None else ""
    return object_key("", "nodes", "", name) if name else ""


def _copy_labels(node: Value | None, write: Write) -> None:
    assert write.new is not None
    write.cache_key = None  # The result depends on the node, so it must not become a template for equal writes.
    node_labels = {} if node is None else to_encoded_object(node).decode_metadata().get("labels") or {}
    if topology := {key: node_labels[key] for key in TOPOLOGY_LABELS if key in node_labels}:
        metadata = write.new.setdefault("metadata", {})
        metadata["labels"] = (metadata.get("labels") or {}) | topology
