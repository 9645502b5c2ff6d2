"""etcd's transactions, with reads, ranges and nested transactions, on top of the store's.

A simple one (compares of single keys; puts, and reads of keys that it does not write) becomes one transaction of the
store, followed by the reads at its revision. Any other is evaluated here at the current revision, and is only applied
if that is still the current one. Otherwise it is evaluated again.
"""

from actors import Ref
from orchestrator.store.etcd_api.errors import (
    BUSY,
    DUPLICATE_KEY,
    INVALID_ARGUMENT,
    KEY_NOT_FOUND,
    LEASE_PROVIDED,
    RESOURCE_EXHAUSTED,
    TOO_MANY_OPERATIONS,
    VALUE_PROVIDED,
    GatewayError,
)
from orchestrator.store.etcd_api.kv import (
    ASK_SECONDS,
    PutBatcher,
    RangeReader,
    build_range_response,
    error_for_result,
    to_read_revision,
)
from orchestrator.store.etcd_api.messages import (
    Comparison,
    DeleteRangeRequest,
    PutRequest,
    RangeRequest,
    RequestOp,
    TxnRequest,
    parse_enum,
)
from orchestrator.store.etcd_api.ranges import decode_key, parse_key_range
from orchestrator.store.etcd_api.responses import (
    FIRST_REVISION,
    Json,
    ResponseHeader,
    encode_key_value,
    encode_key_values,
    join_value_parts,
    to_proto_json,
)
from orchestrator.store.protocol import (
    MAX_TXN_OPS,
    Change,
    ChangeOutcome,
    Compare,
    CompareRelation,
    CompareTarget,
    Get,
    StoreRequest,
    Txn,
    TxnReply,
    Value,
)

RESULTS = ("EQUAL", "GREATER", "LESS", "NOT_EQUAL")
TARGETS = ("VERSION", "CREATE", "MOD", "VALUE", "LEASE")
MAX_TRIES = 64
"""Other writers may change the revision each time. After this many attempts the client is told to try again."""
STORE_TARGETS = {
    "VERSION": CompareTarget.VERSION,
    "CREATE": CompareTarget.CREATE_REVISION,
    "MOD": CompareTarget.MOD_REVISION,
    "LEASE": CompareTarget.LEASE,
}


class TxnHandlers:
    def __init__(self, store: Ref[StoreRequest], header: ResponseHeader, reader: RangeReader, puts: PutBatcher) -> None:
        self._store = store
        self._header = header
        self._reader = reader
        self._puts = puts

    async def run_txn(self, request: TxnRequest) -> Json:
        validate_txn(request)
        if is_simple_txn(request):
            return await self._run_simple_txn(request)
        async with self._puts.exclusive:
            for _ in range(MAX_TRIES):
                response = await self._evaluate_and_commit(request)
                if response is not None:
                    return response
        raise GatewayError(RESOURCE_EXHAUSTED, BUSY)

    async def delete_range(self, request: DeleteRangeRequest) -> Json:
        """A transaction with a single operation."""
        response = await self.run_txn(TxnRequest(success=[RequestOp(request_delete_range=request)]))
        deleted = response["responses"][0]["response_delete_range"]
        return {**deleted, "header": response["header"]}

    async def put(self, request: PutRequest) -> Json:
        """Runs a put that depends on the key's current value, as a transaction."""
        response = await self.run_txn(TxnRequest(success=[RequestOp(request_put=request)]))
        return {**response["responses"][0]["response_put"], "header": response["header"]}

    async def _run_simple_txn(self, request: TxnRequest) -> Json:
        compares = [_to_store_compare(comparison) for comparison in request.compare]
        success, failure = _puts_to_changes(request.success), _puts_to_changes(request.failure)
        reply: TxnReply = await self._store.ask(Txn(compares, success, failure), ASK_SECONDS)
        _raise_if_rejected(reply)
        branch = request.success if reply.succeeded else request.failure
        keys = [decode_key(op.request_range.key) for op in branch if op.request_range is not None]
        values: list[Value | None] = []
        if keys:
            values = (await self._store.ask(Get(keys, reply.revision), ASK_SECONDS)).values
        header = self._header.at_revision(reply.revision)
        responses: list[Json] = []
        for op in branch:
            if op.request_range is not None:
                value = values.pop(0)
                body = build_range_response(op.request_range, [value] if value else [], 1 if value else 0)
                responses.append({"response_range": {"header": header, **body}})
            else:
                responses.append({"response_put": {"header": header}})
        return {"header": header, **to_proto_json(succeeded=reply.succeeded, responses=responses)}

    async def _evaluate_and_commit(self, request: TxnRequest) -> Json | None:
        """Evaluates a transaction here and commits its writes.

        Returns None if the store's revision changed meanwhile.
        """
        # The revision is not read from the status, because this member's copy may lack changes that another member has
        # acknowledged.
        revision = (await self._store.ask(Get([]), ASK_SECONDS)).revision
        evaluator = _TxnEvaluator(self._reader, self._header, revision)
        response = await evaluator.evaluate(request)
        if len(evaluator.written) > MAX_TXN_OPS:
            raise GatewayError(INVALID_ARGUMENT, TOO_MANY_OPERATIONS)
        if not evaluator.written:
            return response
        guard = Compare("", CompareTarget.REVISION, CompareRelation.EQUAL, revision)
        reply = await self._store.ask(Txn([guard], list(evaluator.written.values())), ASK_SECONDS)
        _raise_if_rejected(reply)
        return response if reply.succeeded else None


