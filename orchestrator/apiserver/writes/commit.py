"""Commits: the writes of a turn become one proposal to the store, and each write gets its own result.

Nothing else in the API server knows what the store responds: conflicts, retries and the leases of events are here. A
write that takes a cluster address or a node port is committed through ``allocation_guard``.
"""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial

from msgspec.structs import replace

from actors import Clock
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import EncodedObject
from orchestrator.apiserver.call import stored_object_response
from orchestrator.apiserver.cause import encode_cause
from orchestrator.apiserver.mirror import ObjectMirror
from orchestrator.apiserver.retention import EventLeases
from orchestrator.apiserver.storage import SideChanges, StoreClient, summarize_transaction
from orchestrator.apiserver.versions import convert_stored_object
from orchestrator.apiserver.writes.allocation_guard import AllocationGuard
from orchestrator.apiserver.writes.last_value_cache import LastValueCache
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Response, ResponseDetail
from orchestrator.store.protocol import Change, ChangeOutcome, ChangeResult

RETRY_SECONDS = 30.0
"""How long a write without a resourceVersion is retried after conflicts. This is half of upstream's request timeout of
one minute; the other half is left for other waits."""
MAX_NAME_ATTEMPTS = 8
"""The most generated names that a create tries, as upstream."""


class WriteCommitter:
    """Commits prepared writes to the store and responds to each write. Each server has one committer."""

    def __init__(
        self,
        storage: StoreClient,
        mirror: ObjectMirror,
        last_values: LastValueCache,
        leases: EventLeases,
        addresses: AllocationGuard,
        clock: Clock,
    ) -> None:
        self._storage = storage
        self._mirror = mirror
        self._last_values = last_values
        self._leases = leases
        self._clock = clock
        self._addresses = addresses
        self._keeps_values = True
        """Whether reading the store cost a message at the last commit. If not, nobody reads the last values."""

    @property
    def allocation_epoch(self) -> int:
        """How many times all Services were read from the store. Address and port reservations made at an earlier count
        are invalid."""
        return self._addresses.epoch

    def is_mirrored(self, resource: Resource) -> bool:
        """Whether the server keeps decoded copies of the resource's objects."""
        return self._mirror.is_mirrored(resource.group, resource.plural)

    async def commit(self, writes: Sequence[Write]) -> list[Write]:
        """Commit the writes and respond to them. Returns the writes that have to start again."""
        retries: list[Write] = []
        independent: list[Write] = []
        allocating: list[Write] = []
        for write in writes:
            if write.change is None or write.call.options.dry_run:
                response = _build_response(write, _get_uncommitted_result(write))
                is_remote_no_op = write.change is None and write.call.identity.remote
                write.respond(replace(response, changed_nothing=True) if is_remote_no_op else response)
            elif write.predecessor is not None and write.predecessor is not _find_last_write(independent, write.key):
                retries.append(write)  # the write that it builds on was refused, or is committed separately
            elif write.release_allocations is None:
                independent.append(write)
            else:
                allocating.append(write)
        if independent:
            retries += await self._commit_and_respond(independent, self._commit_independently)
        if allocating:
            retries += await self._commit_and_respond(allocating, self._commit_allocations)
        return retries

    async def commit_with_side_changes(self, write: Write, side: SideChanges) -> list[Write]:
        """Like ``commit``, for one write without a predecessor. Raises ``CompareFailed`` and leaves the write pending
        if a condition of ``side`` does not hold."""
        return await self._commit_and_respond([write], partial(self._commit_transaction, side))

    async def _commit_and_respond(
        self,
        writes: list[Write],
        commit: Callable[[list[Write], list[Change]], Awaitable[Sequence[ChangeResult | None]]],
    ) -> list[Write]:
        changes = [_attach_cause(write) for write in writes]
        try:
            results = await commit(writes, changes)
        except errors.StatusError as error:
            for write in writes:
                self._last_values.drop(write.key)
                write.reject(error)
            return []
        self._keeps_values = not self._storage.is_local
        return [
            write
            for write, change, result in zip(writes, changes, results, strict=True)
            if not self._handle_commit_result(write, change, result)
        ]

    async def _commit_independently(self, writes: list[Write], changes: list[Change]) -> Sequence[ChangeResult | None]:
        """Commit independent changes: a change can fail without the others. Changes to events get a lease."""
        changes[:] = await self._leases.attach(self._storage, changes, self._clock.monotonic())
        return await self._storage.commit(changes)

    async def _commit_allocations(self, writes: list[Write], changes: list[Change]) -> Sequence[ChangeResult | None]:
        return await self._addresses.commit([write.allocation_epoch for write in writes], changes)

    async def _commit_transaction(
        self, side: SideChanges, writes: list[Write], changes: list[Change]
    ) -> Sequence[ChangeResult | None]:
        if writes[0].release_allocations is not None:
            return [await self._addresses.commit_with_side_changes(writes[0].allocation_epoch, changes[0], side)]
        changes[:] = await self._leases.attach(self._storage, changes, self._clock.monotonic())
        return [summarize_transaction(await self._storage.commit_atomically([*changes, *side.changes], side.compares))]

    def _handle_commit_result(self, write: Write, change: Change, result: ChangeResult | None) -> bool:
        """Respond to the write according to the store's result. Returns False if the write has to start again. A
        ``result`` of None means that the change was not tried, or was rolled back."""
        if result is not None and result.outcome == ChangeOutcome.DONE:
            if write.marked_for_deletion is not None and change.parts is not None:
                self._last_values.drop(change.key)
                return False  # the deletionTimestamp is stored; the next attempt removes the pod
            write.release_allocations = None  # the stored object now owns the reserved addresses and ports
            self._complete_write(write, change, result.revision)
            return True
        if result is not None and result.outcome == ChangeOutcome.NO_SPACE:
            write.reject(errors.service_unavailable("the store is out of space: only deletes are taken"))
            return True
        self._last_values.drop(change.key)
        if write.name_generated and write.discarded_names + 1 >= MAX_NAME_ATTEMPTS:
            name = change.key.rpartition("/")[2]
            write.reject(errors.generate_name_conflict(write.resource.group, write.resource.plural, name))
        elif abs(self._clock.time() - write.call.now) > RETRY_SECONDS:
            write.reject(errors.timeout("request did not complete within the allotted timeout"))
        else:
            return False
        return True

    def _complete_write(self, write: Write, change: Change, revision: int) -> None:
        encoded = write.result
        if encoded is not None:
            encoded = EncodedObject(encoded.metadata, encoded.status, encoded.rest, revision)
        mirrored = write.plan.mirrored
        if change.parts is None:
            self._last_values.drop(change.key)
            if mirrored:
                self._mirror.drop(change.key, revision)
        elif encoded is not None:
            if self._keeps_values and not change.lease:
                self._last_values.record_commit(change, encoded, revision)
            if mirrored:
                self._mirror.put(change.key, encoded.parts(), revision)
        write.respond(_build_response(write, encoded))


