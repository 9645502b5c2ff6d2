"""Client of the store actor. Raises ``StatusError`` for everything that the store refuses."""

import asyncio
from collections.abc import Awaitable, Mapping, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from actors import AskTimeout, Down, MailboxFull, Ref, Refused
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.store.local_access import KeyReader, LocalAccess
from orchestrator.store.protocol import (
    MAX_BATCH_OPS,
    Batch,
    Change,
    ChangeOutcome,
    ChangeResult,
    Compare,
    Get,
    GetReply,
    LeaseGrant,
    LeaseKeepAlive,
    LeaseRevoke,
    Range,
    RangeReply,
    StoreRequest,
    Txn,
    Value,
    Watch,
    WatchControl,
    WatchReply,
    name_derived_field,
)

STORE_SECONDS = 30.0
"""How long the store may take to answer; then the request fails with a timeout."""

RANGE_SLICE_BYTES = 1024 * 1024
"""The size of one reply of the store to a range. The next reply reuses the memory of its message."""

NO_LEASE = "lease"
"""The error code for a lease that has expired or was revoked."""


COMPACTED = "The resourceVersion for the provided watch is too old."
COMPACTED_LIST = "The resourceVersion for the provided list is too old."
INEXACT = (
    "The provided continue parameter is too old to display a consistent list result. You can start a new list "
    "without the continue parameter, or use the continue token in this response to retrieve the remainder of the "
    "results. Continuing with the provided token results in an inconsistent list - objects that were created, "
    "modified, or deleted between the time the first chunk was returned and now may show up in the list."
)


class CompareFailed(Exception):
    """A write changed nothing, because a condition of its ``SideChanges`` did not hold."""


class SideChanges(NamedTuple):
    """Changes of other objects that are committed in one transaction with a write, and their conditions."""

    compares: Sequence[Compare] = ()
    changes: Sequence[Change] = ()


def summarize_transaction(results: Sequence[ChangeResult]) -> ChangeResult:
    """The first failure, or else the result of the first change. Raises ``CompareFailed`` if there are no results."""
    if not results:
        raise CompareFailed
    return next((result for result in results if result.outcome is not ChangeOutcome.DONE), results[0])


