"""The scheduler's requests to the API: bindings, pod statuses, claims and volumes."""

from typing import TYPE_CHECKING

from orchestrator.api.volumes import BOUND_BY_CONTROLLER, SELECTED_NODE
from orchestrator.apimachinery import conditions
from orchestrator.apimachinery.encoded import Object
from orchestrator.client import requests
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PERSISTENTVOLUMECLAIMS, PERSISTENTVOLUMES, PODS
from orchestrator.client.protocol import Request, Response, ResponseDetail

if TYPE_CHECKING:
    from orchestrator.scheduler.outcome import Assignment, UnschedulablePod
    from orchestrator.scheduler.volumes.info import ClaimInfo, VolumeInfo

NO_RESPONSE = 0
"""Status code of a request that got no response."""


async def send_batch(client: Client, batch: list[Request]) -> list[Response]:
    try:
        return await client.batch(batch)
    except TransportError:
        return [Response(NO_RESPONSE)] * len(batch)


def has_succeeded(response: Response) -> bool:
    return 200 <= response.code < 300


def build_binding_request(assignment: Assignment, *, copies_topology: bool = True) -> Request:
    namespace, _, name = assignment.key.partition("/")
    body: Object = {
        "apiVersion": "v1",
        "kind": "Binding",
        "metadata": {"name": name, "namespace": namespace, "uid": assignment.uid},
        "target": {"apiVersion": "v1", "kind": "Node", "name": assignment.node},
    }
    if assignment.topology and copies_topology:
        body["metadata"]["labels"] = dict(assignment.topology)
    return requests.create_sub(PODS, name, namespace, "binding", body)


def build_reserve_volume_patch(volume: VolumeInfo, claim: ClaimInfo) -> Request:
    reference = {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "namespace": claim.namespace,
        "name": claim.name,
        "uid": claim.uid,
        "resourceVersion": str(claim.revision),
    }
    metadata: Object = {"resourceVersion": str(volume.revision)}
    if not volume.claim:
        metadata["annotations"] = {BOUND_BY_CONTROLLER: "yes"}
    document: Object = {"metadata": metadata, "spec": {"claimRef": reference}}
    return requests.patch(PERSISTENTVOLUMES, volume.name, "", document, want=ResponseDetail.REVISION)


def build_selected_node_patch(claim: ClaimInfo, node: str) -> Request:
    metadata = {"uid": claim.uid, "annotations": {SELECTED_NODE: node}}
    return requests.patch(
        PERSISTENTVOLUMECLAIMS, claim.name, claim.namespace, {"metadata": metadata}, want=ResponseDetail.REVISION
    )


def build_nomination_patch(key: str, uid: str, node: str) -> Request:
    """Sets the pod's ``nominatedNodeName``, or clears the field if ``node`` is empty."""
    namespace, _, name = key.partition("/")
    return requests.patch_status(PODS, name, namespace, uid, {"nominatedNodeName": node or None})


def build_unschedulable_status(
    status: Object, generation: int, unschedulable: UnschedulablePod, now: str
) -> Object | None:
    """The patch for the status of an unschedulable pod; None if the status already says so."""
    condition = build_condition("PodScheduled", "False", unschedulable.reason, unschedulable.message, now, generation)
    current = status.get("conditions") or []
    change = {} if conditions.put(current, condition) == current else conditions.build_patch(current, condition)
    if unschedulable.nominated is not None and unschedulable.nominated != status.get("nominatedNodeName", ""):
        change["nominatedNodeName"] = unschedulable.nominated or None
    return change or None


def build_condition(kind: str, status: str, reason: str, message: str, now: str, generation: int) -> Object:
    fields = {"status": status, "reason": reason, "message": message, "observedGeneration": generation}
    return {"type": kind, **fields, "lastTransitionTime": now}
