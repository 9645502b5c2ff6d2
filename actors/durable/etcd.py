"""Keeps the state of actors in etcd, which several systems can share.

Below the prefix are ``nodes/`` (the systems), ``claims/`` (who holds each key), ``states/`` and ``events/``. Each
transaction requires that the key of the system has the revision which the last one gave it. A request that was given
up, but arrives later, therefore has no effect. If that key has an earlier revision than etcd has confirmed, etcd was
restored from a snapshot, and the lease is over.
"""

import asyncio
import ssl
from collections.abc import Sequence
from typing import Any

import msgspec

from actors.durable.etcd_client import (
    EtcdClient,
    EtcdRefused,
    OutcomeUnknown,
    build_comparison,
    build_put,
    decode_key,
    decode_value,
)
from actors.durable.store import Change, Holder, Stored, compute_prefix_end, report_lost_writes
from actors.errors import KeyRefused, LeaseLost, StoreFailed

MAX_OPERATIONS = 100
"""Operations in a transaction. etcd allows 128 by default."""
MAX_BYTES = 1 << 20
"""Values in a transaction. etcd takes requests of 1.5 MB by default."""
PAGE = 500
"""The number of keys in one response to a scan."""
DIGITS = 10
"""The number of digits with which an event's number is written."""
EVENT_MARK = b"\x0000"
"""Follows the key in the name of an event: a NUL, and the first two digits of a number below 100 million."""
RETRY_SECONDS = 0.1

_encode = msgspec.msgpack.encode
_decode_events = msgspec.msgpack.Decoder(list[bytes]).decode
_decode_holder = msgspec.msgpack.Decoder(Holder).decode


class EtcdStore:
    """A shared store in etcd: ``System("web-1", store=EtcdStore("http://10.0.0.5:2379"))``. Needs the package aiohttp.

    Systems with the same ``prefix`` share their keyed actors, and must have different names. ``lease_seconds`` is the
    time after which other systems take over the actors of a machine that is lost. ``tls`` may contain a client
    certificate, and an endpoint a user, as in ``https://shop:password@10.0.0.5:2379``. The changes of one message may
    take 1 MB.
    """

    def __init__(
        self,
        endpoints: str | Sequence[str],
        prefix: str = "actors",
        *,
        lease_seconds: float = 10.0,
        tls: ssl.SSLContext | None = None,
    ) -> None:
        if lease_seconds < 2 or lease_seconds != int(lease_seconds):
            raise ValueError(f"expected a lease of whole seconds, at least 2, found {lease_seconds}")
        self.endpoints = [endpoints] if isinstance(endpoints, str) else list(endpoints)
        self.prefix = prefix
        self.lease_seconds = lease_seconds
        self.tls = tls

    def session(self, node: str) -> EtcdSession:
        """The store for the system called ``node``."""
        return EtcdSession(self, node)


