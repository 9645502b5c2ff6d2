"""Creates pods in batches that grow, so that a quota or a webhook that refuses all pods gets few requests."""

from orchestrator.client.kinds import PODS
from orchestrator.client.protocol import Request, Response
from orchestrator.controllers.framework.reconciler import Reconciler

FIRST_BATCH_PODS = 8
GROWTH_FACTOR = 8
"""kube-controller-manager begins with one pod and doubles. Larger batches need fewer writes to the disk."""


async def create_pods(controller: Reconciler, key: str, creates: list[Request]) -> list[Response]:
    """Return the responses of the requests that were sent. No batch follows a batch with a refusal."""
    responses: list[Response] = []
    size = FIRST_BATCH_PODS
    while len(responses) < len(creates) and all(response.code < 400 for response in responses):
        responses += await controller.write(key, PODS, creates[len(responses) : len(responses) + size])
        size *= GROWTH_FACTOR
    return responses
