"""Runs the store's transactions in etcd, as nested transactions, so that the response shows which condition failed.

A compare of a value is evaluated here with the value that the mirror knows, on condition that it is still the current
one.
"""

from collections.abc import Callable

import msgspec

from actors import Refused
from orchestrator.store.etcd_backend import txn_building
from orchestrator.store.etcd_backend.client import NO_LEASE, NO_SPACE, EtcdClient, EtcdRefused
from orchestrator.store.etcd_backend.encoding import to_store_revision
from orchestrator.store.etcd_backend.messages import TXN
from orchestrator.store.etcd_backend.mirror import EtcdMirror
from orchestrator.store.etcd_backend.wire import Message
from orchestrator.store.mvcc.compare import evaluate_compare
from orchestrator.store.protocol import Change, ChangeOutcome, ChangeResult, CompareTarget, Txn, TxnReply, Value

MAX_TRIES = 100
FALSE_COMPARE = {"key": b"\x01never", "target": "VERSION", "result": "GREATER", "version": 0}
"""A compare that always fails: nobody writes this key."""


class StoredTxnReply(msgspec.Struct, frozen=True, array_like=True):
    """The stored reply to a transaction that may be retried."""

    succeeded: bool
    changes: int


class EtcdTxnRunner:
    def __init__(self, client: EtcdClient, mirror: EtcdMirror, prefix: str, lease: Callable[[], int]) -> None:
        self._client = client
        self._mirror = mirror
        self._cipher = mirror.cipher
        self._prefix = prefix
        self._lease = lease

    async def run_txn(self, txn: Txn) -> TxnReply:
        if any(compare.target is CompareTarget.REVISION for compare in txn.compares):
            raise Refused("invalid", "an etcd does not compare with its own revision")
        known: dict[str, Value | None] = {}
        for _ in range(MAX_TRIES):
            reply = await self._attempt_txn(txn, known)
            if reply is not None:
                return reply
        raise Refused("busy", "the keys of the transaction change faster than they can be read: try again")

    async def _attempt_txn(self, txn: Txn, known: dict[str, Value | None]) -> TxnReply | None:
        """Makes one attempt at the transaction. If a value in ``known`` was outdated, corrects it and returns None."""
        body = self._build_request(txn, known)
        try:
            response = await self._client.call(TXN, body)
        except EtcdRefused as error:
            return self._reply_from_error(error, txn)
        revision = to_store_revision(response["header"]["revision"])
        if not response.get("succeeded"):
            return self._on_guards_failed(txn, response, known)
        chosen = response["responses"][0]["response_txn"]
        succeeded = bool(chosen.get("succeeded"))
        changes = txn.success if succeeded else txn.failure
        inner = chosen.get("responses", [{}])[0].get("response_txn", {})
        responses = inner.get("responses", [])
        if inner.get("succeeded"):
            results = [
                txn_building.parse_change_result(change, response, revision, self._prefix, self._cipher)
                for change, response in zip(changes, responses, strict=False)
            ]
            return TxnReply(succeeded, revision, results)
        return self._explain_failed_changes(changes, responses, revision, known)

    def _build_request(self, txn: Txn, known: dict[str, Value | None]) -> Message:
        """Builds three nested transactions.

        The outer one checks that the ``known`` values are current, the middle one evaluates the compares, and the inner
        one checks the conditions of the changes.
        """
        values = [compare for compare in txn.compares if compare.target is CompareTarget.VALUE]
        guards = [self._build_revision_guard(compare.key, known) for compare in values]
        guard_reads = [txn_building.build_read_operation(Change(compare.key, None), self._prefix) for compare in values]
        compares = [
            txn_building.to_etcd_compare(compare, self._prefix)
            for compare in txn.compares
            if compare.target is not CompareTarget.VALUE
        ]
        if not all(evaluate_compare(compare, self._get_known_value(compare.key, known), 0) for compare in values):
            compares.append(FALSE_COMPARE)
        chosen = {
            "compare": compares,
            "success": [self._build_branch(txn, txn.success, True, known)],
            "failure": [self._build_branch(txn, txn.failure, False, known)],
        }
        if txn.request_id:
            not_yet, was_done = txn_building.build_idempotency_guard(txn.request_id)
            guards.append(not_yet)
            guard_reads.append(was_done)
        return {"compare": guards, "success": [{"request_txn": chosen}], "failure": guard_reads}

    def _build_branch(
        self, txn: Txn, changes: list[Change], succeeded: bool, known: dict[str, Value | None]
    ) -> Message:
        prepared = [
            txn_building.prepare_change(change, self._get_known_value(change.key, known), self._prefix, self._cipher)
            for change in changes
        ]
        compares = [compare for prepared_change in prepared for compare in prepared_change.compares]
        reads = [txn_building.build_read_operation(change, self._prefix) for change in changes]
        if any(prepared_change.operation is None for prepared_change in prepared):
            compares.append(FALSE_COMPARE)
        operations = [
            prepared_change.operation for prepared_change in prepared if prepared_change.operation is not None
        ]
        if txn.request_id and changes:
            encoded_reply = msgspec.msgpack.encode(StoredTxnReply(succeeded, len(changes)))
            operations.append(txn_building.build_store_reply_operation(txn.request_id, self._lease(), encoded_reply))
        return {"request_txn": {"compare": compares, "success": operations, "failure": reads}}

    def _get_known_value(self, key: str, known: dict[str, Value | None]) -> Value | None:
        return known[key] if key in known else self._mirror.machine.live.get(key)

    def _build_revision_guard(self, key: str, known: dict[str, Value | None]) -> Message:
        value = self._get_known_value(key, known)
        return txn_building.mod_revision_compare(
            (self._prefix + key).encode(), value.mod_revision if value is not None else 0
        )

    def _on_guards_failed(self, txn: Txn, txn_response: Message, known: dict[str, Value | None]) -> TxnReply | None:
        responses = txn_response.get("responses", [])
        if txn.request_id and (stored_kv := txn_building.parse_stored_reply(responses.pop())) is not None:
            stored_reply = msgspec.msgpack.decode(stored_kv["value"], type=StoredTxnReply)
            revision = to_store_revision(stored_kv["mod_revision"])
            return TxnReply(
                stored_reply.succeeded, revision, [ChangeResult(ChangeOutcome.DONE, revision)] * stored_reply.changes
            )
        values = [compare.key for compare in txn.compares if compare.target is CompareTarget.VALUE]
        for key, response in zip(values, responses, strict=True):
            known[key] = txn_building.parse_read_response(response, self._prefix, self._cipher)
        return None

    def _explain_failed_changes(
        self, changes: list[Change], responses: list[Message], revision: int, known: dict[str, Value | None]
    ) -> TxnReply | None:
        results: list[ChangeResult] = []
        refused = False
        for change, response in zip(changes, responses, strict=True):
            current = known[change.key] = txn_building.parse_read_response(response, self._prefix, self._cipher)
            rejection = txn_building.explain_rejection(change, current)
            refused = refused or rejection is not None
            results.append(rejection or ChangeResult(ChangeOutcome.DONE, 0))
        return TxnReply(False, revision, results) if refused else None

    def _reply_from_error(self, error: EtcdRefused, txn: Txn) -> TxnReply:
        """etcd does not say which change it refused, so the reply marks every change that may have been the cause."""
        outcome = {NO_LEASE: ChangeOutcome.NO_LEASE, NO_SPACE: ChangeOutcome.NO_SPACE}.get(error.message)
        if outcome is None:
            raise error
        results = [
            ChangeResult(outcome if change.lease or outcome is ChangeOutcome.NO_SPACE else ChangeOutcome.DONE, 0)
            for change in txn.success
        ]
        return TxnReply(False, self._mirror.machine.revision, results)
