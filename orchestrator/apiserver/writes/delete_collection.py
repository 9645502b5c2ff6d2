"""DELETE of a collection: each object that a list finds is deleted by a write of its own."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import EncodedObject, Object
from orchestrator.apiserver.call import Call, body_response
from orchestrator.apiserver.keys import split_key
from orchestrator.apiserver.reads.list import validate_list_options
from orchestrator.apiserver.reads.selection import parse_selectors
from orchestrator.apiserver.storage import StoreClient, to_encoded_object
from orchestrator.apiserver.versions import get_conversion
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
    reply = await storage.range(call.prefix, limit=call.options.limit, fields=selector.indexed)
    deletes: list[Call] = []
    matched_objects: list[EncodedObject] = []
    for value in reply.values:
        encoded = to_encoded_object(value)
        namespace, name = split_key(value.key)[2:]
        if (not selector.name or selector.name == name) and selector.matches(encoded):
            deletes.append(_build_delete_call(call, namespace, name, options))
            matched_objects.append(encoded)
    for response in await submit(deletes):
        if response.code >= 400 and response.code != 404:
            return response
    resource = call.resource
    body = {
        "kind": resource.list_kind,
        "apiVersion": resource.api_version,
        "metadata": {"resourceVersion": str(reply.revision)},
        "items": [_decode_list_item(encoded, resource) for encoded in matched_objects],
    }
    return body_response(body, 200, call.warnings)


def _build_delete_call(call: Call, namespace: str, name: str, options: Options) -> Call:
    request = call.request
    target = msgspec.structs.replace(request.target, namespace=namespace, name=name)
    delete_request = msgspec.structs.replace(request, verb=Verb.DELETE, target=target, options=options, body=b"")
    return Call(call.identity, delete_request, call.resource, call.now)


def _decode_list_item(encoded: EncodedObject, resource: Resource) -> Object:
    """A stored object in the requested version. Only the items of custom kinds have a kind and an apiVersion."""
    obj = encoded.decode()
    if (form := get_conversion(resource)) is not None:
        obj = form.from_stored(obj)
    if not isinstance(resource, CustomResource):
        obj.pop("kind", None)
        obj.pop("apiVersion", None)
    return obj
