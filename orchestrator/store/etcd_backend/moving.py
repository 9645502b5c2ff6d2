"""Copies the state of a built-in store into etcd. No store starts on that etcd until the move is complete.

Every member of the built-in store contributes its log, because a member that has stopped early lacks the last writes.
A log that ends later replaces the copy. Each write has the condition that nobody else has changed the move's record.
"""

import asyncio
import math
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from orchestrator.store.etcd_backend.client import ALL_KEYS, PERMISSION_DENIED, EtcdClient, EtcdRefused, EtcdUnavailable
from orchestrator.store.etcd_backend.encoding import DEFAULT_PREFIX, REQUESTS_PREFIX, encode_value, prefix_range_end
from orchestrator.store.etcd_backend.encryption import RECORD_KEY, EncryptionRecord, SecretCipher, read_existing_keys
from orchestrator.store.etcd_backend.loading import SINGLE_KEY_SECONDS
from orchestrator.store.etcd_backend.messages import LEASE_GRANT, RANGE, STATUS, TXN
from orchestrator.store.etcd_backend.wire import Message
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import Value

MOVE_KEY = "move"
"""The key of the ``MoveRecord``, below the prefix."""
LATE_MEMBER_REMEDY = "a member that was added after the move must join again (`podium token create --control-plane`)"
GROUP_KEYS, GROUP_BYTES = 32, 512 << 10
"""The limits of the values that are written concurrently."""
REQUEST_OVERHEAD_BYTES = 128
"""An upper limit of what the condition, the lease and the encryption add to the write of a value."""
SIZE_ERRORS = ("request is too large", "message larger than max")
"""How etcd and its gRPC server refuse a request for its size."""


