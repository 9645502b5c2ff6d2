"""One recorded request, and the JSON of its events."""

from datetime import UTC, datetime
from functools import partial
from typing import Any

import msgspec
import orjson

from orchestrator.apimachinery.encoded import EncodedObject, Object, decode_part
from orchestrator.apiserver.audit.log import EventEncoder
from orchestrator.apiserver.audit.policy import AuditDecision, AuditLevel
from orchestrator.apiserver.authorization.rbac import RequestAttributes
from orchestrator.apiserver.frontend_messages import AccessDecision
from orchestrator.client.protocol import Identity, RequestOrigin, Response

MAX_AGENT = 1024
"""The most characters of a user agent that an audit event records."""
BODY_QUOTING_CODES = (400, 422, 500)
"""The errors of decoding, patching and validation, whose messages can quote the body of the request."""
OMITTED_MESSAGE = "the message is omitted, because it can quote the values of a Secret"


class AuditRecord(msgspec.Struct, eq=False):
    """A request that is audited. ``decision`` has the audit level that the policy demands for it."""

    decision: AuditDecision
    identity: Identity | None
    """None: the caller is not authenticated."""
    attributes: RequestAttributes
    origin: RequestOrigin
    body: bytes = b""
    """The object or patch of the request, in MessagePack."""
    annotations: dict[str, str] = {}
    is_tentative: bool = False
    """Whether the request is recorded only when its response shows that it will not be sent again."""

    def annotate_access(self, access: AccessDecision) -> None:
        self.annotations |= {
            "authorization.k8s.io/decision": "allow" if access.allowed else "forbid",
            "authorization.k8s.io/reason": access.reason,
        }


class AuditOutcome(msgspec.Struct, frozen=True):
    """The response that the caller received. For a list, ``kind`` and ``api_version`` describe its items."""

    code: int
    status: Object | None = None
    response: Response | None = None
    kind: str = ""
    api_version: str = ""


def make_event_encoder(
    record: AuditRecord, stage: str, now: float, outcome: AuditOutcome | None = None
) -> EventEncoder:
    """The audit event of one stage. Encoding is deferred until the line is written, because large bodies are slow."""
    return partial(_encode_event, record, dict(record.annotations), stage, now, outcome)


def _encode_event(
    record: AuditRecord, annotations: dict[str, str], stage: str, now: float, outcome: AuditOutcome | None
) -> bytes:
    level, origin = record.decision.level, record.origin
    event: Object = {
        "kind": "Event",
        "apiVersion": "audit.k8s.io/v1",
        "level": str(level),
        "auditID": origin.audit_id,
        "stage": stage,
        "requestURI": origin.uri,
        "verb": record.attributes.verb,
        "user": user.build_user_info() if (user := origin.impersonator or record.identity) else {},
    }
    if origin.impersonator is not None:
        event["impersonatedUser"] = record.identity.build_user_info() if record.identity else {}
    event |= {"sourceIPs": list(origin.addresses)} if origin.addresses else {}
    event |= {"userAgent": _truncate_user_agent(origin.agent)} if origin.agent else {}
    if not record.attributes.path:
        event["objectRef"] = _build_object_reference(record.attributes, outcome)
    if outcome is not None:
        event["responseStatus"] = _build_response_status(record, outcome)
    if level >= AuditLevel.Request and record.body:
        event["requestObject"] = _strip_managed_fields(msgspec.msgpack.decode(record.body), record.decision)
    if level >= AuditLevel.RequestResponse and outcome is not None and _has_body(outcome.response):
        event["responseObject"] = _build_response_object(outcome, record.decision)
    event |= {
        "requestReceivedTimestamp": _format_micro_time(origin.received),
        "stageTimestamp": _format_micro_time(now),
    }
    if annotations:
        event["annotations"] = annotations
    return orjson.dumps(event, option=orjson.OPT_APPEND_NEWLINE)


def _truncate_user_agent(agent: str) -> str:
    return agent if len(agent) <= MAX_AGENT else f"{agent[:MAX_AGENT]}...TRUNCATED"


def _build_object_reference(attributes: RequestAttributes, outcome: AuditOutcome | None) -> Object:
    parts = {
        "resource": attributes.resource,
        "namespace": attributes.namespace,
        "name": attributes.name,
        "apiGroup": attributes.group,
        "apiVersion": attributes.version,
        "subresource": attributes.subresource,
    }
    written = outcome.response.object if outcome is not None and outcome.response is not None else None
    if written is not None:
        metadata = written.decode_metadata()
        parts["name"] = parts["name"] or metadata.get("name", "")
        if attributes.verb not in ("get", "create"):
            parts |= {"uid": metadata.get("uid", ""), "resourceVersion": metadata.get("resourceVersion", "")}
    return {key: value for key, value in parts.items() if value}


def _build_response_status(record: AuditRecord, outcome: AuditOutcome) -> Object:
    status = outcome.status
    if status is None and outcome.response is not None and outcome.code >= 400:
        status = decode_part(outcome.response.body)
    if status and outcome.code in BODY_QUOTING_CODES and _hides_secret_body(record):
        status = status | {"message": OMITTED_MESSAGE, "details": None}
    status_keys = ("status", "message", "reason", "details")
    return {
        "metadata": {},
        **{key: status[key] for key in status_keys if status and status.get(key)},
        "code": outcome.code,
    }


def _hides_secret_body(record: AuditRecord) -> bool:
    """Whether the request writes a Secret, and the policy does not ask for its body."""
    attributes = record.attributes
    is_secret = (attributes.group, attributes.resource) == ("", "secrets")
    return is_secret and attributes.verb in ("create", "update", "patch") and record.decision.level < AuditLevel.Request


def _has_body(response: Response | None) -> bool:
    return response is not None and not response.watch


def _build_response_object(outcome: AuditOutcome, decision: AuditDecision) -> Object:
    """The body of the response."""
    response = outcome.response
    assert response is not None
    if response.object is not None:
        return _decode_response_item(response.object, outcome, decision)
    if response.items is not None:
        # Each item is encoded separately, because one call for a long list would keep the interpreter lock too long.
        # The copy drops the spare capacity of orjson's buffer.
        items = [
            orjson.Fragment(b"%b" % orjson.dumps(_decode_response_item(item, outcome, decision)))
            for item in response.items
        ]
        head = {"kind": f"{outcome.kind}List", "apiVersion": outcome.api_version}
        return head | {"metadata": {"resourceVersion": str(response.revision)}, "items": items}
    body: Object = _strip_managed_fields(decode_part(response.body), decision)
    return body


def _decode_response_item(encoded: EncodedObject, outcome: AuditOutcome, decision: AuditDecision) -> Object:
    obj = {"kind": outcome.kind, "apiVersion": outcome.api_version} | encoded.decode()
    _strip_managed_fields(obj, decision)
    return obj


def _strip_managed_fields(document: Any, decision: AuditDecision) -> Any:
    """The document without managed fields, unless the rule wants them."""
    if decision.managed_fields or not isinstance(document, dict):
        return document
    for obj in (document, *(document.get("items") or ())):
        if isinstance(obj, dict) and isinstance(obj.get("metadata"), dict):
            obj["metadata"].pop("managedFields", None)
    return document


def _format_micro_time(timestamp: float) -> str:
    return datetime.fromtimestamp(timestamp, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
