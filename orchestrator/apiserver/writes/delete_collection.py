"""DELETE of a collection: each object that a list finds is deleted by a write of its own."""

from collections.abc import Awaitable, Callable, Sequence

import msgspec

from orchestrator.apiserver.call import Call
from orchestrator.apiserver.keys import split_key
from orchestrator.apiserver.offloading import iter_slices
from orchestrator.apiserver.reads.list import validate_list_options
from orchestrator.apiserver.reads.selection import parse_selectors
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.writes.delete import warn_of_orphans
from orchestrator.apiserver.writes.delete_options import parse_delete_options
from orchestrator.client.protocol import Options, Response, Verb

SubmitAll = Callable[[Sequence[Call]], Awaitable[list[Response]]]
"""``RequestDispatcher.submit_all``."""


async def delete_collection(storage: StoreClient, submit: SubmitAll, call: Call) -> Response:
    """Delete every object that the request selects, and respond with the list of the deleted objects."""
    validate_list_options(call)
    selector = parse_selectors(call.resource, call.options)
    options = parse_delete_options(call)
    warn_of_orphans(call, options)
    reply = await storage.range(call.prefix, limit=call.options.limit, fields=selector.indexed_with_name)
    values = await selector.select_values(reply.values)
    failure: Response | None = None
    async for batch in iter_slices(values, lambda value: sum(map(len, value.parts))):
        responses = await submit([_build_delete_call(call, value.key, options) for value in batch])
        failure = failure or next(
            (response for response in responses if response.code >= 400 and response.code != 404), None
        )
    items = [to_encoded_object(value) for value in values]
    return failure or Response(200, reply.revision, items=items, warnings=tuple(call.warnings))


def _build_delete_call(call: Call, key: str, options: Options) -> Call:
    namespace, name = split_key(key)[2:]
    request = call.request
    target = msgspec.structs.replace(request.target, namespace=namespace, name=name)
    delete_request = msgspec.structs.replace(request, verb=Verb.DELETE, target=target, options=options, body=b"")
    return Call(call.identity, delete_request, call.resource, call.now)
