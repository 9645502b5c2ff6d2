"""The scheduler's requests to the API: bindings, pod statuses, claims and volumes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from orchestrator.api.volumes import BOUND_BY_CONTROLLER, SELECTED_NODE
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


def build_status_patch(namespace: str, name: str, uid: str, status: Object) -> Request:
    """A merge patch. The uid is a precondition, so that a new pod with the same name is not changed."""
    document: Object = {"metadata": {"uid": uid}, "status": status}
    return requests.patch(PODS, name, namespace, document, subresource="status", want=ResponseDetail.REVISION)


def build_nomination_patch(key: str, uid: str, node: str) -> Request:
    """Sets the pod's ``nominatedNodeName``, or clears the field if ``node`` is empty."""
    namespace, _, name = key.partition("/")
    return build_status_patch(namespace, name, uid, {"nominatedNodeName": node or None})


def build_unschedulable_status(
    status: Object, generation: int, unschedulable: UnschedulablePod, now: str
) -> Object | None:
    """The patch for the status of an unschedulable pod; None if the status already says so."""
    condition = build_condition("PodScheduled", "False", unschedulable.reason, unschedulable.message, now, generation)
    change: Object = {}
    for existing in status.get("conditions") or ():
        if existing["type"] == "PodScheduled":
            same = all(existing.get(name) == condition[name] for name in COMPARED_FIELDS)
            if existing.get("status") == "False":
                condition["lastTransitionTime"] = existing.get("lastTransitionTime", now)
            break
    else:
        same = False
    if not same:
        change["conditions"] = replace_condition(status.get("conditions"), condition)
    if unschedulable.nominated is not None and unschedulable.nominated != status.get("nominatedNodeName", ""):
        change["nominatedNodeName"] = unschedulable.nominated or None
    return change or None


COMPARED_FIELDS = ("status", "reason", "message", "observedGeneration")


def build_condition(kind: str, status: str, reason: str, message: str, now: str, generation: int) -> Object:
    fields = dict(zip(COMPARED_FIELDS, (status, reason, message, generation), strict=True))
    return {"type": kind, **fields, "lastTransitionTime": now}


def replace_condition(conditions: Sequence[Object] | None, condition: Object) -> list[Object]:
    """The conditions with this one added or replaced. The list must be complete, since a merge patch replaces lists."""
    return [existing for existing in conditions or () if existing["type"] != condition["type"]] + [condition]
