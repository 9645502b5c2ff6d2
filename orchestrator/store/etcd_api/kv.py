"""etcd's range, put and compaction requests, on top of the store's protocol.

Puts that arrive on any connection while a batch is pending form the next one. Each is an independent change with its
own revision and its own error.
"""

import asyncio
from collections.abc import Callable

from actors import Ref
from orchestrator.store.etcd_api.errors import (
    COMPACTED,
    INVALID_ARGUMENT,
    KEY_MISSING,
    NO_LEASE,
    NO_SPACE,
    NOT_FOUND,
    OUT_OF_RANGE,
    RESOURCE_EXHAUSTED,
    GatewayError,
    to_gateway_error,
)
from orchestrator.store.etcd_api.messages import CompactionRequest, PutRequest, RangeRequest, parse_enum
from orchestrator.store.etcd_api.ranges import KeyRange, decode_key, parse_key_range
from orchestrator.store.etcd_api.responses import FIRST_REVISION, Json, ResponseHeader, encode_key_values, to_proto_json
from orchestrator.store.protocol import (
    Batch,
    BatchReply,
    Change,
    ChangeOutcome,
    ChangeResult,
    Compact,
    Get,
    Range,
    StoreRequest,
    StoreStatus,
    Value,
)

SORT_ORDERS = ("NONE", "ASCEND", "DESCEND")
SORT_TARGETS = ("KEY", "VERSION", "CREATE", "MOD", "VALUE")
MAX_BATCH = 512
"""The most puts in one batch. This limits how long the store is busy with a batch."""
MAX_PENDING_BATCHES = 2
"""The maximum number of pending batches: one is being written to disk, and the other waits behind it."""
MIN_OVERLAP_PUTS = 32
"""A second batch is sent only if this many puts wait. Fewer puts wait for the first batch and share the next fsync."""
MAX_EXPECTED = 64
MAX_TURNS = 16
"""The maximum number of event loop iterations (some 10 µs each) to wait for more puts from the last batch's clients."""
ASK_SECONDS = 30.0
BEFORE_ALL = -1
"""Stands for the revision of the empty store in a read, because revision 0 means the current one."""
SORT_KEYS = {
    "VERSION": lambda value: value.version,
    "CREATE": lambda value: value.create_revision,
    "MOD": lambda value: value.mod_revision,
    "VALUE": lambda value: b"".join(value.parts),
    "KEY": lambda value: value.key,
}

PutCallback = Callable[[BatchReply | GatewayError, int], None]


class PutBatcher:
    """The waiting puts, which a few tasks send to the store in batches. None is sent while ``exclusive`` is held."""

    def __init__(self, store: Ref[StoreRequest]) -> None:
        self._store = store
        self._waiting: list[tuple[Change, PutCallback]] = []
        # Set when a batch may be sent.
        self._wake = asyncio.Event()
        self._batches_in_flight = 0
        # How many puts to expect soon: one from each client of the last batch, and those that arrived meanwhile.
        self._expected = 1
        self.exclusive = asyncio.Lock()

    def put(self, change: Change, callback: PutCallback) -> None:
        """Calls ``callback`` with the reply and the change's position in it, or with an error."""
        self._waiting.append((change, callback))
        self._wake_if_ready()

    async def run_batch_loop(self) -> None:
        while True:
            await self._wake.wait()
            if not self._can_send_batch():
                # The same put woke the other ``run_batch_loop`` task, which has already taken it.
                self._wake.clear()
                continue
            self._batches_in_flight += 1
            if self.exclusive.locked():
                async with self.exclusive:
                    pass
            await self._wait_for_more_puts()
            batch, self._waiting = self._waiting[:MAX_BATCH], self._waiting[MAX_BATCH:]
            self._wake.clear()
            self._wake_if_ready()
            try:
                if batch:
                    await self._commit_batch(batch)
            finally:
                self._expected = min(len(batch) + len(self._waiting), MAX_EXPECTED)
                self._batches_in_flight -= 1
                self._wake_if_ready()

    def _can_send_batch(self) -> bool:
        """Whether a batch may be sent: the first one, or a second one if enough puts wait."""
        return bool(self._waiting) and (not self._batches_in_flight or len(self._waiting) >= MIN_OVERLAP_PUTS)

    def _wake_if_ready(self) -> None:
        if self._can_send_batch():
            self._wake.set()

    async def _wait_for_more_puts(self) -> None:
        """Waits briefly for more puts: clients that were answered together send their next requests together."""
        for _ in range(MAX_TURNS):
            if len(self._waiting) >= self._expected:
                return
            await asyncio.sleep(0)

    async def _commit_batch(self, batch: list[tuple[Change, PutCallback]]) -> None:
        reply: BatchReply | GatewayError
        try:
            reply = await self._store.ask(Batch([change for change, _ in batch]), ASK_SECONDS)
        except Exception as error:
            reply = to_gateway_error(error)
        for index, (_, callback) in enumerate(batch):
            callback(reply, index)