def _find_last_write(writes: Sequence[Write], key: str) -> Write | None:
    return next((write for write in reversed(writes) if write.key == key), None)


def _build_response(write: Write, encoded: EncodedObject | None) -> Response:
    assert encoded is not None
    if write.converted_result is not None:
        encoded = EncodedObject(*write.converted_result.parts(), encoded.revision)
    code = 201 if write.change is not None and (write.change.expect == 0 or write.action.creates) else 200
    if write.call.request.want is ResponseDetail.REVISION:
        return Response(code, encoded.revision, warnings=tuple(write.call.warnings))
    response = None if write.action.build_response is None else write.action.build_response(write, encoded)
    return response or stored_object_response(
        convert_stored_object(write.plan.conversion, encoded), code, write.call.warnings
    )


def _get_uncommitted_result(write: Write) -> EncodedObject | None:
    """The result of a write that is not committed. The result of a dry run gets the object's current revision."""
    encoded, change = write.result, write.change
    if encoded is None or encoded.revision or change is None or not change.expect or write.action.creates:
        return encoded
    return EncodedObject(encoded.metadata, encoded.status, encoded.rest, change.expect)


def _attach_cause(write: Write) -> Change:
    """The change with its cause, which the store keeps beside the revision."""
    change, call = write.change, write.call
    assert change is not None
    assert write.collector is not None
    cause = encode_cause(write.collector.trace, write.actor or call.identity.user, call.request.cause)
    return Change(change.key, change.parts, change.expect, change.fields, change.lease, cause)
