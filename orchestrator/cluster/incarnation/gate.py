"""Begins a new incarnation in the store before the API server starts, if the state has gone back."""

from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Never

import msgspec
from msgspec.structs import replace

from actors import Actor, ActorError, Exit, Ref
from actors.log import Log
from orchestrator.apiserver.keys import object_key
from orchestrator.apiserver.storage import to_encoded_object
from orchestrator.client.client import Client
from orchestrator.client.kinds import NAMESPACES
from orchestrator.client.nodes.incarnation import COPY, FIRST_INCARNATION, ROLLBACK, Incarnation
from orchestrator.cluster.incarnation.record import (
    MIN_REVISION_BUMP,
    IncarnationRecord,
    is_copied,
    is_rolled_back,
    read_incarnation_record,
    update_incarnation_record,
    write_incarnation_record,
    write_next_stamp,
)
from orchestrator.health import BackgroundWork
from orchestrator.store.protocol import Batch, Change, Get, SkipRevisions, StoreRequest, Value

if TYPE_CHECKING:
    from orchestrator.store.etcd_backend.rollback import RollbackRecord

INCARNATION_KEY = "members/incarnation"
"""The key of the store that has the incarnation. The first incarnation has no key."""
ID_KEY = object_key("", "namespaces", "", "kube-system")
ASK_SECONDS = 20.0
RETRY_SECONDS = 0.2
STOP_SECONDS = 1.0
"""How long an unreachable etcd may delay the stop."""
INCARNATION_RECORD = BackgroundWork(
    "incarnation-record",
    "a rollback to an earlier copy of the store may go unnoticed",
    "check the space and the permissions of the data directory, and restart the daemon",
    min_failures=1,
    min_seconds=0,
)

log = Log(name="orchestrator.incarnation")


class IncarnationGate(Actor):
    """This actor's ``start`` returns when the store and the record in ``data_dir`` have the same incarnation.

    A copy of a member's data directory begins no incarnation, because the member may have moved while the others ran.
    """

    def __init__(self, store: Ref[StoreRequest | SkipRevisions], data_dir: Path, *, is_member: bool = False) -> None:
        self._store = store
        self._data_dir = data_dir
        self._is_member = is_member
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
            record = replace(record, former_peers=record.list_all_peers(), missing_nodes=record.list_all_nodes())
        settled = replace(record, incarnation=incarnation, is_pending=False, refusal="")
        self._is_open = self._save_record(replace(settled, revision=revision, time=self.context.clock.time()))

    async def receive(self, message: Never) -> None:
        await super().receive(message)

    async def stop(self, exit: Exit) -> None:
        """Make the copies old that were taken while the daemon ran."""
        if self._is_open and (record := read_incarnation_record(self._data_dir)):
            revision = await self._find_last_revision(record)
            self._save_record(replace(record, revision=revision, time=self.context.clock.time()))

    async def _settle_incarnation(self, record: IncarnationRecord) -> tuple[Incarnation, int]:
        """The incarnation and the revision of the store, after beginning a new incarnation if that is needed."""
        reply = await self._store.ask(Get([INCARNATION_KEY, ID_KEY]), ASK_SECONDS)
        value, namespace = reply.values
        began_at = value.mod_revision if value else namespace.create_revision if namespace else reply.revision
        stored, cause = decode_incarnation(value), self._find_cause(record, reply.revision, began_at)
        successor = choose_successor(record, stored, self.context.clock.time(), cause)
        if successor is None:
            return stored, reply.revision
        encoded = msgspec.json.encode(replace(successor, revision=reply.revision))
        change = Change(INCARNATION_KEY, (encoded,), expect=value.mod_revision if value else 0)
        await self._write_incarnation(change, record, reply.revision)
        reply = await self._store.ask(Get([INCARNATION_KEY]), ASK_SECONDS)  # Another member may have been first.
        stored = decode_incarnation(reply.values[0])
        message = "the state of the cluster has gone back, so a new incarnation begins"
        self.context.log.warning(message, cause=stored.cause, incarnation=stored.number, revision=reply.revision)
        return stored, reply.revision

    def _find_cause(self, record: IncarnationRecord, revision: int, began_at: int) -> str:
        """What has made the state go back without a command of Podium; "" if nothing has.

        ``began_at`` is the revision at which the stored incarnation began.
        """
        if is_rolled_back(self._data_dir, record):
            return ROLLBACK
        return COPY if not self._is_member and is_copied(self._data_dir, record) else ""

    async def _write_incarnation(self, change: Change, record: IncarnationRecord, revision: int) -> None:
        limit = max(revision, record.estimate_revision_limit(self.context.clock.time()))
        await self._store.ask(SkipRevisions(limit + MIN_REVISION_BUMP, change), ASK_SECONDS)

    async def _find_last_revision(self, record: IncarnationRecord) -> int:
        return record.estimate_revision_limit(self.context.clock.time())

    def _write_record(self, record: IncarnationRecord) -> None:
        write_next_stamp(self._data_dir, record)

    def _save_record(self, record: IncarnationRecord) -> bool:
        """Returns whether the record is stored. A full disk must not prevent the start."""
        try:
            self._write_record(record)
        except OSError as error:
            INCARNATION_RECORD.report_failure(error)
            return False
        INCARNATION_RECORD.report_success()
        return True


