"""A state machine that follows etcd change by change, and the callers that wait until it reaches a revision."""

import asyncio
import heapq
import itertools
from pathlib import Path

from orchestrator.store.etcd_backend.encoding import REQUESTS_PREFIX, decode_value, to_store_revision
from orchestrator.store.etcd_backend.encryption import SecretCipher, read_key_name
from orchestrator.store.etcd_backend.messages import KeyValue, WatchEvent
from orchestrator.store.log.encryption import SECRET_PREFIXES
from orchestrator.store.mvcc.history import ChangeRecord, History
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.mvcc.retention import DEFAULT_RETENTION, Retention
from orchestrator.store.protocol import Change, Value


class EtcdMirror:
    """A local copy of etcd's state.

    Invariant: ``machine`` is etcd's state under ``prefix`` at ``machine.revision``. The revision also counts changes to
    keys outside ``prefix``.
    """

    def __init__(self, prefix: str, key_file: Path | None = None, retention: Retention = DEFAULT_RETENTION) -> None:
        self._retention = retention
        self.machine = StateMachine()
        self.cipher = SecretCipher(key_file, lambda key: self.machine.live.get(key))
        self.encrypted_with: dict[str, str] = {}
        """The name of the encryption key of each Secret; "" for plaintext."""
        self.last_put: KeyValue | None = None
        """The most recently written key under ``prefix`` as etcd sent it; None if that key has been deleted since."""
        self.etcd_revision = 0
        """The highest revision that etcd is known to have reached."""
        self.foreign_change_at: int | None = None
        """The timestamp of the latest change to a key of another program."""
        self._prefix = prefix
        self._waiting: list[tuple[int, int, asyncio.Future[None]]] = []
        self._numbers = itertools.count()

    def reset(self, revision: int, values: list[Value]) -> None:
        """Resets the mirror to ``values`` at ``revision``, with no earlier history."""
        self.machine = StateMachine()
        self.machine.history = History(self.machine.live, revision)
        self.machine.restore(values)
        self.machine.revision = revision
        self.last_put = None
        self._wake_waiters()

    def apply(self, events: list[WatchEvent], timestamp: int) -> list[ChangeRecord]:
        """Applies events of the watch and returns the changes. All events of a revision must come together."""
        if oversize := self._retention.find_oversize_revision(self.machine.history):
            self.machine.history.compact(oversize)
        before = self.machine.revision
        for event in events:
            self._apply_event(event, timestamp)
        records = self.machine.history.records_after(before)
        self._wake_waiters()
        return records

    @property
    def is_behind(self) -> bool:
        return self.machine.revision < self.etcd_revision

    def wait_for_revision(self, revision: int) -> asyncio.Future[None]:
        """Completes when the mirror has reached ``revision`` of etcd, unless ``fail_waiters`` comes first."""
        future: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        if self.machine.revision >= revision:
            future.set_result(None)
        else:
            self.etcd_revision = max(self.etcd_revision, revision)
            heapq.heappush(self._waiting, (revision, next(self._numbers), future))
        return future

    def fail_waiters(self, error: Exception) -> None:
        waiting, self._waiting = self._waiting, []
        for _, _, future in waiting:
            if not future.done():
                future.set_exception(error)

    def _apply_event(self, event: WatchEvent, timestamp: int) -> None:
        kv = event.kv
        revision, key = to_store_revision(kv.mod_revision), kv.key.decode(errors="replace")
        if revision < self.machine.revision:
            return
        self.machine.revision = revision
        if not key.startswith(self._prefix):
            if not key.startswith(REQUESTS_PREFIX):
                self.foreign_change_at = timestamp
            return
        key = key[len(self._prefix) :]
        if event.type == "DELETE":
            if self.last_put is not None and self.last_put.key == kv.key:
                self.last_put = None
            self.encrypted_with.pop(key, None)
            if key in self.machine.live:
                self.machine.replay(revision, timestamp, Change(key, None))
            return
        self.last_put, data = kv, kv.value
        if key.startswith(SECRET_PREFIXES):
            self.encrypted_with[key], data = read_key_name(data), self.cipher.decrypt(key, data)
        stored = decode_value(data)
        change = Change(key, stored.parts, None, stored.fields, kv.lease, stored.cause)
        self.machine.replay(revision, timestamp, change)

    def _wake_waiters(self) -> None:
        while self._waiting and self._waiting[0][0] <= self.machine.revision:
            _, _, future = heapq.heappop(self._waiting)
            if not future.done():
                future.set_result(None)