def error_for_result(result: ChangeResult) -> GatewayError | None:
    """The error for a change that was refused; None if it was done."""
    match result.outcome:
        case ChangeOutcome.DONE:
            return None
        case ChangeOutcome.NO_SPACE:
            return GatewayError(RESOURCE_EXHAUSTED, NO_SPACE)
        case ChangeOutcome.NO_LEASE:
            return GatewayError(NOT_FOUND, NO_LEASE)
        case _:
            return GatewayError(INVALID_ARGUMENT, f"etcdserver: {result.outcome.name.lower()}")


def put_to_change(put: PutRequest) -> Change:
    """An unconditional put."""
    if not put.key:
        raise GatewayError(INVALID_ARGUMENT, KEY_MISSING)
    return Change(decode_key(put.key), (put.value,), lease=put.lease)


class RangeReader:
    """Reads ranges of the store."""

    def __init__(self, store: Ref[StoreRequest], header: ResponseHeader) -> None:
        self._store = store
        self._header = header

    async def read_range(self, request: RangeRequest) -> Json:
        key_range = parse_key_range(request.key, request.range_end)
        revision = to_read_revision(request.revision)
        values, count, current = await self.read_values(
            key_range, revision, read_all=needs_all_values(request), limit=request.limit
        )
        if request.revision:
            current = (await self._store.ask(StoreStatus(), ASK_SECONDS)).revision
        return {"header": self._header.at_revision(current), **build_range_response(request, values, count)}

    async def read_values(
        self, key_range: KeyRange, revision: int = 0, *, read_all: bool = True, limit: int = 0
    ) -> tuple[list[Value], int, int]:
        """The values in a range (the first ``limit`` unless ``read_all``), how many it has, and the revision read."""
        if revision == BEFORE_ALL:
            status = await self._store.ask(StoreStatus(), ASK_SECONDS)
            if status.compacted:
                raise GatewayError(OUT_OF_RANGE, COMPACTED)
            return [], 0, status.revision
        if key_range.single:
            get_reply = await self._store.ask(Get([key_range.start], revision), ASK_SECONDS)
            values = [value for value in get_reply.values if value is not None]
            return values, len(values), get_reply.revision
        page_limit = 0 if read_all else max(0, limit)
        query = Range(key_range.prefix, key_range.after, page_limit, revision, before=key_range.before)
        reply = await self._store.ask(query, ASK_SECONDS)
        return [value for value in reply.values if value.key >= key_range.start], reply.count, reply.revision

    async def compact(self, request: CompactionRequest) -> Json:
        if request.revision <= 0:
            raise GatewayError(OUT_OF_RANGE, COMPACTED)
        await self._store.ask(Compact(request.revision - FIRST_REVISION), ASK_SECONDS)
        status = await self._store.ask(StoreStatus(), ASK_SECONDS)
        return {"header": self._header.at_revision(status.revision)}


def to_read_revision(etcd_revision: int) -> int:
    """Converts a revision of etcd to one of the store. 0 or less means the current one, as 0 does in the store."""
    if etcd_revision <= 0:
        return 0
    return etcd_revision - FIRST_REVISION or BEFORE_ALL


def needs_all_values(request: RangeRequest) -> bool:
    """Whether the request needs more than the first values in order of keys, because it sorts or filters."""
    order = parse_enum(request.sort_order, SORT_ORDERS, "sort_order")
    target = parse_enum(request.sort_target, SORT_TARGETS, "sort_target")
    filtered = request.min_mod_revision or request.max_mod_revision
    return bool(filtered or request.min_create_revision or request.max_create_revision or target or order == 2)


def build_range_response(request: RangeRequest, values: list[Value], count: int) -> Json:
    """The body of the response, from all values in the range or from the first ``limit``."""
    if request.count_only:
        return to_proto_json(count=count)
    values = [value for value in values if _matches_revision_filters(request, value)]
    order = parse_enum(request.sort_order, SORT_ORDERS, "sort_order")
    target = SORT_TARGETS[parse_enum(request.sort_target, SORT_TARGETS, "sort_target")]
    if order == 2 or (target != "KEY" and (order or target)):
        values = sorted(values, key=SORT_KEYS[target], reverse=order == 2)
    more = False
    if request.limit > 0:
        more = count > request.limit if not needs_all_values(request) else len(values) > request.limit
        values = values[: request.limit]
    return to_proto_json(kvs=encode_key_values(values, keys_only=request.keys_only), more=more, count=count)


def _matches_revision_filters(request: RangeRequest, value: Value) -> bool:
    mod, create = value.mod_revision + FIRST_REVISION, value.create_revision + FIRST_REVISION
    if request.min_mod_revision and mod < request.min_mod_revision:
        return False
    if request.max_mod_revision and mod > request.max_mod_revision:
        return False
    if request.min_create_revision and create < request.min_create_revision:
        return False
    return not (request.max_create_revision and create > request.max_create_revision)
