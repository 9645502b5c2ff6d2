"""Commits: the writes of a turn become one proposal to the store, and each write gets its own result.

Nothing else in the API server knows what the store answers: conflicts, retries, the leases of events, and the guard of
cluster addresses and node ports are here.

**Addresses.** The addresses and ports in use are read from the mirrored Services (``special.allocator``), but Services
that another server has just written may be missing there. So a write that takes an address or a port is committed in
one transaction with ``GUARD``, at the revision up to which this server knows all Services. When another server was
faster the transaction fails, the Services are read again, and the write starts again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

import msgspec

from actors import Clock
from orchestrator.api.schema import Resource
from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Encoded
from orchestrator.apiserver.call import stored
from orchestrator.apiserver.cause import cause_of
from orchestrator.apiserver.keys import resource_prefix
from orchestrator.apiserver.mirror import Mirror
from orchestrator.apiserver.retention import EventLeases
from orchestrator.apiserver.storage import Storage
from orchestrator.apiserver.versions import read_as
from orchestrator.apiserver.writes.known import Known
from orchestrator.apiserver.writes.write import Write
from orchestrator.client.protocol import Response, Want
from orchestrator.store.protocol import Change, Outcome, Result

RETRY_SECONDS = 30.0
"""How long a write without a resourceVersion is retried after conflicts. This is half of upstream's request timeout of
one minute; the other half is left for other waits."""
MAX_NAMES = 8
"""The most generated names that a create tries, as upstream."""
GUARD = "ranges/services"
"""The key whose revision is that of the last write that took a cluster address or a node port."""
UNKNOWN = -1


class Commits:
    """One per server."""

    def __init__(self, storage: Storage, mirror: Mirror, known: Known, leases: EventLeases, clock: Clock) -> None:
        self._storage = storage
        self._mirror = mirror
        self._known = known
        self._leases = leases
        self._clock = clock
        self._addresses = AddressRanges(storage, mirror)

    @property
    def view(self) -> int:
        """How many times all Services were read from the store. Address and port reservations made at an earlier count
        are invalid."""
        return self._addresses.view

    def mirrors(self, resource: Resource) -> bool:
        """Whether the server keeps decoded copies of the resource's objects."""
        return self._mirror.mirrors(resource.group, resource.plural)

    async def commit(self, writes: Sequence[Write]) -> list[Write]:
        """Commit and answer. Returns the writes that have to start again."""
        again: list[Write] = []
        plain: list[Write] = []
        taking: list[Write] = []
        for write in writes:
            if write.change is None or write.call.options.dry_run:
                write.answer(_response(write, _unchanged(write)))
            elif write.before is not None and write.before is not _last(plain, write.key):
                again.append(write)  # the write that it builds on was refused, or is committed separately
            elif write.release is None:
                plain.append(write)
            else:
                taking.append(write)
        if plain:
            again += await self._send(plain, self._each)
        if taking:
            again += await self._send(taking, self._guarded)
        return again

    async def put(self, changes: Sequence[Change], actor: str) -> bool:
        """Commit the server's own changes, each conditional on its revision. Returns whether all succeeded.

        Afterwards the mirror has the current state of these objects.
        """
        why = cause_of(None, actor)
        caused = [msgspec.structs.replace(change, cause=why) for change in changes]
        results = await self._storage.commit(caused)
        for value in (await self._storage.get([change.key for change in changes])).values:
            if value is not None:
                self._known.put(value)
                self._mirror.put(value.key, value.parts, value.mod_revision)
        return all(result.outcome == Outcome.DONE for result in results)

    async def _send(
        self,
        writes: list[Write],
        commit: Callable[[list[Write], list[Change]], Awaitable[Sequence[Result | None]]],
    ) -> list[Write]:
        changes = [_caused(write) for write in writes]
        try:
            results = await commit(writes, changes)
        except errors.StatusError as error:
            for write in writes:
                self._known.drop(write.key)
                write.refuse(error)
            return []
        return [
            write
            for write, change, result in zip(writes, changes, results, strict=True)
            if not self._settled(write, change, result)
        ]

    async def _each(self, writes: list[Write], changes: list[Change]) -> Sequence[Result | None]:
        """Independent changes: one can fail without the others. Changes to events get a lease."""
        changes[:] = await self._leases.attach(self._storage, changes, self._clock.time())
        return await self._storage.commit(changes)

    async def _guarded(self, writes: list[Write], changes: list[Change]) -> Sequence[Result | None]:
        return await self._addresses.commit([write.view for write in writes], changes)

    def _settled(self, write: Write, change: Change, result: Result | None) -> bool:
        """Answer the write. False: it has to start again. ``result`` None: it was not tried, or rolled back."""
        if result is not None and result.outcome == Outcome.DONE:
            if write.marked is not None and change.parts is not None:
                self._known.drop(change.key)
                return False  # the deletionTimestamp is stored; the next attempt removes the pod
            write.release = None  # the stored object now owns the reserved addresses and ports
            self._done(write, change, result.revision)
            return True
        if result is not None and result.outcome == Outcome.NO_SPACE:
            write.refuse(errors.service_unavailable("the store is out of space: only deletes are taken"))
            return True
        self._known.drop(change.key)
        if write.generated and write.names + 1 >= MAX_NAMES:
            name = change.key.rpartition("/")[2]
            write.refuse(errors.generate_name_conflict(write.resource.group, write.resource.plural, name))
        elif self._clock.time() - write.call.now > RETRY_SECONDS:
            write.refuse(errors.timeout("request did not complete within the allotted timeout"))
        else:
            return False
        return True

    def _done(self, write: Write, change: Change, revision: int) -> None:
        encoded = write.result
        if encoded is not None:
            encoded = Encoded(encoded.metadata, encoded.status, encoded.rest, revision)
        mirrored = write.plan.mirrored
        if change.parts is None:
            self._known.drop(change.key)
            if mirrored:
                self._mirror.drop(change.key, revision)
        elif encoded is not None:
            if not change.lease:
                self._known.wrote(change, encoded, revision)
            if mirrored:
                self._mirror.put(change.key, encoded.parts(), revision)
        write.answer(_response(write, encoded))


