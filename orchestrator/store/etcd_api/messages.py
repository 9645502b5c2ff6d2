"""etcd's v3 requests as its JSON gateway accepts them: bytes in base64, 64-bit numbers as text or number.

Field names are those of etcd's protocol (``rpc.proto``). Their lowerCamelCase spelling is accepted too.
"""

from typing import Any

import msgspec
import orjson

from orchestrator.store.etcd_api.errors import INVALID_ARGUMENT, GatewayError

EnumValue = str | int
"""A value of an enumeration: its name or its number."""


class RangeRequest(msgspec.Struct, forbid_unknown_fields=True):
    key: bytes = b""
    range_end: bytes = b""
    limit: int = 0
    revision: int = 0
    sort_order: EnumValue = 0
    sort_target: EnumValue = 0
    serializable: bool = False
    keys_only: bool = False
    count_only: bool = False
    min_mod_revision: int = 0
    max_mod_revision: int = 0
    min_create_revision: int = 0
    max_create_revision: int = 0


class PutRequest(msgspec.Struct, forbid_unknown_fields=True):
    key: bytes = b""
    value: bytes = b""
    lease: int = 0
    prev_kv: bool = False
    ignore_value: bool = False
    ignore_lease: bool = False


class DeleteRangeRequest(msgspec.Struct, forbid_unknown_fields=True):
    key: bytes = b""
    range_end: bytes = b""
    prev_kv: bool = False


class Comparison(msgspec.Struct, forbid_unknown_fields=True):
    key: bytes = b""
    range_end: bytes = b""
    result: EnumValue = 0
    target: EnumValue = 0
    version: int = 0
    create_revision: int = 0
    mod_revision: int = 0
    value: bytes = b""
    lease: int = 0


class RequestOp(msgspec.Struct, forbid_unknown_fields=True):
    """One operation of a transaction. One of the four fields is set."""

    request_range: RangeRequest | None = None
    request_put: PutRequest | None = None
    request_delete_range: DeleteRangeRequest | None = None
    request_txn: TxnRequest | None = None


class TxnRequest(msgspec.Struct, forbid_unknown_fields=True):
    compare: list[Comparison] = []
    success: list[RequestOp] = []
    failure: list[RequestOp] = []


class CompactionRequest(msgspec.Struct, forbid_unknown_fields=True):
    revision: int = 0
    physical: bool = False


class LeaseGrantRequest(msgspec.Struct, forbid_unknown_fields=True):
    TTL: int = 0
    ID: int = 0


class LeaseRequest(msgspec.Struct, forbid_unknown_fields=True):
    """The request to revoke a lease, to keep it alive, or to read its time to live."""

    ID: int = 0
    keys: bool = False


class WatchCreate(msgspec.Struct, forbid_unknown_fields=True):
    key: bytes = b""
    range_end: bytes = b""
    start_revision: int = 0
    progress_notify: bool = False
    filters: list[EnumValue] = []
    prev_kv: bool = False
    watch_id: int = 0
    fragment: bool = False


class WatchCancel(msgspec.Struct, forbid_unknown_fields=True):
    watch_id: int = 0


class WatchRequest(msgspec.Struct, forbid_unknown_fields=True):
    create_request: WatchCreate | None = None
    cancel_request: WatchCancel | None = None
    progress_request: dict[str, Any] | None = None


class QuotaRequest(msgspec.Struct, forbid_unknown_fields=True):
    """Not part of etcd's API: etcd sets the quota by a command-line flag."""

    quota_bytes: int = 0


class MemberAddRequest(msgspec.Struct, rename={"peer_urls": "peerURLs"}):
    peer_urls: list[str]


class MemberRequest(msgspec.Struct, rename={"id": "ID"}):
    id: int


class MoveLeaderRequest(msgspec.Struct, rename={"target_id": "targetID"}):
    target_id: int


class EmptyRequest(msgspec.Struct):
    """A request whose fields are ignored."""


_decoders: dict[type[msgspec.Struct], msgspec.json.Decoder[Any]] = {}


def decode_request[R: msgspec.Struct](body: bytes, kind: type[R]) -> R:
    """Decodes the JSON body of a request as ``kind``. Raises ``GatewayError``."""
    decoder = _decoders.get(kind)
    if decoder is None:
        decoder = _decoders[kind] = msgspec.json.Decoder(kind, strict=False)
    try:
        request: R = decoder.decode(body or b"{}")
        return request
    except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
        pass
    try:
        return msgspec.convert(_keep_known_fields(orjson.loads(body), kind), kind, strict=False)
    except (msgspec.MsgspecError, orjson.JSONDecodeError, UnicodeDecodeError, RecursionError) as error:
        raise GatewayError(INVALID_ARGUMENT, f"expected {kind.__name__}: {error}") from error


def _keep_known_fields(value: Any, kind: type[msgspec.Struct]) -> Any:
    """Keeps the fields that ``kind`` has, in the protocol's spelling. Ignores the others, as etcd does."""
    if not isinstance(value, dict):
        return value
    fields = {}
    for name, item in value.items():
        field = name if name.isupper() else _to_snake_case(name)
        if item is None or field not in kind.__struct_fields__:
            continue
        nested_kind = _NESTED_TYPES.get((kind, field))
        if nested_kind is None:
            fields[field] = item
        else:
            fields[field] = (
                [_keep_known_fields(element, nested_kind) for element in item]
                if isinstance(item, list)
                else _keep_known_fields(item, nested_kind)
            )
    return fields


def _to_snake_case(name: str) -> str:
    return "".join(f"_{character.lower()}" if character.isupper() else character for character in name)


_NESTED_TYPES: dict[tuple[type[msgspec.Struct], str], type[msgspec.Struct]] = {
    (TxnRequest, "compare"): Comparison,
    (TxnRequest, "success"): RequestOp,
    (TxnRequest, "failure"): RequestOp,
    (RequestOp, "request_range"): RangeRequest,
    (RequestOp, "request_put"): PutRequest,
    (RequestOp, "request_delete_range"): DeleteRangeRequest,
    (RequestOp, "request_txn"): TxnRequest,
    (WatchRequest, "create_request"): WatchCreate,
    (WatchRequest, "cancel_request"): WatchCancel,
}


def parse_enum(name: EnumValue, names: tuple[str, ...], field: str) -> int:
    """The number of an enumeration's value. Raises ``GatewayError``."""
    if isinstance(name, str) and name in names:
        return names.index(name)
    if isinstance(name, int) and 0 <= name < len(names):
        return name
    raise GatewayError(INVALID_ARGUMENT, f"{field}: expected one of {', '.join(names)}, found {name!r}")