class StoreClient:
    """The operations of the store."""

    converts = False
    """Whether what is read was converted by a webhook (``conversion.reading``)."""

    def __init__(self, store: Ref[StoreRequest], local: LocalAccess[KeyReader] | None = None) -> None:
        self._store = store
        self._local = local or LocalAccess()

    @property
    def store(self) -> Ref[StoreRequest]:
        return self._store

    async def convert_values(self, values: Sequence[Value]) -> Sequence[Value]:
        """Convert values from a watch as a read would convert them. This base class returns them unchanged."""
        return values

    @property
    def is_local(self) -> bool:
        """Whether ``get_nowait`` has an answer."""
        return self.get_nowait(()) is not None

    def get_nowait(self, keys: Sequence[str]) -> GetReply | None:
        """The current values, if the store runs in this process and needs no other member to read them; else None."""
        reader = self._local.reader
        return None if reader is None else reader(keys)

    async def get(self, keys: Sequence[str], revision: int = 0) -> GetReply:
        return await self._await_reply(self._store.ask(Get(list(keys), revision), STORE_SECONDS))

    async def range(
        self,
        prefix: str,
        *,
        after: str = "",
        limit: int = 0,
        revision: int = 0,
        fields: Mapping[str, str] | None = None,
        count_only: bool = False,
        max_bytes: int = 0,
    ) -> RangeReply:
        """Read a range at one revision. A long range takes several messages, so that other tasks run meanwhile.

        With ``max_bytes``, the reply ends at about that size.
        """
        request = Range(prefix, after, limit, revision, dict(fields or {}), count_only, counted=not fields)
        if count_only:
            return await self._read_range(request)
        first = await self._read_range(replace(request, max_bytes=max_bytes or RANGE_SLICE_BYTES))
        if max_bytes or not first.more:
            return first
        try:
            return await self._read_remaining_slices(request, first)
        except errors.StatusError as error:
            if revision or error.reason != "Expired":
                raise
        # The first slice's revision was compacted meanwhile. A read in one message cannot lose that race again.
        return await self._read_range(request)

    async def _read_remaining_slices(self, request: Range, first: RangeReply) -> RangeReply:
        values, more = list(first.values), first.more
        request = replace(request, revision=first.revision, counted=False, max_bytes=RANGE_SLICE_BYTES)
        while more and len(values) != request.limit:
            limit = request.limit and request.limit - len(values)
            reply = await self._read_range(replace(request, after=values[-1].key, limit=limit))
            values += reply.values
            more = reply.more
        return replace(first, values=values, more=more, count=first.count if more else len(values))

    async def _read_range(self, request: Range) -> RangeReply:
        while True:
            reply = await self._await_reply(self._store.ask(request, STORE_SECONDS))
            if reply.values or not reply.more:
                return reply
            await asyncio.tasks.sleep(0)  # The store builds an index in steps.

    async def read_range_stamp(self, prefix: str, fields: Mapping[str, str]) -> RangeReply:
        """The stamp of a range (its number of values and their highest mod revision), read without the values."""
        return await self._read_range(Range(prefix, fields=dict(fields), stamp_only=True))

    async def commit(self, changes: Sequence[Change]) -> list[ChangeResult]:
        """Make independent changes. Returns their results in order."""
        results: list[ChangeResult] = []
        for start in range(0, len(changes), MAX_BATCH_OPS):
            part = list(changes[start : start + MAX_BATCH_OPS])
            reply = await self._await_reply(self._store.ask(Batch(part), STORE_SECONDS))
            results.extend(reply.results)
        return results

    async def commit_atomically(
        self, changes: Sequence[Change], compares: Sequence[Compare] = ()
    ) -> list[ChangeResult]:
        """Make all changes at one revision, or none. Changes that cause a failure have an outcome other than DONE.

        There are no results if one of ``compares`` does not hold.
        """
        return (await self._await_reply(self._store.ask(Txn(list(compares), list(changes)), STORE_SECONDS))).results

    async def grant_lease(self, ttl_seconds: float) -> int:
        """Create a lease."""
        return (await self._await_reply(self._store.ask(LeaseGrant(ttl_seconds), STORE_SECONDS))).lease

    async def keep_alive(self, lease: int) -> bool:
        """Renew the lease. False: it has ended."""
        return await self._await_reply(self._renew_lease(lease))

    async def _renew_lease(self, lease: int) -> bool:
        try:
            await self._store.ask(LeaseKeepAlive(lease), STORE_SECONDS)
        except Refused as refused:
            if refused.code != NO_LEASE:
                raise
            return False
        return True

    async def revoke_lease(self, lease: int) -> None:
        await self._await_reply(self._store.ask(LeaseRevoke(lease), STORE_SECONDS))

    async def watch(self, watch: Watch) -> WatchReply:
        return await self._await_reply(self._store.ask(watch, STORE_SECONDS))

    async def tell(self, message: WatchControl) -> None:
        await self._store.tell(message)

    async def _await_reply[R](self, reply: Awaitable[R]) -> R:
        try:
            return await reply
        except Refused as refused:
            raise translate_store_error(refused) from refused
        except AskTimeout as timeout:
            raise errors.timeout("request did not complete within the allotted timeout") from timeout
        except (Down, MailboxFull) as error:
            raise errors.service_unavailable(f"the store does not answer: {error}") from error


class MetadataStoreClient(StoreClient):
    """A ``StoreClient`` whose ranges have only the metadata of each object."""

    async def _read_range(self, request: Range) -> RangeReply:
        return await super()._read_range(replace(request, first_part_only=True))


def translate_store_error(refused: Refused) -> errors.StatusError:
    """The ``StatusError`` for an error of the store."""
    if refused.code == "compacted":
        return errors.expired(COMPACTED)
    if refused.code == "future":
        requested, current = parse_error_revisions(refused)
        return errors.too_large_resource_version(requested, current)
    if refused.detail == "too large":
        return errors.too_large(refused.message)
    return errors.service_unavailable(f"the store refused: {refused.message}")


def parse_error_revisions(refused: Refused) -> tuple[int, int]:
    """The requested and the current revision in an error of the store; zeros if it does not name them."""
    detail = refused.detail
    if isinstance(detail, Mapping):
        return int(detail.get("asked", 0)), int(detail.get("current", 0))
    if isinstance(detail, (list, tuple)) and len(detail) == 2:
        return int(detail[0]), int(detail[1])
    return 0, 0


def to_encoded_object(value: Value) -> EncodedObject:
    """The object of a stored value."""
    metadata, status, rest = value.parts
    return EncodedObject(metadata, status, rest, value.mod_revision)


def name_object_field(path: str, key: str = "") -> str:
    """The derived field for a path in an object, such as ``status.phase``, or for a key of the map at that path."""
    section, _, rest = path.partition(".")
    part = {"metadata": 0, "status": 1}.get(section)
    return name_derived_field(2, path, key) if part is None else name_derived_field(part, rest, key)


def name_label_field(label: str) -> str:
    return name_object_field("metadata.labels", label)
