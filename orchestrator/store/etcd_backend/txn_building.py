"""Converts changes to etcd's transactions, and the responses back.

Each change is one transaction. Its condition is a compare, and the key is read in case the condition fails. A change
that keeps parts or fields of the previous value is completed from the known value, on condition that this is still the
current one. If it is not, etcd's response contains the current one, and the transaction is built again.
"""

import msgspec

from orchestrator.store.etcd_backend.encoding import FIRST_REVISION, REQUESTS_PREFIX, encode_value, to_store_value
from orchestrator.store.etcd_backend.encryption import RECORD_KEY, SecretCipher
from orchestrator.store.etcd_backend.messages import encode_conditional_write
from orchestrator.store.etcd_backend.wire import Message
from orchestrator.store.protocol import (
    AFTER,
    Change,
    ChangeOutcome,
    ChangeResult,
    Compare,
    CompareRelation,
    CompareTarget,
    Value,
)

TARGET_NAMES = {
    CompareTarget.MOD_REVISION: "MOD",
    CompareTarget.CREATE_REVISION: "CREATE",
    CompareTarget.VERSION: "VERSION",
    CompareTarget.LEASE: "LEASE",
}
OPERAND_FIELDS = {
    CompareTarget.MOD_REVISION: "mod_revision",
    CompareTarget.CREATE_REVISION: "create_revision",
    CompareTarget.VERSION: "version",
    CompareTarget.LEASE: "lease",
}


class PreparedChange(msgspec.Struct, frozen=True):
    """One change as a request to etcd. ``rejection`` is the result if the current value makes the change impossible."""

    compares: list[Message]
    operation: Message | None
    rejection: ChangeResult | None = None


def prepare_change(change: Change, current: Value | None, prefix: str, cipher: SecretCipher) -> PreparedChange:
    """Builds the request for ``change``. ``current`` is the key's value in the mirror.

    If the change keeps parts or fields of that value, the request also checks that the value is still current.
    """
    key = (prefix + change.key).encode()
    if change.expect == AFTER:
        return PreparedChange(
            [], None, ChangeResult(ChangeOutcome.CONFLICT, current.mod_revision if current is not None else 0)
        )
    compares = [] if change.expect is None else [mod_revision_compare(key, change.expect)]
    if change.parts is None:
        operation = {"request_delete_range": {"key": key, "prev_kv": True}}
        return PreparedChange(
            [*compares, {"key": key, "target": "VERSION", "result": "GREATER", "version": 0}], operation
        )
    parts, fields = change.parts, change.fields
    if None in parts or fields is None:
        compares.append(mod_revision_compare(key, current.mod_revision if current is not None else 0))
        if None in parts and (current is None or len(current.parts) < len(parts)):
            revision = current.mod_revision if current is not None else 0
            return PreparedChange(compares, None, ChangeResult(ChangeOutcome.MISSING, revision))
    if cipher.covers(change.key):
        compares.append(mod_revision_compare((prefix + RECORD_KEY).encode(), cipher.record_revision))
    value = cipher.encrypt(change.key, _encode_merged_value(change, current))
    return PreparedChange(compares, {"request_put": {"key": key, "value": value, "lease": change.lease}})


def encode_expected_change(change: Change, current: Value | None, prefix: str, revision_offset: int) -> bytes | None:
    """The short request for a change that expects the value ``current``; None for any other change.

    The request reads nothing, because its success proves that ``current`` was the previous value.
    """
    if change.expect is None or explain_rejection(change, current) is not None:
        return None
    value = None if change.parts is None else _encode_merged_value(change, current)
    etcd_revision = change.expect + FIRST_REVISION - revision_offset if change.expect else 0
    return encode_conditional_write((prefix + change.key).encode(), etcd_revision, value, change.lease)


