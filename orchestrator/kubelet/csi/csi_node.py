"""Tells the cluster which CSI drivers a node has: CSINode, and the node's labels and annotation."""

import asyncio
import json
from collections.abc import Callable

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.kinds import CSIDRIVERS, CSINODES, NODES
from orchestrator.kubelet.runtime.errors import RuntimeFailure

NODE_ID_ANNOTATION = "csi.volume.kubernetes.io/nodeid"
"""The Node annotation that maps each CSI driver to the driver's ID for this node, in JSON."""
MAX_VOLUMES = 2**31 - 1


class CsiNodeWriter:
    """Records a node's CSI drivers in its CSINode and Node objects. Methods raise the client's errors."""

    def __init__(self, client: Client, node: str) -> None:
        self._client = client
        self._node = node
        self._lock = asyncio.Lock()

    async def add_driver(self, driver: str, node_id: str, topology: dict[str, str], limit: int) -> None:
        """Record a driver. Raises ``RuntimeFailure`` if its topology contradicts the node's labels."""
        entry = build_driver_entry(driver, node_id, topology, limit)
        async with self._lock:
            node = await self._client.get(NODES, self._node)
            labels = node["metadata"].get("labels") or {}
            for key, value in topology.items():
                if labels.get(key, value) != value:
                    text = f"the driver's topology says {key}={value}, the node's label {key}={labels[key]}"
                    raise RuntimeFailure("FailedRegistration", text)
            change = build_node_id_patch(node, lambda ids: {**ids, driver: node_id}) | {"labels": topology}
            if any(
                not values.items() <= (node["metadata"].get(field) or {}).items() for field, values in change.items()
            ):
                await self._client.patch(NODES, self._node, document={"metadata": change})
            csi_node = await self._get_or_create_csi_node(node)
            others = [existing for existing in csi_node["spec"].get("drivers") or () if existing["name"] != driver]
            if entry not in (csi_node["spec"].get("drivers") or ()):
                if len(others) != len(csi_node["spec"].get("drivers") or ()):
                    csi_node = await self._write_drivers(
                        csi_node, others
                    )  # The entry of a driver cannot be changed, only replaced.
                await self._write_drivers(csi_node, [*others, entry])

    async def fetch_limit_update_seconds(self, driver: str) -> int:
        """The period in which the driver wants its volume limit refreshed; 0 means never."""
        try:
            csi_driver = await self._client.get(CSIDRIVERS, driver)
        except StatusError as error:
            if error.code != 404:
                raise
            return 0
        return int(csi_driver["spec"].get("nodeAllocatableUpdatePeriodSeconds") or 0)

    async def set_volume_limit(self, driver: str, limit: int) -> None:
        async with self._lock:
            csi_node = await self._client.get(CSINODES, self._node)
            drivers = csi_node["spec"].get("drivers") or []
            updated = [_replace_limit(entry, limit) if entry["name"] == driver else entry for entry in drivers]
            if updated != drivers:
                await self._write_drivers(csi_node, updated)

    async def remove_driver(self, driver: str) -> None:
        async with self._lock:
            node = await self._client.get(NODES, self._node)
            csi_node = await self._get_or_create_csi_node(node)
            drivers = csi_node["spec"].get("drivers") or []
            others = [entry for entry in drivers if entry["name"] != driver]
            if others != drivers:
                await self._write_drivers(csi_node, others)
            change = build_node_id_patch(
                node, lambda ids: {name: node_id for name, node_id in ids.items() if name != driver}
            )
            await self._client.patch(NODES, self._node, document={"metadata": change})

    async def set_volumes_in_use(self, volumes: list[str]) -> None:
        """Set the Node's ``volumesInUse``, which keeps these volumes from being detached."""
        if ((await self._client.get(NODES, self._node)).get("status") or {}).get("volumesInUse") == volumes:
            return
        document = {"status": {"volumesInUse": volumes or None}}
        await self._client.patch(NODES, self._node, document=document, subresource="status")

    async def _get_or_create_csi_node(self, node: Object) -> Object:
        """The node's CSINode, which is created if it is missing."""
        try:
            return await self._client.get(CSINODES, self._node)
        except StatusError as error:
            if error.code != 404:
                raise
        owner = {"apiVersion": "v1", "kind": "Node", "name": self._node, "uid": node["metadata"]["uid"]}
        metadata = {"name": self._node, "ownerReferences": [owner]}
        csi_node = {"apiVersion": "storage.k8s.io/v1", "kind": "CSINode", "metadata": metadata, "spec": {"drivers": []}}
        return await self._client.create(CSINODES, csi_node)

    async def _write_drivers(self, csi_node: Object, drivers: list[Object]) -> Object:
        metadata = {"resourceVersion": csi_node["metadata"]["resourceVersion"]}
        return await self._client.patch(
            CSINODES, self._node, document={"metadata": metadata, "spec": {"drivers": drivers}}
        )


def build_driver_entry(driver: str, node_id: str, topology: dict[str, str], limit: int) -> Object:
    """The driver in ``CSINode.spec.drivers``. A ``limit`` of 0 means none."""
    entry: Object = {"name": driver, "nodeID": node_id, "topologyKeys": sorted(topology) or None}
    return _replace_limit(entry, limit)


def _replace_limit(entry: Object, limit: int) -> Object:
    allocatable = {"count": min(limit, MAX_VOLUMES)} if limit > 0 else None
    return {key: value for key, value in (entry | {"allocatable": allocatable}).items() if value is not None}


def build_node_id_patch(node: Object, change: Callable[[dict[str, str]], dict[str, str]]) -> Object:
    """The metadata patch that applies ``change`` to the annotation with the node's ID for each CSI driver."""
    text = (node["metadata"].get("annotations") or {}).get(NODE_ID_ANNOTATION)
    ids = change(json.loads(text) if text else {})
    return {
        "annotations": {NODE_ID_ANNOTATION: json.dumps(ids, separators=(",", ":"), sort_keys=True) if ids else None}
    }
