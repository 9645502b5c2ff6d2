"""DELETE of a collection: each object that a list finds is deleted by a write of its own."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence

import msgspec

from orchestrator.api.custom.definition import CustomResource
from orchestrator.api.schema import Resource
from orchestrator.apimachinery.encoded import Encoded, Object
from orchestrator.apiserver.call import Call, answer
from orchestrator.apiserver.keys import split_key
from orchestrator.apiserver.reads.list import check_match
from orchestrator.apiserver.reads.selection import selection
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.versions import form_of
from orchestrator.apiserver.writes.delete import warn_of_orphans
from orchestrator.apiserver.writes.delete_options import delete_options
from orchestrator.client.protocol import Options, Response, Verb

SubmitAll = Callable[[Sequence[Call]], Awaitable[list[Response]]]
"""``Requests.submit_all``."""


async def delete_collection(storage: Storage, submit: SubmitAll, call: Call) -> Response:
    """Answers with the list of the deleted objects."""
    check_match(call)
    chosen = selection(call.resource, call.options)
    options = delete_options(call)
    warn_of_orphans(call, options)
    reply = await storage.range(call.prefix, limit=call.options.limit, fields=chosen.indexed)
    deletes: list[Call] = []
    found: list[Encoded] = []
    for value in reply.values:
        encoded = encoded_of(value)
        namespace, name = split_key(value.key)[2:]
        if (not chosen.name or chosen.name == name) and chosen.matches(encoded):
            deletes.append(_delete_of(call, namespace, name, options))
            found.append(encoded)
    for response in await submit(deletes):
        if response.code >= 400 and response.code != 404:
            return response
    resource = call.resource
    body = {
        "kind": resource.list_kind,
        "apiVersion": resource.api_version,
        "metadata": {"resourceVersion": str(reply.revision)},
        "items": [_item(encoded, resource) for encoded in found],
    }
    return answer(body, 200, call.warnings)


def _delete_of(call: Call, namespace: str, name: str, options: Options) -> Call:
    request = call.request
    target = msgspec.structs.replace(request.target, namespace=namespace, name=name)
    one = msgspec.structs.replace(request, verb=Verb.DELETE, target=target, options=options, body=b"")
    return Call(call.identity, one, call.resource, call.now)


def _item(encoded: Encoded, resource: Resource) -> Object:
    """A stored object in the requested version. Only the items of custom kinds have a kind and an apiVersion."""
    obj = encoded.decode()
    if (form := form_of(resource)) is not None:
        obj = form.read(obj)
    if not isinstance(resource, CustomResource):
        obj.pop("kind", None)
        obj.pop("apiVersion", None)
    return obj
