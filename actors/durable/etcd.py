"""Keeps the state of actors in etcd, which several systems can share.

Below the prefix are ``nodes/`` (the systems), ``claims/`` (who holds each key), ``states/`` and ``events/``. Each
transaction requires that the key of the system has the revision which the last one gave it. A request that was given
up, but arrives later, therefore has no effect.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Sequence
from typing import Any

import msgspec

from actors.durable.etcd_client import EtcdClient, Refused, Unknown, compare, key_of, put, value_of
from actors.durable.store import Change, Holder, Stored
from actors.errors import LeaseLost, StoreFailed

MAX_OPERATIONS = 100
"""Operations in a transaction. etcd allows 128 by default."""
MAX_BYTES = 1 << 20
"""Values in a transaction. etcd takes requests of 1.5 MB by default."""
PAGE = 500
"""Keys in one answer to a scan."""
DIGITS = 10
"""The number of digits with which an event's number is written."""
RETRY_SECONDS = 0.1

_encode = msgspec.msgpack.encode
_decode_events = msgspec.msgpack.Decoder(list[bytes]).decode
_decode_holder = msgspec.msgpack.Decoder(Holder).decode


class EtcdStore:
    """``System("web-1", store=EtcdStore("http://10.0.0.5:2379"))``. Needs the package aiohttp.

    Systems with the same ``prefix`` share their actors of keys, and must have different names. ``lease_seconds`` is the
    time after which others take over those of a machine that is lost. ``tls`` may contain a client certificate. The
    changes of one message may take 1 MB.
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

    def __init__(self, store: EtcdStore, node: str) -> None:
        self.lease_seconds = store.lease_seconds
        self._client = EtcdClient(store.endpoints, store.tls, store.lease_seconds / 4)
        self._prefix = f"{store.prefix}/"
        self._node = node
        self._name = f"etcd {', '.join(store.endpoints)}"
        self._me = self._key("nodes", node)
        self._lock = asyncio.Lock()
        self._lease = 0
        self._created = 0  # the revision that created the key of this system
        self._revision = 0  # the latest of that key; 0 if a transaction may still be under way

    # The lease

    async def open(self) -> None:
        """Begin a lease. Waits for the end of an earlier one of the same name. Raises ``StoreFailed``."""
        loop = asyncio.get_running_loop()
        end = loop.time() + 1.5 * self.lease_seconds
        async with self._lock:
            old, self._lease = self._lease, 0
            await self._client.open()
            try:
                if old:
                    await self._revoke(old)
                lease = int((await self._call("lease/grant", {"TTL": int(self.lease_seconds)}))["ID"])
                while not await self._register(lease):
                    if loop.time() >= end:
                        await self._revoke(lease)
                        raise StoreFailed(self._name, f"another system is called {self._node!r}")
                    await asyncio.sleep(RETRY_SECONDS)
                    await self._call("lease/keepalive", {"ID": lease})
            except BaseException:
                await self._client.close()
                raise
            self._lease = lease

    async def _register(self, lease: int) -> bool:
        taken = await self._call(
            "kv/txn", {"compare": [compare(self._me, "CREATE", 0)], "success": [put(self._me, lease=lease)]}
        )
        self._created = self._revision = int(taken["header"]["revision"])
        return bool(taken.get("succeeded"))

    async def _revoke(self, lease: int) -> None:
        try:
            await self._client.call("lease/revoke", {"ID": lease})
        except Refused:
            pass  # It is over already.
        except Unknown as error:
            raise StoreFailed(self._name, str(error)) from error

    async def renew(self) -> None:
        """Extend the lease. Raises ``LeaseLost`` if it is over."""
        lease = self._lease
        answer = await self._call("lease/keepalive", {"ID": lease})
        if not lease or not int(answer["result"].get("TTL", 0)):
            if self._lease == lease:
                self._lease = 0
            raise LeaseLost(self._name, f"the lease of {self._node} is over")

    async def close(self) -> None:
        """End the lease, and with it all claims."""
        async with self._lock:
            lease, self._lease = self._lease, 0
            try:
                if lease:
                    await self._revoke(lease)
            finally:
                await self._client.close()

    # Keys

    async def claim(self, keys: Sequence[str], address: str) -> list[Holder]:
        """Take each of ``keys`` that nobody holds. Returns who holds them now."""
        lease, me = self._lease, Holder(self._node, address)
        value, holders = _encode(me), []
        for start in range(0, len(keys), MAX_OPERATIONS):
            operations = []
            for key in keys[start : start + MAX_OPERATIONS]:
                name = self._key("claims", key)
                attempt = {
                    "compare": [compare(name, "CREATE", 0)],
                    "success": [put(name, value, lease)],
                    "failure": [{"request_range": {"key": name}}],
                }
                operations.append({"request_txn": attempt})
            for answer in (await self._write(lease, operations))[1:]:
                attempted = answer["response_txn"]
                if attempted.get("succeeded"):
                    holders.append(me)
                else:
                    holders.append(_decode_holder(value_of(attempted["responses"][0]["response_range"]["kvs"][0])))
        return holders

    async def release(self, keys: Sequence[str]) -> None:
        """Give up claims. Only those of this lease: before a lost call is repeated, others may have taken the keys."""
        lease = self._lease
        for start in range(0, len(keys), MAX_OPERATIONS):
            operations = []
            for key in keys[start : start + MAX_OPERATIONS]:
                name = self._key("claims", key)
                own = {"key": name, "target": "LEASE", "result": "EQUAL", "lease": lease}
                attempt = {"compare": [own], "success": [{"request_delete_range": {"key": name}}]}
                operations.append({"request_txn": attempt})
            await self._write(lease, operations)

    # States

    async def load(self, keys: Sequence[str]) -> list[Stored]:
        """The state of each of ``keys`` and the events after it."""
        found = []
        if not self._revision:
            await self._write(self._lease, [])
        for start in range(0, len(keys), MAX_OPERATIONS // 2):
            operations = []
            for key in keys[start : start + MAX_OPERATIONS // 2]:
                first, end = self._events(key)
                operations.append({"request_range": {"key": self._key("states", key)}})
                operations.append({"request_range": {"key": first, "range_end": end}})
            answers = (await self._call("kv/txn", {"success": operations})).get("responses", [])
            parts = [answer["response_range"].get("kvs", []) for answer in answers]
            for state, events in zip(parts[::2], parts[1::2], strict=True):
                stored: list[bytes] = []
                for batch in events:
                    stored[int(key_of(batch)[-DIGITS:]) :] = _decode_events(value_of(batch))
                found.append(Stored(value_of(state[0]) if state else None, stored))
        return found

    async def scan(self, prefix: str) -> list[tuple[str, bytes]]:
        """The keys that begin with ``prefix``, in order, with their states."""
        start, found = self._key("states", ""), []
        first = start + prefix.encode()
        end = first[:-1] + bytes([first[-1] + 1])
        more = True
        while more:
            answer = await self._call("kv/range", {"key": first, "range_end": end, "limit": PAGE})
            page = [(key_of(one), value_of(one)) for one in answer.get("kvs", [])]
            found += [(key[len(start) :].decode(), state) for key, state in page]
            more = bool(answer.get("more"))
            first = page[-1][0] + b"\0" if page else end
        return found

    async def commit(self, changes: Sequence[Change]) -> None:
        """Store ``changes``, each as a whole, in as few transactions as etcd allows."""
        lease, operations, size = self._lease, [], 0  # type: int, list[Any], int
        for change in changes:
            more = self._operations(change)
            bytes_ = len(change.state or b"") + sum(map(len, change.events))
            if bytes_ > MAX_BYTES:
                raise StoreFailed(self._name, f"{change.key} changes {bytes_} bytes at once, more than {MAX_BYTES}")
            if operations and (len(operations) + len(more) > MAX_OPERATIONS or size + bytes_ > MAX_BYTES):
                await self._write(lease, operations)
                operations, size = [], 0
            operations += more
            size += bytes_
        await self._write(lease, operations)

    def _operations(self, change: Change) -> list[Any]:
        """Events of one change are one value, under the number of the first."""
        name = self._key("states", change.key)
        first, end = self._events(change.key)
        operations: list[Any] = []
        if change.state:
            operations.append(put(name, change.state))
        elif change.state is not None:
            operations.append({"request_delete_range": {"key": name}})
        if change.events:
            place = first + b"%0*d" % (DIGITS, change.first)
            operations.append(put(place, _encode(change.events)))
            first = place + b"\0"
        if change.state is not None or change.events:
            operations.append({"request_delete_range": {"key": first, "range_end": end}})
        return operations

    # Transactions

    async def _write(self, lease: int, operations: list[Any]) -> list[Any]:
        """Do ``operations`` in one transaction under ``lease``. Repeats one whose answer was lost."""
        loop = asyncio.get_running_loop()
        end = loop.time() + self.lease_seconds
        async with self._lock:
            while lease and lease == self._lease:
                try:
                    if self._revision or await self._pass(lease):
                        condition = compare(self._me, "MOD", self._revision)
                        responses = await self._attempt(condition, [put(self._me, lease=lease), *operations])
                        if responses is not None:
                            return responses
                    self._revision = 0  # A transaction that was late came first, or the lease is over.
                except Refused as refusal:
                    if "lease not found" not in str(refusal):
                        raise StoreFailed(self._name, str(refusal)) from refusal
                    self._lease = 0
                except Unknown as error:
                    self._revision = 0
                    if loop.time() >= end:
                        raise StoreFailed(self._name, str(error)) from error
                    await asyncio.sleep(RETRY_SECONDS)
        raise LeaseLost(self._name, f"the lease of {self._node} is over")

    async def _pass(self, lease: int) -> bool:
        """Make transactions fail that are still under way. Returns False if the lease is over."""
        condition = compare(self._me, "CREATE", self._created)
        if await self._attempt(condition, [put(self._me, lease=lease)]) is None:
            self._lease = 0
        return bool(self._lease)

    async def _attempt(self, condition: Any, operations: list[Any]) -> list[Any] | None:
        """Do ``operations``. Returns None if ``condition`` is not true."""
        answer = await self._client.call("kv/txn", {"compare": [condition], "success": operations})
        if not answer.get("succeeded"):
            return None
        self._revision = int(answer["header"]["revision"])
        responses: list[Any] = answer["responses"]
        return responses

    async def _call(self, path: str, body: Any) -> Any:
        try:
            return await self._client.call(path, body, safe=True)
        except (Refused, Unknown) as error:
            raise StoreFailed(self._name, str(error)) from error

    def _key(self, kind: str, name: str) -> bytes:
        return f"{self._prefix}{kind}/{name}".encode()

    def _events(self, key: str) -> tuple[bytes, bytes]:
        """The range of the events of ``key``."""
        start = self._key("events", key)
        return start + b"\0", start + b"\1"
