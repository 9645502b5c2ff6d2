"""One recorded request, and the JSON of its events."""

from __future__ import annotations

from datetime import UTC, datetime
from functools import partial
from typing import Any

import msgspec
import orjson

from orchestrator.apimachinery.encoded import Encoded, Object, decode_part
from orchestrator.apiserver.audit.log import Line
from orchestrator.apiserver.audit.policy import Level, Recorded
from orchestrator.apiserver.rbac import Attributes
from orchestrator.client.protocol import Identity, Origin, Response

MAX_AGENT = 1024
"""The most characters of a user agent that an audit event records."""


class Record(msgspec.Struct, eq=False):
    """A request that is audited. ``wanted`` has the audit level that the policy demands for it."""

    wanted: Recorded
    who: Identity | None
    """None: the caller is not authenticated."""
    asked: Attributes
    origin: Origin
    body: bytes = b""
    """The object or patch of the request, in MessagePack."""
    annotations: dict[str, str] = {}


class Outcome(msgspec.Struct, frozen=True):
    """The response that the caller received. For a list, ``kind`` and ``api_version`` describe its items."""

    code: int
    status: Object | None = None
    response: Response | None = None
    kind: str = ""
    api_version: str = ""


def line(record: Record, stage: str, now: float, outcome: Outcome | None = None) -> Line:
    """The audit event of one stage. Encoding is deferred until the line is written, because large bodies are slow."""
    return partial(_encoded, record, dict(record.annotations), stage, now, outcome)


def _encoded(record: Record, annotations: dict[str, str], stage: str, now: float, outcome: Outcome | None) -> bytes:
    level, origin = record.wanted.level, record.origin
    event: Object = {
        "kind": "Event",
        "apiVersion": "audit.k8s.io/v1",
        "level": str(level),
        "auditID": origin.audit_id,
        "stage": stage,
        "requestURI": origin.uri,
        "verb": record.asked.verb,
        "user": _user(origin.impersonator or record.who),
    }
    if origin.impersonator is not None:
        event["impersonatedUser"] = _user(record.who)
    event |= {"sourceIPs": list(origin.addresses)} if origin.addresses else {}
    event |= {"userAgent": _shortened(origin.agent)} if origin.agent else {}
    if not record.asked.path:
        event["objectRef"] = _reference(record.asked, outcome)
    if outcome is not None:
        event["responseStatus"] = _status(outcome)
    if level >= Level.Request and record.body:
        event["requestObject"] = _bare(msgspec.msgpack.decode(record.body), record.wanted)
    if level >= Level.RequestResponse and outcome is not None and _has_body(outcome.response):
        event["responseObject"] = _bare(_answered(outcome), record.wanted)
    event |= {"requestReceivedTimestamp": _micro(origin.received), "stageTimestamp": _micro(now)}
    if annotations:
        event["annotations"] = annotations
    return orjson.dumps(event, option=orjson.OPT_APPEND_NEWLINE)


def _user(who: Identity | None) -> Object:
    if who is None:
        return {}
    parts = {"username": who.user, "uid": who.uid, "groups": list(who.groups), "extra": who.extra}
    return {key: value for key, value in parts.items() if value}


def _shortened(agent: str) -> str:
    return agent if len(agent) <= MAX_AGENT else f"{agent[:MAX_AGENT]}...TRUNCATED"


def _reference(asked: Attributes, outcome: Outcome | None) -> Object:
    parts = {
        "resource": asked.resource,
        "namespace": asked.namespace,
        "name": asked.name,
        "apiGroup": asked.group,
        "apiVersion": asked.version,
        "subresource": asked.subresource,
    }
    written = outcome.response.object if outcome is not None and outcome.response is not None else None
    if written is not None:
        metadata = written.decode_metadata()
        parts["name"] = parts["name"] or metadata.get("name", "")
        if asked.verb not in ("get", "create"):
            parts |= {"uid": metadata.get("uid", ""), "resourceVersion": metadata.get("resourceVersion", "")}
    return {key: value for key, value in parts.items() if value}


def _status(outcome: Outcome) -> Object:
    status = outcome.status
    if status is None and outcome.response is not None and outcome.code >= 400:
        status = decode_part(outcome.response.body)
    kept = ("status", "message", "reason", "details")
    return {"metadata": {}, **{key: status[key] for key in kept if status and status.get(key)}, "code": outcome.code}


def _has_body(response: Response | None) -> bool:
    return response is not None and not response.watch


def _answered(outcome: Outcome) -> Object:
    """The body of the response."""
    response = outcome.response
    assert response is not None
    if response.object is not None:
        return _typed(response.object, outcome.kind, outcome.api_version)
    if response.items is not None:
        items = [_typed(item, outcome.kind, outcome.api_version) for item in response.items]
        head = {"kind": f"{outcome.kind}List", "apiVersion": outcome.api_version}
        return head | {"metadata": {"resourceVersion": str(response.revision)}, "items": items}
    return decode_part(response.body)


def _typed(encoded: Encoded, kind: str, api_version: str) -> Object:
    return {"kind": kind, "apiVersion": api_version} | encoded.decode()


def _bare(document: Any, wanted: Recorded) -> Any:
    """The document without managed fields, unless the rule wants them."""
    if wanted.managed_fields or not isinstance(document, dict):
        return document
    for one in (document, *(document.get("items") or ())):
        if isinstance(one, dict) and isinstance(one.get("metadata"), dict):
            one["metadata"].pop("managedFields", None)
    return document


def _micro(moment: float) -> str:
    return datetime.fromtimestamp(moment, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