class EtcdIncarnationGate(IncarnationGate):
    """The gate of a cluster on an external etcd, which has no stamp and whose revisions only its operator can skip."""

    def __init__(self, store: Ref[StoreRequest | SkipRevisions], data_dir: Path, rollback: RollbackRecord) -> None:
        super().__init__(store, data_dir)
        self._rollback = rollback

    async def start(self) -> None:
        await super().start()
        self._rollback.needs_incarnation = False

    def _find_cause(self, record: IncarnationRecord, revision: int, began_at: int) -> str:
        is_restored = began_at < self._rollback.restored_before
        return ROLLBACK if is_restored or self._rollback.needs_incarnation or revision < record.revision else ""

    async def _write_incarnation(self, change: Change, record: IncarnationRecord, revision: int) -> None:
        await self._store.ask(Batch([change]), ASK_SECONDS)

    async def _find_last_revision(self, record: IncarnationRecord) -> int:
        with suppress(ActorError):
            return max(record.revision, (await self._store.ask(Get([]), STOP_SECONDS)).revision)
        return record.revision

    def _write_record(self, record: IncarnationRecord) -> None:
        write_incarnation_record(self._data_dir, record)


def decode_cluster_id(value: Value | None) -> str:
    """The cluster's ID from the value of ``ID_KEY``; "" if the store has no cluster."""
    return str(to_encoded_object(value).decode_metadata()["uid"]) if value else ""


def decode_incarnation(value: Value | None) -> Incarnation:
    return FIRST_INCARNATION if value is None else msgspec.json.decode(value.parts[0], type=Incarnation)


def choose_successor(record: IncarnationRecord, stored: Incarnation, now: float, cause: str) -> Incarnation | None:
    """The incarnation that must replace the ``stored`` incarnation; None if that one continues.

    ``cause`` is what has made the state go back without a command, or "".
    """
    known = record.incarnation
    if record.is_pending and stored.began != known.began:
        return replace(known, number=max(known.number, stored.number + 1), began=max(known.began, stored.began + 1))
    if cause and stored.began <= known.began:
        return known.build_successor(cause, now)
    return None


async def record_cluster_id(client: Client, data_dir: Path) -> None:
    """Remember the cluster's ID. It is the uid of ``kube-system``, which every backup of every release has."""
    uid = (await client.get(NAMESPACES, "kube-system"))["metadata"]["uid"]
    try:
        update_incarnation_record(data_dir, cluster_id=uid)
    except OSError as error:
        log.warning("the ID of the cluster is not stored", reason=str(error))
