"""``componentstatuses``: the deprecated health report, made on request and never stored.

It has the store, under the name of kube-apiserver's first etcd server. The scheduler and the controllers are actors
without a health endpoint, which the API server knows nothing about.
"""

from __future__ import annotations

from orchestrator.apimachinery.encoded import Encoded, encode
from orchestrator.apimachinery.errors import StatusError
from orchestrator.apiserver.call import Call, stored
from orchestrator.apiserver.reads.selection import selection
from orchestrator.apiserver.storage import Storage
from orchestrator.client.protocol import Response, Verb

PLURAL = "componentstatuses"
STORE = "etcd-0"


async def component_statuses(storage: Storage, call: Call) -> Response:
    """Get or list."""
    if call.verb == Verb.GET:
        if call.name != STORE:
            raise call.not_found()
        return stored(await _of_store(storage, call))
    chosen, found = selection(call.resource, call.options), await _of_store(storage, call)
    return Response(200, items=[found] if chosen.name in ("", STORE) and chosen.matches(found) else [])


async def _of_store(storage: Storage, call: Call) -> Encoded:
    condition = {"type": "Healthy", "status": "True", "message": "ok"}
    try:
        await storage.range(call.prefix, limit=1)
    except StatusError as error:
        condition = {"type": "Healthy", "status": "False", "message": str(error)}
    made = {"apiVersion": "v1", "kind": "ComponentStatus", "metadata": {"name": STORE}, "conditions": [condition]}
    return encode(made, 0)
