"""Batches in etcd: each change is a transaction, so that it has its own revision and can be refused alone."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any

from orchestrator.store.etcd_backend import txn_building
from orchestrator.store.etcd_backend.client import NO_LEASE, NO_SPACE, EtcdClient, EtcdRefused
from orchestrator.store.etcd_backend.encoding import to_store_revision
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.protocol import Batch, BatchReply, Change, ChangeOutcome, ChangeResult, Value

MAX_SEQUENTIAL_CHANGES = 16
"""Up to this many changes are made one after the other, so that revisions follow their order. More run in parallel."""
PARALLEL_LANES = 32
MAX_TRIES = 100
"""The most attempts to write a key that other writers keep changing. After that the client gets a conflict."""


class EtcdBatchWriter:
    def __init__(self, client: EtcdClient, mirror: EtcdMirror, prefix: str, lease: Callable[[], int]) -> None:
        self._client = client
        self._mirror = mirror
        self._prefix = prefix
        self._lease = lease

    async def write_batch(self, batch: Batch) -> BatchReply:
        results: dict[int, ChangeResult] = {}
        lanes = 1 if len(batch.changes) <= MAX_SEQUENTIAL_CHANGES else PARALLEL_LANES
        numbers: dict[str, int] = {}
        work: list[list[tuple[int, Change]]] = [[] for _ in range(lanes)]
        for number, change in enumerate(batch.changes):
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
        ordered = [results[number] for number in range(len(batch.changes))]
        done = [result.revision for result in ordered if result.outcome is ChangeOutcome.DONE]
        return BatchReply(max(done, default=self._mirror.machine.revision), ordered)

    async def _write_change(self, change: Change, request_id: str) -> ChangeResult:
        current = self._mirror.machine.live.get(change.key)
        for _ in range(MAX_TRIES):
            prepared = txn_building.prepare_change(change, current, self._prefix)
            try:
                response = await self._client.call("kv/txn", self._build_transaction(change, prepared, request_id))
            except EtcdRefused as error:
                return _result_from_error(error, current)
            revision = to_store_revision(response["header"]["revision"])
            responses = response.get("responses", [])
            if response.get("succeeded") and prepared.operation is not None:
                return txn_building.parse_change_result(change, responses[0], revision, self._prefix)
            if request_id and (stored_reply := txn_building.parse_stored_reply(responses[1])) is not None:
                return ChangeResult(ChangeOutcome.DONE, to_store_revision(stored_reply["mod_revision"]))
            current = txn_building.parse_read_response(responses[0], self._prefix)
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
