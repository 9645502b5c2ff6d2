"""LIST, page by page. Objects are decoded only where a selector needs it."""

from orchestrator.api.custom.definition import CustomResource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apimachinery.limits import is_decimal, is_int64
from orchestrator.apimachinery.quoting import quote
from orchestrator.apiserver.call import Call
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.reads.paging import PagePosition, decode_continue_token, encode_continue_token
from orchestrator.apiserver.reads.selection import RequestSelectors, parse_selectors
from orchestrator.apiserver.storage import COMPACTED_LIST, INEXACT, StoreClient, to_encoded_object
from orchestrator.client.protocol import Response
from orchestrator.store.mvcc.fields import fields_match

PAGE_OF_SELECTED = 1000
"""The most keys per store read while a list with a limit searches for objects that match its selectors."""


async def list_objects(storage: StoreClient, call: Call) -> Response:
    validate_list_options(call)
    selectors = parse_selectors(call.resource, call.options)
    page = _get_start_page(call)
    try:
        if selectors.name:
            return await list_by_name(storage, call, selectors, page.revision)
        if call.options.limit and not selectors.matches_everything:
            return await _list_filtered_page(storage, call, selectors, page, call.options.limit)
        return await list_page(storage, call, selectors, page, call.options.limit)
    except errors.StatusError as error:
        if error.reason != "Expired":
            raise
        raise (
            _build_expired_error(call, page) if call.options.continue_token else errors.expired(COMPACTED_LIST)
        ) from error


def validate_list_options(call: Call) -> None:
    """Check the options that exclude each other. Raises BadRequest, Invalid."""
    options = call.options
    if options.send_initial_events is not None:
        raise invalid_options_error("sendInitialEvents: Forbidden: sendInitialEvents is forbidden for list")
    text, match = options.resource_version, options.resource_version_match
    if text and not is_int64(text):
        raise errors.bad_request(f"invalid resource version: {format_unparsable_version(text)}")
    message = ""
    if match and not text:
        message = (
            "resourceVersionMatch: Forbidden: resourceVersionMatch is forbidden unless resourceVersion is provided"
        )
    elif match and options.continue_token:
        message = "resourceVersionMatch: Forbidden: resourceVersionMatch is forbidden when continue is provided"
    elif match and match not in ("Exact", "NotOlderThan"):
        message = (
            f'resourceVersionMatch: Unsupported value: {quote(match)}: supported values: "Exact", "NotOlderThan", ""'
        )
    elif match == "Exact" and text == "0":
        message = 'resourceVersionMatch: Forbidden: resourceVersionMatch "exact" is forbidden for resourceVersion "0"'
    if message:
        raise invalid_options_error(message)


def format_unparsable_version(text: str) -> str:
    """The error text for a resourceVersion that is not a number, or is too large."""
    cause = "value out of range" if is_decimal(text) else "invalid syntax"
    return f"resourceVersion: Invalid value: {quote(text)}: strconv.ParseUint: parsing {quote(text)}: {cause}"


def invalid_options_error(message: str) -> errors.StatusError:
    field, _, text = message.partition(": ")
    reason = "FieldValueNotSupported" if text.startswith("Unsupported") else "FieldValueForbidden"
    details = {
        "group": "meta.k8s.io",
        "kind": "ListOptions",
        "causes": [{"reason": reason, "message": text, "field": field}],
    }
    return errors.status(422, "Invalid", f'ListOptions.meta.k8s.io "" is invalid: {message}', details)


def _get_start_page(call: Call) -> PagePosition:
    options = call.options
    if options.continue_token:
        if options.resource_version not in ("", "0"):
            raise errors.bad_request("specifying resource version is not allowed when using continue")
        page = decode_continue_token(options.continue_token, call.prefix)
        return PagePosition(max(page.revision, 0), page.after)
    exact = options.resource_version_match == "Exact" or (
        options.limit and options.resource_version_match != "NotOlderThan"
    )
    requested = int(options.resource_version or 0)
    return PagePosition(requested if exact else 0, "")


