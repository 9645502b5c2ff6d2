"""WATCH: the store sends its frames directly to the subscriber.

Label selectors and fields without an index need a filter, a child actor between the two. If the watch begins with the
current state, the response contains the objects, and the frames continue from their revision.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from actors import Ref, temporary
from orchestrator.apimachinery import errors
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.reads.filtering import FilteredWatch
from orchestrator.apiserver.reads.list import invalid_options, list_named, unparsable
from orchestrator.apiserver.reads.selection import Selection, selection
from orchestrator.apiserver.storage import Storage, encoded_of
from orchestrator.apiserver.versions import form_of
from orchestrator.client.protocol import Response
from orchestrator.store.protocol import Watch, WatchFrame

Spawn = Callable[..., Awaitable[Ref[WatchFrame]]]
"""The type of the server's ``context.spawn``, which starts a child actor."""


async def watch(storage: Storage, spawn: Spawn, call: Call) -> Response:
    if call.subscriber is None:
        raise errors.bad_request("a watch needs a subscriber for its events")
    check_options(call)
    chosen = selection(call.resource, call.options)
    if call.name:
        chosen = Selection(chosen.resource, chosen.labels, chosen.fields, call.name, chosen.indexed)
    version = call.options.resource_version
    if version and not version.isdecimal():
        raise errors.bad_request(unparsable(version))
    if call.options.send_initial_events or version in ("", "0"):
        return await _with_state(storage, spawn, call, chosen)
    granted = await _grant(storage, spawn, call, chosen, int(version))
    return Response(200, granted[1], watch=granted[0])


def check_options(call: Call) -> None:
    options = call.options
    if options.send_initial_events and options.resource_version_match != "NotOlderThan":
        raise invalid_options(
            "resourceVersionMatch: Forbidden: sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"
        )
    if options.resource_version_match and not options.send_initial_events:
        raise invalid_options("resourceVersionMatch: Forbidden: resourceVersionMatch is forbidden for watch")


async def _with_state(storage: Storage, spawn: Spawn, call: Call, chosen: Selection) -> Response:
    """The current objects, and a watch from their revision."""
    if chosen.name:
        named = await list_named(storage, call, chosen)
        revision, items = named.revision, named.items or []
    else:
        reply = await storage.range(call.prefix, fields=chosen.indexed)
        revision, items = reply.revision, [encoded_of(value) for value in reply.values]
        if not chosen.everything:
            items = [item for item in items if chosen.matches(item)]
    asked = int(call.options.resource_version or 0)
    if asked > revision:
        raise errors.too_large_resource_version(asked, revision)
    granted, _ = await _grant(storage, spawn, call, chosen, revision)
    return Response(200, revision, items=items, watch=granted)


def _key(call: Call, chosen: Selection) -> str:
    return object_key(call.resource.group, call.resource.plural, call.namespace, chosen.name)


async def _grant(storage: Storage, spawn: Spawn, call: Call, chosen: Selection, revision: int) -> tuple[int, int]:
    """Start the watch. Returns its id and its first revision."""
    subscriber = call.subscriber
    assert subscriber is not None
    by_name = chosen.name and (call.namespace or not call.resource.namespaced)
    key = _key(call, chosen) if by_name else ""
    prefix = "" if by_name else call.prefix
    form = form_of(call.resource)
    if form is None and not storage.converts and chosen.everything and (by_name or not chosen.name):
        asked = _watch(call, subscriber, prefix, key, revision, chosen)
        reply = await storage.watch(asked)
        return reply.watch, reply.revision
    child = await spawn(FilteredWatch, subscriber, chosen, storage, form, restart=temporary)
    asked = _watch(call, child, prefix, key, revision, chosen, previous=True)
    reply = await storage.watch(asked)
    return reply.watch, reply.revision


def _watch(
    call: Call,
    subscriber: Ref[WatchFrame],
    prefix: str,
    key: str,
    revision: int,
    chosen: Selection,
    previous: bool = False,
) -> Watch:
    return Watch(
        subscriber,
        prefix,
        key,
        revision,
        chosen.indexed,
        previous=previous,
        progress=call.options.allow_bookmarks,
        tag=call.tag,
        repeats=not call.identity.remote,  # Over HTTPS, the end of the connection shows the end of the watch.
    )