def _encode_merged_value(change: Change, current: Value | None) -> bytes:
    """The value of a put, with the parts and fields that the put keeps of ``current``."""
    assert change.parts is not None
    old_parts, old_fields = (current.parts, current.fields) if current is not None else ((), {})
    parts = tuple([old_parts[i] if part is None else part for i, part in enumerate(change.parts)])
    return encode_value(parts, old_fields if change.fields is None else change.fields, change.cause)


def mod_revision_compare(key: bytes, revision: int) -> Message:
    """An etcd compare that holds if ``key`` has this mod revision in the store's numbering (0: missing)."""
    etcd_revision = revision + FIRST_REVISION if revision else 0
    return {"key": key, "target": "MOD", "result": "EQUAL", "mod_revision": etcd_revision}


def to_etcd_compare(compare: Compare, prefix: str) -> Message:
    """A compare that etcd itself can evaluate: of any target except the value and the store's revision."""
    assert isinstance(compare.operand, int), "the operand was checked"
    operand, relation = compare.operand, compare.relation
    if compare.target in (CompareTarget.MOD_REVISION, CompareTarget.CREATE_REVISION) and operand > 0:
        operand += FIRST_REVISION
    elif (
        compare.target in (CompareTarget.MOD_REVISION, CompareTarget.CREATE_REVISION)
        and operand == 0
        and relation is CompareRelation.LESS
    ):
        operand = -1  # A missing key counts as 0, and no revision is less than that.
    return {
        "key": (prefix + compare.key).encode(),
        "target": TARGET_NAMES[compare.target],
        "result": relation.name,
        OPERAND_FIELDS[compare.target]: operand,
    }


def explain_rejection(change: Change, current: Value | None) -> ChangeResult | None:
    """Why ``change`` is refused, given the key's current value ``current``.

    None if only the mirror's value was outdated.
    """
    revision = current.mod_revision if current is not None else 0
    if change.expect is not None and change.expect != revision:
        return ChangeResult(ChangeOutcome.CONFLICT, revision)
    if change.parts is None:
        return ChangeResult(ChangeOutcome.MISSING, 0) if current is None else None
    if None in change.parts and (current is None or len(current.parts) < len(change.parts)):
        return ChangeResult(ChangeOutcome.MISSING, revision)
    return None


def build_read_operation(change: Change, prefix: str) -> Message:
    return {"request_range": {"key": (prefix + change.key).encode()}}


def parse_read_response(response: Message, prefix: str, cipher: SecretCipher) -> Value | None:
    """The value that a ``request_range`` of one key found."""
    kvs = response.get("response_range", {}).get("kvs", [])
    return to_store_value(kvs[0], prefix, cipher) if kvs else None


def parse_change_result(
    change: Change, response: Message, revision: int, prefix: str, cipher: SecretCipher
) -> ChangeResult:
    """The result of a successful change. A deleted value keeps its mod revision, not that of the delete."""
    if change.parts is not None:
        return ChangeResult(ChangeOutcome.DONE, revision)
    previous = response.get("response_delete_range", {}).get("prev_kvs", [])
    return ChangeResult(ChangeOutcome.DONE, revision, to_store_value(previous[0], prefix, cipher) if previous else None)


def build_idempotency_guard(request_id: str) -> tuple[Message, Message]:
    """A compare that holds if the request has not been applied yet, and an operation that reads its stored reply."""
    key = (REQUESTS_PREFIX + request_id).encode()
    return {"key": key, "target": "VERSION", "result": "EQUAL", "version": 0}, {"request_range": {"key": key}}


def parse_stored_reply(response: Message) -> Message | None:
    """The stored reply of a request that was done before; None if there is none."""
    kvs = response.get("response_range", {}).get("kvs", [])
    return kvs[0] if kvs else None


def build_store_reply_operation(request_id: str, lease: int, encoded_reply: bytes) -> Message:
    return {"request_put": {"key": (REQUESTS_PREFIX + request_id).encode(), "value": encoded_reply, "lease": lease}}