async def list_page(
    storage: StoreClient, call: Call, selectors: RequestSelectors, page: PagePosition, limit: int
) -> Response:
    """Read at most ``limit`` objects, or all for 0, and select among them."""
    from_now = not page.revision and not page.after
    if from_now and (unchanged := await confirm_unchanged(storage, call, selectors)) is not None:
        _require_not_older(call, unchanged.revision)
        return unchanged
    reply = await storage.range(
        call.prefix,
        after=page.after,
        limit=limit,
        revision=page.revision,
        fields=selectors.indexed,
        max_bytes=call.options.max_bytes,
    )
    _require_not_older(call, reply.revision)
    if reply.more and len(reply.values) != limit:  # ``max_bytes`` has ended the reply.
        if selectors.matches_everything:
            raise _build_size_error(call)
        return await _list_filtered_page(storage, call, selectors, page, limit)
    items = await selectors.select_objects(reply.values)
    if not reply.more:
        stamp = stamp_list(call, reply.compute_stamp()) if from_now else None
        return Response(200, reply.revision, items=items, stamp=stamp)
    token = encode_continue_token(reply.revision, reply.values[-1].key, call.prefix)
    remaining = None if selectors.indexed or not reply.count else reply.count - len(reply.values)
    return Response(200, reply.revision, items=items, continue_token=token, remaining=remaining)


async def confirm_unchanged(storage: StoreClient, call: Call, selectors: RequestSelectors) -> Response | None:
    """A response without items if the caller's copy of the list is current; else None."""
    if call.options.unless is None:
        return None
    current = await storage.read_range_stamp(call.prefix, selectors.indexed)
    if stamp_list(call, current.compute_stamp()) != call.options.unless:
        return None
    return Response(200, current.revision, items=[], stamp=call.options.unless)


def stamp_list(call: Call, stored: tuple[int, int]) -> tuple[int, int] | None:
    """The stamp of a list whose stored values have the stamp ``stored``. None if a webhook converts the objects.

    Custom objects also change with their definition. At an equal count, both revisions can only have risen, so their
    sum shows a change of either.
    """
    resource = call.resource
    if not isinstance(resource, CustomResource):
        return stored
    count, revision = stored
    return (count, revision + resource.definition_revision) if resource.webhook is None else None


def _require_not_older(call: Call, revision: int) -> None:
    requested = int(call.options.resource_version or 0)
    if requested > revision:
        raise errors.too_large_resource_version(requested, revision)


async def _list_filtered_page(
    storage: StoreClient, call: Call, selectors: RequestSelectors, page: PagePosition, limit: int
) -> Response:
    """Read until the page is full or the list ends."""
    max_bytes, last_key, size = call.options.max_bytes, "", 0
    items: list[EncodedObject] = []
    revision, after = page.revision, page.after
    read_limit = min(limit + 1, PAGE_OF_SELECTED) if limit > 0 else PAGE_OF_SELECTED
    while True:
        reply = await storage.range(
            call.prefix, after=after, limit=read_limit, revision=revision, fields=selectors.indexed, max_bytes=max_bytes
        )
        _require_not_older(call, reply.revision)
        revision = reply.revision
        for value in await selectors.select_values(reply.values):
            if limit and len(items) == limit:
                token = encode_continue_token(revision, last_key, call.prefix)
                return Response(200, revision, items=items, continue_token=token)
            items.append(to_encoded_object(value))
            last_key, size = value.key, size + items[-1].count_bytes()
            if 0 < max_bytes < size:
                raise _build_size_error(call)
        if not reply.more:
            return Response(200, revision, items=items)
        after, read_limit = reply.values[-1].key, min(2 * read_limit, PAGE_OF_SELECTED)


async def list_by_name(storage: StoreClient, call: Call, selectors: RequestSelectors, revision: int = 0) -> Response:
    """Serve a list that selects one name. It reads a single key, unless it covers all namespaces."""
    if call.resource.namespaced and not call.namespace:
        fields, max_bytes = selectors.indexed_with_name, call.options.max_bytes
        reply = await storage.range(call.prefix, revision=revision, fields=fields, max_bytes=max_bytes)
        if reply.more:
            raise _build_size_error(call)
        return Response(200, reply.revision, items=await selectors.select_objects(reply.values))
    key = object_key(call.resource.group, call.resource.plural, call.namespace, selectors.name)
    get_reply = await storage.get([key], revision)
    value = get_reply.values[0]
    items = [to_encoded_object(value)] if value is not None and fields_match(selectors.indexed, value) else []
    return Response(200, get_reply.revision, items=[item for item in items if selectors.matches(item)])


def _build_size_error(call: Call) -> errors.StatusError:
    return errors.too_large(f"the list has more than {call.options.max_bytes} bytes")


def _build_expired_error(call: Call, page: PagePosition) -> errors.StatusError:
    """The error 410 with a token that continues after the same key at the current revision."""
    error = errors.expired(INEXACT)
    token = encode_continue_token(-1, page.after.removesuffix("\0"), call.prefix)
    error.status["metadata"] = {"continue": token}
    return error
