"""``componentstatuses``: the deprecated health report, made on request and never stored.

It has the store, under the name of kube-apiserver's first etcd server. The scheduler and the controllers are actors
without a health endpoint, which the API server knows nothing about.
"""

from orchestrator.apimachinery.encoded import EncodedObject, encode
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.call import Call, stored_object_response
from orchestrator.apiserver.reads.selection import parse_selectors
from orchestrator.apiserver.storage import StoreClient
from orchestrator.client.protocol import Response, Verb

PLURAL = "componentstatuses"
STORE = "etcd-0"


async def serve_component_statuses(storage: StoreClient, call: Call) -> Response:
    """Serve a get or list of ComponentStatuses."""
    if call.verb == Verb.GET:
        if call.name != STORE:
            raise call.not_found()
        return stored_object_response(await _check_store_health(storage, call))
    selectors, store_status = parse_selectors(call.resource, call.options), await _check_store_health(storage, call)
    return Response(
        200, items=[store_status] if selectors.name in ("", STORE) and selectors.matches(store_status) else []
    )


async def _check_store_health(storage: StoreClient, call: Call) -> EncodedObject:
    condition = {"type": "Healthy", "status": "True", "message": "ok"}
    try:
        await storage.range(call.prefix, limit=1)
    except StatusError as error:
        condition = {"type": "Healthy", "status": "False", "message": str(error)}
    component_status = {
        "apiVersion": "v1",
        "kind": "ComponentStatus",
        "metadata": {"name": STORE},
        "conditions": [condition],
    }
    return encode(component_status, 0)
