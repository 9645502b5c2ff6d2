"""Batches in etcd: each change is a transaction, so that it has its own revision and can be refused alone.

The API server's batches are independent: each change has its own key and expects a revision. Such changes are sent
together. Those that had no effect, and all other batches, become longer transactions whose responses explain a refusal.
"""

import asyncio
from collections.abc import Callable, Iterator
from typing import Any

from orchestrator.store.etcd_backend import txn_building
from orchestrator.store.etcd_backend.client import NO_LEASE, NO_SPACE, EtcdClient, EtcdRefused
from orchestrator.store.etcd_backend.encoding import to_store_revision
from orchestrator.store.etcd_backend.messages import TXN
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.protocol import Batch, BatchReply, Change, ChangeOutcome, ChangeResult, Value

MAX_SEQUENTIAL_CHANGES = 16
"""The largest batch that runs in order, unless it is independent."""
PARALLEL_LANES = 32
MAX_GROUP_CHANGES, MAX_GROUP_BYTES = 512, 2 << 20
"""The limits of the changes that are sent together. etcd refuses writes while 5,000 wait to be applied."""
MAX_TRIES = 100
"""The most attempts to write a key that other writers keep changing. After that the client gets a conflict."""


class EtcdBatchWriter:
    def __init__(self, client: EtcdClient, mirror: EtcdMirror, prefix: str, lease: Callable[[], int]) -> None:
        self._client = client
        self._mirror = mirror
        self._cipher = mirror.cipher
        self._prefix = prefix
        self._lease = lease

    async def write_batch(self, batch: Batch) -> BatchReply:
        changes = batch.changes
        is_independent = len({change.key for change in changes if change.expect is not None}) == len(changes)
        results: dict[int, ChangeResult] = {}
        if is_independent and not batch.request_id:
            await self._write_together(changes, results)
        if len(results) < len(changes):
            lanes = PARALLEL_LANES if is_independent or len(changes) > MAX_SEQUENTIAL_CHANGES else 1
            await self._write_in_lanes(batch, lanes, results)
        ordered = [results[number] for number in range(len(changes))]
        done = [result.revision for result in ordered if result.outcome is ChangeOutcome.DONE]
        return BatchReply(max(done, default=self._mirror.machine.revision), ordered)

    async def _write_together(self, changes: list[Change], results: dict[int, ChangeResult]) -> None:
        """Enters the changes that succeed in ``results``."""
        previous_values = [self._mirror.machine.live.get(change.key) for change in changes]
        for requests in self._group_requests(changes, previous_values):
            revisions = await self._client.try_writes(list(requests.values()))
            for number, revision in zip(requests, revisions, strict=True):
                if revision is not None:
                    deleted_value = previous_values[number] if changes[number].parts is None else None
                    results[number] = ChangeResult(ChangeOutcome.DONE, to_store_revision(revision), deleted_value)

    def _group_requests(self, changes: list[Change], values: list[Value | None]) -> Iterator[dict[int, bytes]]:
        """Yields groups of requests, by the positions of their changes."""
        requests: dict[int, bytes] = {}
        size, offset = 0, self._client.revision_offset
        for number, change in enumerate(changes):
            if self._cipher.covers(change.key):
                continue  # Such a write has a second condition.
            if request := txn_building.encode_expected_change(change, values[number], self._prefix, offset):
                requests[number] = request
                size += len(request)
                if len(requests) == MAX_GROUP_CHANGES or size >= MAX_GROUP_BYTES:
                    yield requests
                    requests, size = {}, 0
        if requests:
            yield requests

    async def _write_in_lanes(self, batch: Batch, lanes: int, results: dict[int, ChangeResult]) -> None:
        """Makes the changes that ``results`` lacks, and enters them there."""
        numbers: dict[str, int] = {}
        work: list[list[tuple[int, Change]]] = [[] for _ in range(lanes)]
        for number, change in enumerate(batch.changes):
            if number in results:
                continue
            # All changes of one key go to the same task; the keys are distributed in turn.
            lane = numbers.setdefault(change.key, len(numbers)) % lanes
            work[lane].append((number, change))

        async def run_lane(changes: list[tuple[int, Change]]) -> None:
            for number, change in changes:
                request = f"{batch.request_id}/{number}" if batch.request_id else ""
                results[number] = await self._write_change(change, request)

        try:
            async with asyncio.TaskGroup() as group:
                for changes in work:
                    if changes:
                        group.create_task(run_lane(changes))
        except ExceptionGroup as errors:
            # Report only the first error. The outcome of the other tasks is unknown, as after any lost response.
            raise errors.exceptions[0] from errors

    async def _write_change(self, change: Change, request_id: str) -> ChangeResult:
        current = self._mirror.machine.live.get(change.key)
        for _ in range(MAX_TRIES):
            prepared = txn_building.prepare_change(change, current, self._prefix, self._cipher)
            try:
                response = await self._client.call(TXN, self._build_transaction(change, prepared, request_id))
            except EtcdRefused as error:
                return _result_from_error(error, current)
            revision = to_store_revision(response["header"]["revision"])
            responses = response.get("responses", [])
            if response.get("succeeded") and prepared.operation is not None:
                return txn_building.parse_change_result(change, responses[0], revision, self._prefix, self._cipher)
            if request_id and (stored_reply := txn_building.parse_stored_reply(responses[1])) is not None:
                return ChangeResult(ChangeOutcome.DONE, to_store_revision(stored_reply["mod_revision"]))
            current = txn_building.parse_read_response(responses[0], self._prefix, self._cipher)
            rejection = txn_building.explain_rejection(change, current)
            if rejection is not None:
                return rejection
        return ChangeResult(ChangeOutcome.CONFLICT, current.mod_revision if current is not None else 0)

    def _build_transaction(
        self, change: Change, prepared: txn_building.PreparedChange, request_id: str
    ) -> dict[str, Any]:
        compares = list(prepared.compares)
        failure = [txn_building.build_read_operation(change, self._prefix)]
        success = [prepared.operation] if prepared.operation is not None else list(failure)
        if request_id:
            not_yet, was_done = txn_building.build_idempotency_guard(request_id)
            compares.append(not_yet)
            failure.append(was_done)
            if prepared.operation is not None:
                success.append(txn_building.build_store_reply_operation(request_id, self._lease(), b""))
            else:
                success.append(was_done)
        return {"compare": compares, "success": success, "failure": failure}


def _result_from_error(error: EtcdRefused, current: Value | None) -> ChangeResult:
    revision = current.mod_revision if current is not None else 0
    if error.message == NO_LEASE:
        return ChangeResult(ChangeOutcome.NO_LEASE, revision)
    if error.message == NO_SPACE:
        return ChangeResult(ChangeOutcome.NO_SPACE, revision)
    raise error
