"""Clients that write, compare, delete and read, one operation at a time, and record the responses.

A failed request is not repeated. If a member did not answer, the next request goes to another one.
"""

import asyncio
import random
import time

from tests.store.members.gateway_client import (
    FIRST_REVISION,
    GatewayClient,
    Json,
    NotServed,
    OutcomeUnknown,
    from_base64,
    prefix_range,
    revision_of,
    to_base64,
)
from tests.store.simulation.clients import Operation

PREFIX = "k/"
KEYS = tuple(f"{PREFIX}{number}" for number in range(6))
TIMEOUT_SECONDS = 3.0
THINK_SECONDS = 0.03


def milliseconds() -> float:
    return time.monotonic() * 1000


class RecordingClient:
    """A client that sends random operations and records them. ``operations`` is shared by all clients. ``refused`` has
    the values of writes that were certainly not made, according to a member."""

    def __init__(self, number: int, hosts: list[str], rng: random.Random, operations: list[Operation]) -> None:
        self._number = number
        self._gateways = [GatewayClient(host) for host in hosts]
        self._rng = rng
        self._operations = operations
        self._count = 0
        self._known_revisions: dict[str, int] = {}
        self.refused: list[bytes] = []
        self.stopped = False

    async def run(self) -> None:
        rng = self._rng
        actions = (
            [self._put_key] * 5
            + [self._get_key] * 3
            + [self._compare_and_put] * 2
            + [self._list_keys, self._delete_key, self._put_two_keys]
        )
        while not self.stopped:
            await rng.choice(actions)()
            await asyncio.sleep(rng.random() * THINK_SECONDS)
        for gateway in self._gateways:
            gateway.close()

    # Operations

    async def _put_key(self) -> None:
        key, value = self._rng.choice(KEYS), self._next_value()
        operation = self._begin_operation("write", (key,), (value,))
        response = await self._send_request(operation, "kv/put", _encode_pair(key, value))
        if response is not None:
            self._record_write(operation, response)

    async def _put_two_keys(self) -> None:
        keys, values = tuple(self._rng.sample(KEYS, 2)), (self._next_value(), self._next_value())
        operation = self._begin_operation("txn", keys, values)
        puts = [{"request_put": _encode_pair(key, value)} for key, value in zip(keys, values, strict=True)]
        response = await self._send_request(operation, "kv/txn", {"success": puts})
        if response is not None:
            self._record_write(operation, response)

    async def _compare_and_put(self) -> None:
        """Put if the key still has the revision that this client saw last; otherwise read the key."""
        key, value = self._rng.choice(KEYS), self._next_value()
        known = self._known_revisions.get(key, 0)
        operation = self._begin_operation("write", (key,), (value,), (known,))
        compare = {"key": to_base64(key.encode()), "target": "MOD", "result": "EQUAL"}
        compare["mod_revision"] = str(known + FIRST_REVISION if known else 0)
        put, read = {"request_put": _encode_pair(key, value)}, {"request_range": {"key": to_base64(key.encode())}}
        response = await self._send_request(
            operation, "kv/txn", {"compare": [compare], "success": [put], "failure": [read]}
        )
        if response is None:
            return
        if response.get("succeeded"):
            self._record_write(operation, response)
            return
        self.refused.append(value)
        operation.what, operation.values, operation.expected = "read", (None,), (None,)
        self._record_read(operation, response, response["responses"][0]["response_range"])

    async def _delete_key(self) -> None:
        key = self._rng.choice(KEYS)
        operation = self._begin_operation("write", (key,), (None,))
        response = await self._send_request(operation, "kv/deleterange", {"key": to_base64(key.encode())})
        if response is None:
            return
        if response.get("deleted"):
            self._record_write(operation, response)
        else:
            operation.what = "read"
            self._record_read(operation, response, {})

    async def _get_key(self) -> None:
        key = self._rng.choice(KEYS)
        operation = self._begin_operation("read", (key,), (None,))
        response = await self._send_request(operation, "kv/range", {"key": to_base64(key.encode())})
        if response is not None:
            self._record_read(operation, response, response)

    async def _list_keys(self) -> None:
        operation = self._begin_operation("read", KEYS, (None,) * len(KEYS))
        response = await self._send_request(operation, "kv/range", prefix_range(PREFIX))
        if response is not None:
            self._record_read(operation, response, response)

    # Results

    def _next_value(self) -> bytes:
        self._count += 1
        return b"%d.%d." % (self._number, self._count) + b"x" * self._rng.choice([0, 100, 1000])

    def _begin_operation(
        self,
        kind: str,
        keys: tuple[str, ...],
        values: tuple[bytes | None, ...],
        expected: tuple[int | None, ...] | None = None,
    ) -> Operation:
        operation = Operation(self._number, kind, keys, values, expected or (None,) * len(keys), milliseconds())
        self._operations.append(operation)
        return operation

    async def _send_request(self, operation: Operation, path: str, body: Json) -> Json | None:
        """Send the request and return the response. Returns None if it failed; the next request then goes to another
        member."""
        try:
            return await self._gateways[0].call(path, body, TIMEOUT_SECONDS)
        except OutcomeUnknown:
            pass
        except NotServed:
            self.refused += [value for value in operation.values if value is not None]
        self._gateways.append(self._gateways.pop(0))
        return None

    def _record_write(self, operation: Operation, response: Json) -> None:
        operation.ended = milliseconds()
        operation.revision = revision_of(response)
        operation.results = [("DONE", operation.revision, None)] * len(operation.keys)
        self._known_revisions.update(dict.fromkeys(operation.keys, operation.revision))

    def _record_read(self, operation: Operation, response: Json, range_response: Json) -> None:
        operation.ended = milliseconds()
        operation.revision = revision_of(response)
        values = {from_base64(pair["key"]).decode(): pair for pair in range_response.get("kvs", [])}
        for key in operation.keys:
            value = values.get(key)
            revision = int(value["mod_revision"]) - FIRST_REVISION if value else 0
            operation.results.append(("READ", revision, from_base64(value.get("value", "")) if value else None))
            self._known_revisions[key] = revision


def _encode_pair(key: str, value: bytes) -> Json:
    return {"key": to_base64(key.encode()), "value": to_base64(value)}
