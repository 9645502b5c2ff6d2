"""Carries the items of a long list from the API server to the HTTP server in several messages.

Encoding and decoding a message holds the event loop for a time that grows with the message's size. If a request names
an ``item_receiver``, the API server therefore sends a long list ahead in slices, and then a response without items.
"""

from collections.abc import Awaitable, Callable, Sequence
from itertools import accumulate

import msgspec

from actors import Context
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apiserver.offloading import iter_slices
from orchestrator.client.protocol import ApiRequest, ItemSlice, Response, Verb

LONG_LIST_BYTES = 1024 * 1024
LONG_LIST_ITEMS = 4096
"""A list that exceeds neither ``LONG_LIST_BYTES`` nor this count travels in its response."""
SLICE_SECONDS = 30.0
"""How long the receiver may take to accept one slice."""
LIST_VERBS = frozenset((Verb.LIST, Verb.WATCH, Verb.DELETECOLLECTION))
_SENT = EncodedObject(b"", b"", b"")


async def send_items_ahead(message: ApiRequest, items: list[EncodedObject]) -> None:
    """Move a long list to the request's receiver. Raises Timeout if the receiver no longer waits.

    Each slice is freed once it is sent, so that the receiver's copy of the next slice can take its memory.
    """
    if message.item_receiver is None or not _is_long(items):
        return
    (receiver, tag), sent = message.item_receiver, 0
    async for batch in iter_slices(items, EncodedObject.count_bytes):
        if not await receiver.ask(ItemSlice(tag, list(batch)), SLICE_SECONDS):
            raise errors.timeout("the client stopped waiting for the list")
        items[sent : sent + len(batch)] = [_SENT] * len(batch)
        sent += len(batch)
    items.clear()


def omit_sent_items(message: ApiRequest, response: Response) -> Response:
    """The response without its items, if ``send_items_ahead`` has sent a copy of their list."""
    if message.item_receiver is None or not _is_long(response.items):
        return response
    return msgspec.structs.replace(response, items=[])


def _is_long(items: Sequence[EncodedObject] | None) -> bool:
    if not items:
        return False
    sizes = accumulate(map(EncodedObject.count_bytes, items))
    return len(items) > LONG_LIST_ITEMS or any(size > LONG_LIST_BYTES for size in sizes)


class ItemCollector:
    """Reassembles long lists. The actor of ``context`` must pass each ``ItemSlice`` to ``add_slice``."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._items_by_tag: dict[str, list[EncodedObject]] = {}

    async def fetch_response(self, ask: Callable[[ApiRequest], Awaitable[Response]], message: ApiRequest) -> Response:
        """Send a request for one of ``LIST_VERBS`` with ``ask``, and return its response with all items."""
        # A counter would repeat after a restart of the actor, while slices for the earlier instance may still arrive.
        tag = f"{self._context.clock.time()}/{self._context.random.getrandbits(64)}"
        items = self._items_by_tag[tag] = []
        try:
            response = await ask(msgspec.structs.replace(message, item_receiver=(self._context.ref, tag)))
        finally:
            del self._items_by_tag[tag]
        return msgspec.structs.replace(response, items=items) if items and response.items is not None else response

    def add_slice(self, message: ItemSlice) -> bool:
        """Keep the items of a slice. Returns False if their request has ended."""
        items = self._items_by_tag.get(message.tag)
        if items is not None:
            items += message.items
        return items is not None