class MoveRecord(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """The first four fields describe the latest log so far. A server that is not a member has the number 0."""

    cluster_id: str
    log_end: tuple[int, int]
    """The term and the index of the last entry."""
    revision_offset: int
    members: frozenset[int]
    is_copied: bool = False
    moved_members: frozenset[int] = frozenset()
    is_undone: bool = False

    @property
    def is_complete(self) -> bool:
        return self.is_copied and self.members <= self.moved_members

    def describe_next_step(self) -> str:
        numbers = ", ".join(str(member) for member in sorted(self.members - self.moved_members) if member)
        return f"run `podium store move` at these members too: {numbers}" if numbers else "repeat `podium store move`"


class StoredMove(NamedTuple):
    record: MoveRecord
    mod_revision: int


async def read_move(client: EtcdClient, prefix: str = DEFAULT_PREFIX) -> StoredMove | None:
    response = await client.call(RANGE, {"key": (prefix + MOVE_KEY).encode()}, safe=True)
    for kv in response.get("kvs", []):
        try:
            return StoredMove(msgspec.json.decode(kv.get("value", b""), type=MoveRecord), kv["mod_revision"])
        except msgspec.DecodeError as error:
            raise EtcdUnavailable(f"the key {prefix}{MOVE_KEY} in etcd is damaged: {error}") from None
    return None


async def adopt_move(client: EtcdClient, prefix: str) -> int:
    """Give ``client`` the revision offset of the move, and return the revision at which the move ended; 0 without one.

    Raises ``EtcdUnavailable`` if no store may start on this etcd.
    """
    if (move := await read_move(client, prefix)) is None:
        return 0
    if move.record.is_undone:
        remedy = f"run `podium store move --undo` at each member that has moved; {LATE_MEMBER_REMEDY}"
        raise EtcdUnavailable(f"the cluster has gone back from the etcd at {client.endpoints}; {remedy}")
    if not move.record.is_complete:
        remedy = move.record.describe_next_step()
        raise EtcdUnavailable(f"the move to the etcd at {client.endpoints} is incomplete; {remedy}")
    client.revision_offset = move.record.revision_offset
    return move.mod_revision + client.revision_offset


class EtcdMove:
    """The steps of a move in etcd. Call ``read_record`` first. All methods raise the errors of ``EtcdClient.call``.

    With ``key_file``, the Secrets are encrypted with the first key of that file.
    """

    def __init__(self, client: EtcdClient, key_file: Path | None = None) -> None:
        self._added_values: dict[str, Value] = {}
        if name := next(iter(read_existing_keys(key_file)), ""):
            self._added_values[RECORD_KEY] = Value(RECORD_KEY, (msgspec.json.encode(EncryptionRecord(name)),), 0, 0, 0)
        self._cipher = SecretCipher(key_file, self._added_values.get)
        self._client = client
        self._record_key = (DEFAULT_PREFIX + MOVE_KEY).encode()
        self._mod_revision = 0
        self._record: MoveRecord | None = None

    async def read_record(self) -> MoveRecord | None:
        self._record, self._mod_revision = await read_move(self._client) or (None, 0)
        return self._record

    async def count_keys(self, prefix: str = "") -> int:
        response = await self._client.call(RANGE, {**_build_range(prefix), "count_only": True}, safe=True)
        return int(response.get("count", 0))

    async def check_permissions(self) -> None:
        """Raise ``EtcdRefused`` unless a daemon could use this etcd with the same credentials."""
        await self._client.call(RANGE, {**ALL_KEYS, "count_only": True}, safe=True)
        # etcd checks the permissions for both branches. Without a condition, the second branch never runs.
        writes = [{"request_put": {"key": prefix.encode()}} for prefix in (DEFAULT_PREFIX, REQUESTS_PREFIX)]
        await self._client.call(TXN, {"failure": writes}, safe=True)

    def needs_copy(self, own: MoveRecord) -> bool:
        """Whether etcd lacks both the state of the log that ``own`` describes and a later state."""
        if (record := self._record) is None:
            return True
        is_later = own.log_end > record.log_end if record.is_copied else own.log_end >= record.log_end
        return is_later and not record.is_complete

    async def check_capacity(self, machine: StateMachine) -> None:
        """Raise ``EtcdRefused`` if the largest value or the whole state is too large for etcd. Writes no key."""
        sizes = {key: len(encode_value(value.parts, value.fields, b"")) for key, value in machine.live.items()}
        await self._check_quota(sum(sizes.values()))
        key = max(sizes, key=lambda key: len(key) + sizes[key])
        filler = bytes(sizes[key] + REQUEST_OVERHEAD_BYTES)
        body = {"failure": [{"request_put": {"key": (DEFAULT_PREFIX + key).encode(), "value": filler}}]}
        try:
            await self._client.call(TXN, body, safe=True, seconds=SINGLE_KEY_SECONDS)
        except EtcdRefused as error:
            if not any(text in error.message for text in SIZE_ERRORS):
                raise
            remedy = "raise --max-request-bytes at each member of etcd, or delete the object"
            raise EtcdRefused(f"{key!r} has {sizes[key]:,} bytes, which is more than etcd accepts; {remedy}") from None

    async def _check_quota(self, size: int) -> None:
        """etcd reports its quota since version 3.6."""
        try:
            status = await self._client.call(STATUS, {}, safe=True)
        except EtcdRefused as error:
            if error.message != PERMISSION_DENIED:
                raise
            return
        quota, used = status.get("dbSizeQuota", 0), status.get("dbSizeInUse", 0)
        if 0 < quota < used + size:
            reason = f"the state has {size:,} bytes, but etcd uses {used:,} of its {quota:,} bytes"
            raise EtcdRefused(f"{reason}; raise --quota-backend-bytes at each member of etcd")

    async def write_record(self, record: MoveRecord) -> None:
        put = {"key": self._record_key, "value": msgspec.json.encode(record)}
        self._mod_revision, self._record = await self._write({"request_put": put}), record

    async def contribute_log(
        self, own: MoveRecord, machine: StateMachine, report_progress: Callable[[str], None]
    ) -> MoveRecord:
        """Copy ``machine`` unless etcd has that state or a later state, and enter ``own.moved_members``."""
        record = self._record or replace(own, moved_members=frozenset())
        if record.is_complete:
            return record
        if self.needs_copy(own):
            record = replace(own, moved_members=record.moved_members)
            await self.write_record(record)
            await self._replace_values(machine, report_progress)
            record = replace(record, is_copied=True)
        record = replace(record, moved_members=record.moved_members | own.moved_members)
        await self.write_record(record)
        return record

    async def _replace_values(self, machine: StateMachine, report_progress: Callable[[str], None]) -> None:
        for bound in ({"range_end": self._record_key}, {"key": f"{DEFAULT_PREFIX}{MOVE_KEY}\0".encode()}):
            await self._write({"request_delete_range": _build_range("") | bound})
        stale_keys = (MOVE_KEY, RECORD_KEY)  # A backup of etcd has these keys.
        values = [value for value in machine.live.values() if value.key not in stale_keys]
        values += self._added_values.values()
        lifetimes = {lease.lease: math.ceil(lease.ttl_milliseconds / 1000) for lease in machine.leases.all()}
        count = 0
        for group in _split_into_groups(values):
            await asyncio.gather(*(self._put_value(value, lifetimes.get(value.lease, 0)) for value in group))
            count += len(group)
            report_progress(f"copying: {count:,} of {len(values):,} keys")

    async def _put_value(self, value: Value, ttl_seconds: int) -> None:
        """Each value is one transaction, because each object needs its own revision."""
        content = self._cipher.encrypt(value.key, encode_value(value.parts, value.fields, b""))
        put = {"key": (DEFAULT_PREFIX + value.key).encode(), "value": content}
        try:
            if ttl_seconds:
                put["lease"] = (await self._client.call(LEASE_GRANT, {"TTL": ttl_seconds}, safe=True))["ID"]
            await self._write({"request_put": put}, safe=True)
        except EtcdRefused as error:
            raise EtcdRefused(f"cannot write {value.key!r}: {error}") from None

    async def _write(self, operation: Message, *, safe: bool = False) -> int:
        """Returns the revision of the write. Without a record, its condition is that etcd has no key of Podium."""
        keys = {"key": self._record_key} if self._record else _build_range("")
        compare = {**keys, "target": "MOD", "result": "EQUAL", "mod_revision": self._mod_revision}
        body = {"compare": [compare], "success": [operation]}
        response = await self._client.call(TXN, body, safe=safe, seconds=SINGLE_KEY_SECONDS)
        if not response.get("succeeded"):
            raise EtcdRefused("another move or a daemon writes to this etcd")
        return int(response["header"]["revision"])


def _build_range(prefix: str) -> Message:
    return {
        "key": (DEFAULT_PREFIX + prefix).encode(),
        "range_end": prefix_range_end(DEFAULT_PREFIX + prefix).encode(),
    }


def _split_into_groups(values: Iterable[Value]) -> Iterator[list[Value]]:
    group, size = [], 0
    for value in values:
        group.append(value)
        size += sum(map(len, value.parts))
        if len(group) == GROUP_KEYS or size >= GROUP_BYTES:
            yield group
            group, size = [], 0
    yield group
