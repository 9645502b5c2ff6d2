"""WATCH: the store sends its frames directly to the subscriber.

Label selectors and fields without an index need a filter, a child actor between the two. If the watch begins with the
current state, the response contains the objects, and the frames continue from their revision. A watch over HTTPS that
begins at a revision has no credit at first, because the HTTP server decides when its backlog is encoded.
"""

from collections.abc import Awaitable, Callable

import msgspec

from actors import Ref, temporary
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.limits import is_int64
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.reads.filtering import FilteredWatch
from orchestrator.apiserver.reads.list import (
    format_unparsable_version,
    invalid_options_error,
    list_by_name,
    list_page,
)
from orchestrator.apiserver.reads.paging import PagePosition
from orchestrator.apiserver.reads.selection import RequestSelectors, parse_selectors
from orchestrator.apiserver.storage import StoreClient
from orchestrator.apiserver.versions import get_conversion
from orchestrator.client.protocol import Options, Response
from orchestrator.store.protocol import DEFAULT_WATCH_CREDIT, Watch, WatchFrame

Spawn = Callable[..., Awaitable[Ref[WatchFrame]]]
"""The type of the server's ``context.spawn``, which starts a child actor."""


async def start_watch(storage: StoreClient, spawn: Spawn, call: Call) -> Response:
    if call.subscriber is None:
        raise errors.bad_request("a watch needs a subscriber for its events")
    validate_watch_options(call)
    selectors = parse_selectors(call.resource, call.options)
    if call.name:
        selectors = RequestSelectors(
            selectors.resource, selectors.labels, selectors.fields, call.name, selectors.indexed
        )
    version = call.options.resource_version
    if version and not is_int64(version):
        raise errors.bad_request(format_unparsable_version(version))
    if starts_with_current_state(call.options):
        return await _watch_with_initial_state(storage, spawn, call, selectors)
    granted = await _start_store_watch(storage, spawn, call, selectors, int(version or 0))
    return Response(200, granted[1], watch=granted[0])


def starts_with_current_state(options: Options) -> bool:
    requested = options.send_initial_events
    return options.resource_version in ("", "0") if requested is None else requested


def validate_watch_options(call: Call) -> None:
    options = call.options
    match, reason = options.resource_version_match, ""
    if options.send_initial_events is not None and match != "NotOlderThan":
        reason = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"
    elif match and options.send_initial_events is None:
        reason = "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided"
    elif match and options.continue_token:
        reason = "resourceVersionMatch is forbidden when continue is provided"
    if reason:
        raise invalid_options_error(f"resourceVersionMatch: Forbidden: {reason}")


async def _watch_with_initial_state(
    storage: StoreClient, spawn: Spawn, call: Call, selectors: RequestSelectors
) -> Response:
    """The current objects, and a watch from their revision."""
    state = await _read_initial_state(storage, call, selectors)
    revision = state.revision
    requested = int(call.options.resource_version or 0)
    if requested > revision:
        raise errors.too_large_resource_version(requested, revision)
    granted, _ = await _start_store_watch(storage, spawn, call, selectors, revision)
    return msgspec.structs.replace(state, watch=granted)


async def _read_initial_state(storage: StoreClient, call: Call, selectors: RequestSelectors) -> Response:
    if selectors.name:
        return await list_by_name(storage, call, selectors)
    return await list_page(storage, call, selectors, PagePosition(0, ""), limit=0)


def _build_object_key(call: Call, selectors: RequestSelectors) -> str:
    return object_key(call.resource.group, call.resource.plural, call.namespace, selectors.name)


async def _start_store_watch(
    storage: StoreClient, spawn: Spawn, call: Call, selectors: RequestSelectors, revision: int
) -> tuple[int, int]:
    """Start the watch. Returns its id and its first revision."""
    subscriber = call.subscriber
    assert subscriber is not None
    by_name = selectors.name and (call.namespace or not call.resource.namespaced)
    key = _build_object_key(call, selectors) if by_name else ""
    prefix = "" if by_name else call.prefix
    conversion = get_conversion(call.resource)
    if conversion is None and not storage.converts and selectors.matches_everything and (by_name or not selectors.name):
        watch_request = _build_watch_request(call, subscriber, prefix, key, revision, selectors)
        reply = await storage.watch(watch_request)
        return reply.watch, reply.revision
    child = await spawn(
        FilteredWatch, subscriber, selectors, storage, conversion, call.identity.remote, restart=temporary
    )
    watch_request = _build_watch_request(call, child, prefix, key, revision, selectors, previous=True)
    reply = await storage.watch(watch_request)
    return reply.watch, reply.revision


def _build_watch_request(
    call: Call,
    subscriber: Ref[WatchFrame],
    prefix: str,
    key: str,
    revision: int,
    selectors: RequestSelectors,
    previous: bool = False,
) -> Watch:
    return Watch(
        subscriber,
        prefix,
        key,
        revision,
        selectors.indexed if key else selectors.indexed_with_name,
        previous=previous,
        progress=call.options.allow_bookmarks,
        credit=0 if call.identity.remote and not starts_with_current_state(call.options) else DEFAULT_WATCH_CREDIT,
        tag=call.tag,
        repeats=not call.identity.remote,  # Over HTTPS, the end of the connection shows the end of the watch.
    )
