"""Begins a new incarnation in the store before the API server starts, if the state has gone back."""

from __future__ import annotations

from pathlib import Path
from typing import Never

import msgspec
from msgspec.structs import replace

from actors import Actor, ActorError, Exit, Ref
from actors.log import Log
from orchestrator.client.client import Client
from orchestrator.client.kinds import NAMESPACES
from orchestrator.client.nodes.incarnation import FIRST_INCARNATION, ROLLBACK, Incarnation
from orchestrator.cluster.incarnation.record import (
    MIN_REVISION_BUMP,
    IncarnationRecord,
    is_rolled_back,
    read_incarnation_record,
    update_incarnation_record,
    write_next_stamp,
)
from orchestrator.store.protocol import Change, Get, SkipRevisions, StoreRequest, Value

INCARNATION_KEY = "members/incarnation"
"""The key of the store that has the incarnation. The first incarnation has no key."""
ASK_SECONDS = 20.0
RETRY_SECONDS = 0.2

log = Log(name="orchestrator.incarnation")


class IncarnationGate(Actor):
    """This actor's ``start`` returns when the store and the record in ``data_dir`` have the same incarnation."""

    def __init__(self, store: Ref[StoreRequest | SkipRevisions], data_dir: Path) -> None:
        self._store = store
        self._data_dir = data_dir
        self._is_open = False

    async def start(self) -> None:
        record = read_incarnation_record(self._data_dir) or IncarnationRecord()
        while True:
            try:
                incarnation, revision = await self._settle_incarnation(record)
                break
            except ActorError as error:
                self.context.log.info("the incarnation of the cluster is not known yet", reason=str(error))
                await self.context.clock.sleep(RETRY_SECONDS)
        record = read_incarnation_record(self._data_dir) or record
        if record.is_superseded:
            return  # The daemon is about to stop.
        if incarnation.began != record.incarnation.began:
            record = replace(record, former_peers=record.list_all_peers())
        settled = replace(record, incarnation=incarnation, is_pending=False, refusal="")
        self._is_open = self._write_stamp(replace(settled, revision=revision, time=self.context.clock.time()))

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def stop(self, exit: Exit) -> None:
        """Make the copies old that were taken while the daemon ran."""
        if self._is_open and (record := read_incarnation_record(self._data_dir)):
            now = self.context.clock.time()
            self._write_stamp(replace(record, revision=record.estimate_revision_limit(now), time=now))

    async def _settle_incarnation(self, record: IncarnationRecord) -> tuple[Incarnation, int]:
        """The incarnation and the revision of the store, after beginning a new incarnation if that is needed."""
        now, was_rolled_back = self.context.clock.time(), is_rolled_back(self._data_dir, record)
        reply = await self._store.ask(Get([INCARNATION_KEY]), ASK_SECONDS)
        [value] = reply.values
        stored = decode_incarnation(value)
        successor = choose_successor(record, stored, now, was_rolled_back=was_rolled_back)
        if successor is None:
            return stored, reply.revision
        encoded = msgspec.json.encode(replace(successor, revision=reply.revision))
        change = Change(INCARNATION_KEY, (encoded,), expect=value.mod_revision if value else 0)
        revision = max(reply.revision, record.estimate_revision_limit(now)) + MIN_REVISION_BUMP
        await self._store.ask(SkipRevisions(revision, change), ASK_SECONDS)
        reply = await self._store.ask(Get([INCARNATION_KEY]), ASK_SECONDS)  # Another member may have been first.
        stored = decode_incarnation(reply.values[0])
        message = "the state of the cluster has gone back, so a new incarnation begins"
        self.context.log.warning(message, cause=stored.cause, incarnation=stored.number, revision=reply.revision)
        return stored, reply.revision

    def _write_stamp(self, record: IncarnationRecord) -> bool:
        """Returns whether the record is stored. A full disk must not prevent the start."""
        try:
            write_next_stamp(self._data_dir, record)
        except OSError as error:
            self.context.log.warning("a rollback to an earlier copy of the store may go unnoticed", reason=str(error))
            return False
        return True


def decode_incarnation(value: Value | None) -> Incarnation:
    return FIRST_INCARNATION if value is None else msgspec.json.decode(value.parts[0], type=Incarnation)


def choose_successor(
    record: IncarnationRecord, stored: Incarnation, now: float, *, was_rolled_back: bool
) -> Incarnation | None:
    """The incarnation that must replace the ``stored`` incarnation; None if that one continues."""
    known = record.incarnation
    if record.is_pending and stored.began != known.began:
        return replace(known, number=max(known.number, stored.number + 1), began=max(known.began, stored.began + 1))
    if was_rolled_back and stored.began <= known.began:
        return known.build_successor(ROLLBACK, now)
    return None


async def record_cluster_id(client: Client, data_dir: Path) -> None:
    """Remember the cluster's ID. It is the uid of ``kube-system``, which every backup of every release has."""
    uid = (await client.get(NAMESPACES, "kube-system"))["metadata"]["uid"]
    try:
        update_incarnation_record(data_dir, cluster_id=uid)
    except OSError as error:
        log.warning("the ID of the cluster is not stored", reason=str(error))