class _TxnEvaluator:
    """Evaluates a transaction at ``revision``: what it would answer and write if it were the next one."""

    def __init__(self, reader: RangeReader, header: ResponseHeader, revision: int) -> None:
        self._reader = reader
        self._header = header
        self._revision = revision
        self.written: dict[str, Change] = {}
        self._overlay: dict[str, Value | None] = {}
        # Whether each transaction takes its success branch, by the ``id`` of its request, which lives as long as this
        # object.
        self._succeeded: dict[int, bool] = {}

    async def evaluate(self, request: TxnRequest) -> Json:
        await self._choose_branches(request)
        response = await self._evaluate_branch(request)
        header = self._header.at_revision(self._revision + 1 if self.written else self._revision)
        _add_headers(response, header)
        return {**response, "header": header}

    async def _choose_branches(self, request: TxnRequest) -> None:
        """Chooses the branches of this and all nested transactions before anything is written."""
        results = [await self._comparison_holds(comparison) for comparison in request.compare]
        self._succeeded[id(request)] = all(results)
        for op in request.success if all(results) else request.failure:
            if op.request_txn is not None:
                await self._choose_branches(op.request_txn)

    async def _evaluate_branch(self, request: TxnRequest) -> Json:
        succeeded = self._succeeded[id(request)]
        responses = [await self._evaluate_operation(op) for op in (request.success if succeeded else request.failure)]
        return to_proto_json(succeeded=succeeded, responses=responses)

    async def _read_with_overlay(self, key: bytes, end: bytes) -> list[Value]:
        """The values in a range, with the transaction's own writes so far."""
        key_range = parse_key_range(key, end)
        # For an empty store this reads at revision 0, which means "now". The commit checks that nothing has changed.
        values, _, _ = await self._reader.read_values(key_range, self._revision)
        by_key: dict[str, Value | None] = {value.key: value for value in values}
        by_key.update((name, value) for name, value in self._overlay.items() if key_range.contains(name))
        return [value for _, value in sorted(by_key.items()) if value is not None]

    async def _comparison_holds(self, comparison: Comparison) -> bool:
        values: list[Value | None] = list(await self._read_with_overlay(comparison.key, comparison.range_end))
        return all(evaluate_comparison(comparison, value) for value in values or [None])

    async def _evaluate_operation(self, op: RequestOp) -> Json:
        if op.request_range is not None:
            return {"response_range": await self._evaluate_range(op.request_range)}
        if op.request_put is not None:
            return {"response_put": await self._evaluate_put(op.request_put)}
        if op.request_delete_range is not None:
            return {"response_delete_range": await self._evaluate_delete(op.request_delete_range)}
        if op.request_txn is not None:
            return {"response_txn": await self._evaluate_branch(op.request_txn)}
        raise GatewayError(INVALID_ARGUMENT, KEY_NOT_FOUND)

    async def _evaluate_range(self, request: RangeRequest) -> Json:
        if request.revision:
            values, _, _ = await self._reader.read_values(
                parse_key_range(request.key, request.range_end), to_read_revision(request.revision)
            )
        else:
            values = await self._read_with_overlay(request.key, request.range_end)
        return build_range_response(request, values, len(values))

    async def _evaluate_put(self, request: PutRequest) -> Json:
        key = decode_key(request.key)
        current = next(iter(await self._read_with_overlay(request.key, b"")), None)
        if (request.ignore_value or request.ignore_lease) and current is None:
            raise GatewayError(INVALID_ARGUMENT, KEY_NOT_FOUND)
        content = request.value if current is None or not request.ignore_value else join_value_parts(current)
        lease = request.lease if current is None or not request.ignore_lease else current.lease
        self.written[key] = Change(key, (content,), lease=lease)
        revision = self._revision + 1
        created, version = (current.create_revision, current.version + 1) if current else (revision, 1)
        self._overlay[key] = Value(key, (content,), revision, created, version, {}, lease)
        return to_proto_json(prev_kv=encode_key_value(current)) if current is not None and request.prev_kv else {}

    async def _evaluate_delete(self, request: DeleteRangeRequest) -> Json:
        values = await self._read_with_overlay(request.key, request.range_end)
        for value in values:
            self.written[value.key] = Change(value.key, None)
            self._overlay[value.key] = None
        return to_proto_json(deleted=len(values), prev_kvs=encode_key_values(values) if request.prev_kv else [])


