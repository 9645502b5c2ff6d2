"""GET of one object."""

from orchestrator.apiserver.call import Call, stored_object_response
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.client.protocol import Response


async def get_object(storage: StoreClient, call: Call) -> Response:
    keys = [call.key]
    reply = storage.get_nowait(keys) or await storage.get(keys)
    value = reply.values[0]
    if value is None:
        raise call.not_found()
    return stored_object_response(to_encoded_object(value))