class EtcdSession:
    """The store of one system."""

    max_change_bytes = MAX_BYTES

    def __init__(self, store: EtcdStore, node: str) -> None:
        self.lease_seconds = store.lease_seconds
        self._client = EtcdClient(store.endpoints, store.tls, store.lease_seconds / 4)
        self._prefix = f"{store.prefix}/"
        self._node = node
        self._name = self._client.name
        self._node_key = self._build_key("nodes", node)
        self._lock = asyncio.Lock()
        self._is_reader = False
        self._lease = 0
        self._granted = 0  # the latest lease that is not revoked, also after a failed ``open``
        self._created = 0  # the revision that created the key of this system
        self._revision = 0  # the latest of that key; 0 if a transaction may still be under way
        self._confirmed = 0  # the latest of that key that etcd has confirmed

    # The lease

    async def open(self) -> None:
        """Begin a lease. Waits for the end of an earlier one of the same name. Raises ``StoreFailed``."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + 1.5 * self.lease_seconds
        async with self._lock:
            self._lease = 0
            await self._client.open()
            try:
                if await self._has_lost_writes():
                    report_lost_writes(self._name, self._node)
                self._confirmed = 0
                await self._revoke_lease()
                response = await self._call_idempotent("lease/grant", {"TTL": int(self.lease_seconds)})
                lease = self._granted = int(response["ID"])
                while not await self._register_node(lease):
                    if loop.time() >= deadline:
                        await self._revoke_lease()
                        raise StoreFailed(self._name, f"another system is called {self._node!r}")
                    await asyncio.sleep(RETRY_SECONDS)
                    await self._call_idempotent("lease/keepalive", {"ID": lease})
            except BaseException:
                await self._client.close()
                raise
            self._lease, self._confirmed = lease, self._revision

    async def _has_lost_writes(self) -> bool:
        """A snapshot contains the leases, so a lease outlasts the restore."""
        if not (confirmed := self._confirmed):
            return False
        response = await self._call_idempotent("kv/range", {"key": self._node_key, "keys_only": True})
        revisions = [response["header"]["revision"], *(entry["mod_revision"] for entry in response.get("kvs", []))]
        return min(map(int, revisions)) < confirmed

    async def _open_for_reading(self) -> None:
        """Open without a lease, so that nothing is or can be written. Raises ``StoreFailed``."""
        self._is_reader = True
        await self._client.open()
        first, end = self._prefix.encode(), compute_prefix_end(self._prefix).encode()
        if not (await self._read("kv/range", {"key": first, "range_end": end, "limit": 1, "keys_only": True})).get(
            "kvs"
        ):
            raise StoreFailed(self._name, f"nothing is stored below the prefix {self._prefix}")

    async def _register_node(self, lease: int) -> bool:
        response = await self._call_idempotent(
            "kv/txn",
            {
                "compare": [build_comparison(self._node_key, "CREATE", 0)],
                "success": [build_put(self._node_key, lease=lease)],
                "failure": [{"request_range": {"key": self._node_key}}],
            },
        )
        if response.get("succeeded"):
            self._created = self._revision = int(response["header"]["revision"])
            return True
        (entry,) = response["responses"][0]["response_range"]["kvs"]
        self._created, self._revision = int(entry["create_revision"]), int(entry["mod_revision"])
        return int(entry.get("lease", 0)) == lease  # The response to an earlier attempt may have been lost.

    async def _revoke_lease(self) -> None:
        """etcd extends all leases after an outage, so a lease that is not revoked would keep its keys."""
        try:
            if self._granted:
                await self._client.call("lease/revoke", {"ID": self._granted}, safe=True)
        except EtcdRefused:
            pass  # It is over already.
        except OutcomeUnknown as error:
            raise StoreFailed(self._name, str(error)) from error
        self._granted = 0

    async def renew(self) -> None:
        """Extend the lease. Raises ``LeaseLost`` if it is over."""
        lease = self._lease
        response = await self._call_idempotent("lease/keepalive", {"ID": lease})
        if not lease or not int(response["result"].get("TTL", 0)) or await self._has_lost_writes():
            if self._lease == lease:
                self._lease = 0
            raise self._build_lease_lost_error()

    async def close(self) -> None:
        """End the lease, and with it all claims."""
        async with self._lock:
            self._lease = 0
            try:
                await self._revoke_lease()
            finally:
                await self._client.close()

    # Keys

    async def claim(self, keys: Sequence[str], address: str) -> list[Holder]:
        """Take each of ``keys`` that nobody holds. Returns who holds them now."""
        lease, own_holder = self._lease, Holder(self._node, address)
        value, holders = _encode(own_holder), []
        for start in range(0, len(keys), MAX_OPERATIONS):
            operations = []
            for key in keys[start : start + MAX_OPERATIONS]:
                name = self._build_key("claims", key)
                attempt = {
                    "compare": [build_comparison(name, "CREATE", 0)],
                    "success": [build_put(name, value, lease)],
                    "failure": [{"request_range": {"key": name}}],
                }
                operations.append({"request_txn": attempt})
            for response in (await self._write_under_lease(lease, operations))[1:]:
                attempted = response["response_txn"]
                if attempted.get("succeeded"):
                    holders.append(own_holder)
                else:
                    holders.append(_decode_holder(decode_value(attempted["responses"][0]["response_range"]["kvs"][0])))
        return holders

    async def release(self, keys: Sequence[str]) -> None:
        """Give up claims. Only those of this lease: before a lost call is repeated, others may have taken the keys."""
        lease = self._lease
        for start in range(0, len(keys), MAX_OPERATIONS):
            operations = []
            for key in keys[start : start + MAX_OPERATIONS]:
                name = self._build_key("claims", key)
                owned_condition = {"key": name, "target": "LEASE", "result": "EQUAL", "lease": lease}
                attempt = {"compare": [owned_condition], "success": [{"request_delete_range": {"key": name}}]}
                operations.append({"request_txn": attempt})
            await self._write_under_lease(lease, operations)

    async def _list_claims(self) -> dict[str, str]:
        """The name of the system that holds each claimed key."""
        return {key: _decode_holder(value).node for key, value in await self._scan_kind("claims", "")}

    async def _list_nodes(self) -> list[str]:
        """The names of the systems that have a lease."""
        return [node for node, _ in await self._scan_kind("nodes", "")]

    # States

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        results = []
        if not (self._revision or self._is_reader):
            await self._write_under_lease(self._lease, [])
        for start in range(0, len(keys), MAX_OPERATIONS // 2):
            operations = []
            for key in keys[start : start + MAX_OPERATIONS // 2]:
                first, end = self._build_event_range(key)
                operations.append({"request_range": {"key": self._build_key("states", key)}})
                operations.append({"request_range": {"key": first, "range_end": end}})
            responses = (await self._read("kv/txn", {"success": operations})).get("responses", [])
            parts = [response["response_range"].get("kvs", []) for response in responses]
            for state, events in zip(parts[::2], parts[1::2], strict=True):
                stored: list[bytes] = []
                for batch in events:
                    stored[int(decode_key(batch)[-DIGITS:]) :] = _decode_events(decode_value(batch))
                results.append(Stored(decode_value(state[0]) if state else None, stored))
        return results

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        return await self._scan_kind("states", prefix)

    async def _scan_kind(self, kind: str, prefix: str) -> list[tuple[str, bytes]]:
        start, states = self._build_key(kind, ""), []
        first = start + prefix.encode()
        end = first[:-1] + bytes([first[-1] + 1])
        more = True
        while more:
            response = await self._read("kv/range", {"key": first, "range_end": end, "limit": PAGE})
            page = [(decode_key(key_value), decode_value(key_value)) for key_value in response.get("kvs", [])]
            states += [(key[len(start) :].decode(), state) for key, state in page]
            more = bool(response.get("more"))
            first = page[-1][0] + b"\0" if page else end
        return states

    async def _list_stored_keys(self, prefix: str, after: str, limit: int) -> list[str]:
        end = compute_prefix_end(prefix)
        keys = [key for kind in ("states", "events") for key in await self._list_keys_of_kind(kind, after, end, limit)]
        return sorted(set(keys))[:limit]

    async def _list_keys_of_kind(self, kind: str, after: str, end: str, limit: int) -> set[str]:
        request = {"range_end": self._build_key(kind, end), "limit": min(limit, PAGE), "keys_only": True}
        start, keys, more = len(self._build_key(kind, "")), set[str](), True
        first = self._build_key(kind, after) + b"\0"
        while more and len(keys) < limit:
            response = await self._read("kv/range", {**request, "key": first})
            for name in map(decode_key, response.get("kvs", [])):
                key = name[start : -1 - DIGITS if kind == "events" else None].decode()
                first = self._build_event_range(key)[1] if kind == "events" else name + b"\0"
                if key > after:
                    keys.add(key)
            more = bool(response.get("more"))
        return keys

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store ``changes``, each as a whole, in as few transactions as etcd allows."""
        lease, operations, size = self._lease, [], 0  # type: int, list[Any], int
        for change in changes:
            change_operations = self._build_operations(change)
            if change.events and EVENT_MARK in change.key.encode():  # They would count as events of a shorter key.
                raise KeyRefused(self._name, f"{change.key!r} contains a NUL and two zeros, and cannot store events")
            change_size = len(change.state or b"") + sum(map(len, change.events))
            if change_size > MAX_BYTES:
                raise StoreFailed(
                    self._name, f"{change.key} changes {change_size} bytes at once, more than {MAX_BYTES}"
                )
            if operations and (
                len(operations) + len(change_operations) > MAX_OPERATIONS or size + change_size > MAX_BYTES
            ):
                await self._write_under_lease(lease, operations)
                operations, size = [], 0
            operations += change_operations
            size += change_size
        await self._write_under_lease(lease, operations)

    def _build_operations(self, change: Change) -> list[Any]:
        """Build the etcd operations that store ``change``. Its events are one value, under the first one's number."""
        name = self._build_key("states", change.key)
        first, end = self._build_event_range(change.key)
        operations: list[Any] = []
        if change.state:
            operations.append(build_put(name, change.state))
        elif change.state is not None:
            operations.append({"request_delete_range": {"key": name}})
        if change.events:
            event_key = self._build_key("events", change.key) + b"\0%0*d" % (DIGITS, change.first)
            operations.append(build_put(event_key, _encode(change.events)))
            first = event_key + b"\0"
        if change.state is not None or change.events:
            operations.append({"request_delete_range": {"key": first, "range_end": end}})
        return operations

    # Transactions

    async def _write_under_lease(self, lease: int, operations: list[Any]) -> list[Any]:
        """Do ``operations`` in one transaction under ``lease``. Repeats a transaction whose response was lost."""
        loop = asyncio.get_running_loop()
        deadline = loop.time() + self.lease_seconds
        async with self._lock:
            while lease and lease == self._lease:
                try:
                    if self._revision or await self._fence_earlier_transactions(lease):
                        condition = build_comparison(self._node_key, "MOD", self._revision)
                        responses = await self._try_transaction(
                            [condition], [build_put(self._node_key, lease=lease), *operations]
                        )
                        if responses is not None:
                            return responses
                    self._revision = 0  # A transaction that was late came first, or the lease is over.
                except EtcdRefused as refused:
                    if "lease not found" not in str(refused):
                        raise StoreFailed(self._name, str(refused)) from refused
                    self._lease = 0
                except OutcomeUnknown as error:
                    self._revision = 0
                    if loop.time() >= deadline:
                        raise StoreFailed(self._name, str(error)) from error
                    await asyncio.sleep(RETRY_SECONDS)
        raise self._build_lease_lost_error()

    async def _fence_earlier_transactions(self, lease: int) -> bool:
        """Make transactions fail that are still under way. Returns False if the lease is over."""
        is_complete = {**build_comparison(self._node_key, "MOD", self._confirmed - 1), "result": "GREATER"}
        conditions = [build_comparison(self._node_key, "CREATE", self._created), is_complete]
        if await self._try_transaction(conditions, [build_put(self._node_key, lease=lease)]) is None:
            self._lease = 0
        return bool(self._lease)

    async def _try_transaction(self, conditions: list[Any], operations: list[Any]) -> list[Any] | None:
        """Do ``operations``. Returns None unless all ``conditions`` are true."""
        response = await self._client.call("kv/txn", {"compare": conditions, "success": operations})
        if not response.get("succeeded"):
            return None
        self._revision = self._confirmed = int(response["header"]["revision"])
        responses: list[Any] = response["responses"]
        return responses

    async def _read(self, path: str, body: Any) -> Any:
        if not (self._lease or self._is_reader):
            raise LeaseLost(self._name, f"the store is closed until {self._node} has a lease")
        return await self._call_idempotent(path, body)

    async def _call_idempotent(self, path: str, body: Any) -> Any:
        try:
            return await self._client.call(path, body, safe=True)
        except (EtcdRefused, OutcomeUnknown) as error:
            raise StoreFailed(self._name, str(error)) from error

    def _build_lease_lost_error(self) -> LeaseLost:
        return LeaseLost(self._name, f"the lease of {self._node} is over (lease_seconds), or writes were lost")

    def _build_key(self, kind: str, name: str) -> bytes:
        return f"{self._prefix}{kind}/{name}".encode()

    def _build_event_range(self, key: str) -> tuple[bytes, bytes]:
        """The range of the events of ``key``."""
        start = self._build_key("events", key) + EVENT_MARK
        return start, start + b":"  # the character after "9"
