"""Resolves bindings that got no response. They may have been made, so their pods keep their room until this is
known."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from actors import Clock
from orchestrator.client import requests
from orchestrator.client.cache import Cache
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Request, Response

if TYPE_CHECKING:
    from orchestrator.scheduler.outcome import Assignment

RETRY_SECONDS = 0.5
"""The delay before an unanswered binding is sent again."""
CREATED, NOT_FOUND = 201, 404


async def resolve_binding_results(
    client: Client, clock: Clock, nodes: Cache, assignments: Sequence[Assignment], bindings: Sequence[Request]
) -> list[int]:
    """The final HTTP status code of each assignment. Sends the bindings again until the API server answers. A pod that
    is on the requested node counts as bound, whichever request did it. A binding to a deleted node is not repeated."""
    pod_reads = [requests.get(PODS, *reversed(assignment.key.split("/"))) for assignment in assignments]
    while True:
        await clock.sleep(RETRY_SECONDS)
        repeated = [index for index, assignment in enumerate(assignments) if nodes.get_key(assignment.node) is not None]
        try:
            responses = await client.batch([bindings[index] for index in repeated])
            pods = await client.batch(pod_reads)
        except TransportError:
            continue
        codes = {index: response.code for index, response in zip(repeated, responses, strict=True)}
        return [
            CREATED if _is_bound(pods[index], assignment) else codes.get(index, NOT_FOUND)
            for index, assignment in enumerate(assignments)
        ]


def _is_bound(pod: Response, assignment: Assignment) -> bool:
    if pod.object is None:
        return False
    obj = pod.object.decode()
    bound: bool = obj["spec"].get("nodeName") == assignment.node and obj["metadata"]["uid"] == assignment.uid
    return bound