def _add_headers(txn_response: Json, header: Json) -> None:
    """Adds the header to each response. That of a nested transaction is empty, as in etcd."""
    for response in txn_response.get("responses", []):
        for kind, body in response.items():
            if kind == "response_txn":
                _add_headers(body, header)
            body["header"] = {} if kind == "response_txn" else header


def validate_txn(request: TxnRequest) -> None:
    """Checks a transaction as etcd does before it reads any key. Raises ``GatewayError``."""
    for branch in (request.success, request.failure):
        if max(len(branch), len(request.compare)) > MAX_TXN_OPS:
            raise GatewayError(INVALID_ARGUMENT, TOO_MANY_OPERATIONS)
        puts: set[bytes] = set()
        deleted = [op.request_delete_range for op in branch if op.request_delete_range is not None]
        for op in branch:
            if op.request_txn is not None:
                validate_txn(op.request_txn)
            if op.request_put is not None:
                validate_put(op.request_put)
                key = op.request_put.key
                if key in puts or any(
                    parse_key_range(deletion.key, deletion.range_end).contains(decode_key(key)) for deletion in deleted
                ):
                    raise GatewayError(INVALID_ARGUMENT, DUPLICATE_KEY)
                puts.add(key)


def validate_put(put: PutRequest) -> None:
    parse_key_range(put.key, b"")
    if put.ignore_value and put.value:
        raise GatewayError(INVALID_ARGUMENT, VALUE_PROVIDED)
    if put.ignore_lease and put.lease:
        raise GatewayError(INVALID_ARGUMENT, LEASE_PROVIDED)


def evaluate_comparison(comparison: Comparison, value: Value | None) -> bool:
    """etcd's comparison of one key. A comparison with the value of a missing key is always false."""
    target = TARGETS[parse_enum(comparison.target, TARGETS, "target")]
    relation = RESULTS[parse_enum(comparison.result, RESULTS, "result")]
    actual: int | bytes
    expected: int | bytes
    if target == "VALUE":
        if value is None:
            return False
        actual, expected = join_value_parts(value), comparison.value
        return _relation_holds(relation, (actual > expected) - (actual < expected))
    if target == "VERSION":
        actual, expected = (value.version if value else 0), comparison.version
    elif target == "LEASE":
        actual, expected = (value.lease if value else 0), comparison.lease
    elif target == "CREATE":
        actual, expected = (value.create_revision + FIRST_REVISION if value else 0), comparison.create_revision
    else:
        actual, expected = (value.mod_revision + FIRST_REVISION if value else 0), comparison.mod_revision
    return _relation_holds(relation, (actual > expected) - (actual < expected))


def _relation_holds(relation: str, sign: int) -> bool:
    return {"EQUAL": sign == 0, "GREATER": sign > 0, "LESS": sign < 0, "NOT_EQUAL": sign != 0}[relation]


def is_simple_txn(request: TxnRequest) -> bool:
    """Whether the etcd transaction ``request`` can be run as a single transaction of the store."""
    if any(
        comparison.range_end or TARGETS[parse_enum(comparison.target, TARGETS, "target")] == "VALUE"
        for comparison in request.compare
    ):
        return False
    return all(_is_simple_branch(branch) for branch in (request.success, request.failure))


def _is_simple_branch(branch: list[RequestOp]) -> bool:
    written = set()
    for op in branch:
        put, read = op.request_put, op.request_range
        if put is not None:
            if put.prev_kv or put.ignore_value or put.ignore_lease:
                return False
            written.add(put.key)
        elif read is None or read.range_end or read.revision:
            return False
    return not any(op.request_range is not None and op.request_range.key in written for op in branch)


def _to_store_compare(comparison: Comparison) -> Compare:
    target = TARGETS[parse_enum(comparison.target, TARGETS, "target")]
    relation = CompareRelation(parse_enum(comparison.result, RESULTS, "result"))
    operand = {
        "VERSION": comparison.version,
        "LEASE": comparison.lease,
        "CREATE": comparison.create_revision,
        "MOD": comparison.mod_revision,
    }[target]
    if target in ("CREATE", "MOD"):
        operand = _to_store_operand(operand, relation)
    return Compare(decode_key(comparison.key), STORE_TARGETS[target], relation, operand)


def _to_store_operand(revision: int, relation: CompareRelation) -> int:
    """Converts a revision of etcd in a comparison to one of the store. A missing key counts as 0 in both."""
    if revision == FIRST_REVISION:
        # No key has this revision: nothing equals it, and only a missing key is less.
        return {CompareRelation.GREATER: 0, CompareRelation.LESS: 1}.get(relation, -1)
    return revision - FIRST_REVISION if revision > 0 else revision


def _puts_to_changes(branch: list[RequestOp]) -> list[Change]:
    puts = [op.request_put for op in branch if op.request_put is not None]
    return [Change(decode_key(put.key), (put.value,), lease=put.lease) for put in puts]


def _raise_if_rejected(reply: TxnReply) -> None:
    if reply.succeeded:
        return
    for result in reply.results:
        if result.outcome is not ChangeOutcome.DONE and (error := error_for_result(result)) is not None:
            raise error