def _last(writes: Sequence[Write], key: str) -> Write | None:
    return next((write for write in reversed(writes) if write.key == key), None)


def _response(write: Write, encoded: Encoded | None) -> Response:
    assert encoded is not None
    if write.shown is not None:
        encoded = Encoded(*write.shown.parts(), encoded.revision)
    code = 201 if write.change is not None and (write.change.expect == 0 or write.action.creates) else 200
    if write.call.request.want is Want.REVISION:
        return Response(code, encoded.revision, warnings=tuple(write.call.warnings))
    response = None if write.action.respond is None else write.action.respond(write, encoded)
    return response or stored(read_as(write.plan.form, encoded), code, write.call.warnings)


def _unchanged(write: Write) -> Encoded | None:
    """The result of a write that is not committed. The result of a dry run gets the object's current revision."""
    encoded, change = write.result, write.change
    if encoded is None or encoded.revision or change is None or not change.expect or write.action.creates:
        return encoded
    return Encoded(encoded.metadata, encoded.status, encoded.rest, change.expect)


def _caused(write: Write) -> Change:
    """The change with its cause, which the store keeps beside the revision."""
    assert write.change is not None
    change, call = write.change, write.call
    assert write.answers is not None
    cause = cause_of(write.answers.trace, write.actor or call.identity.user, call.request.cause)
    return Change(change.key, change.parts, change.expect, change.fields, change.lease, cause)


class AddressRanges:
    """Ensures that no two servers allocate the same cluster address or node port."""

    def __init__(self, storage: Storage, mirror: Mirror) -> None:
        self._storage = storage
        self._mirror = mirror
        self._prefix = resource_prefix("", "services")
        self._revision = UNKNOWN
        """The revision of the key ``GUARD`` up to which every Service is in the mirror."""
        self._turn = asyncio.Lock()
        self.view = 0
        """Incremented each time all Services are read from the store, which invalidates earlier reservations."""

    async def commit(self, views: Sequence[int], changes: Sequence[Change]) -> list[Result | None]:
        """Commit changes that take an address or a port. ``views`` has the value of ``view`` at which each was
        prepared. A result of None means that the change was not made and its write has to start again.

        Each change has its own transaction: if Services shared a revision, a client that resumes its watch after one of
        them could miss the others.
        """
        async with self._turn:
            return [await self._take(view, change) for view, change in zip(views, changes, strict=True)]

    async def _take(self, view: int, change: Change) -> Result | None:
        if self._revision == UNKNOWN:
            await self._read()
        if view != self.view:
            return None
        guard, result = await self._storage.together([Change(GUARD, (b"",), self._revision), change])
        if guard.outcome is Outcome.CONFLICT:
            await self._read()
            return None
        if result.outcome is Outcome.DONE:
            self._revision = guard.revision
        return result

    async def _read(self) -> None:
        """Read all Services, and the guard at the same revision."""
        reply = await self._storage.range(self._prefix)
        guard = (await self._storage.get([GUARD], reply.revision)).values[0]
        for value in reply.values:
            self._mirror.put(value.key, value.parts, value.mod_revision)
        self._mirror.keep_only(self._prefix, {value.key for value in reply.values}, reply.revision)
        self._revision = guard.mod_revision if guard is not None else 0
        self.view += 1
