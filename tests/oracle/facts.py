"""Reduces a response to the parts on which clients can rely, without values that differ in each run."""

import base64
import gzip
import json
import re
from email.message import Message
from typing import Any

UID = re.compile(r"[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}")
TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z")
ADDRESS = re.compile(r"\b10\.(?!96\.77\.7[78]\b)(?:9[6-9]|10\d|11[01])\.\d{1,3}\.\d{1,3}\b")
"""Matches Service addresses, except those that the manifests set."""
AGE = re.compile(r"\d+[sd]|<invalid>")
AGO = re.compile(r"\(\d+[sd] ago\)")
"""Ages depend on the time of the request."""
LONG = 10_000
"""Of longer texts only the length is recorded."""
HEADERS = ("Content-Type", "Content-Encoding", "Warning", "Retry-After")
OPAQUE = {"resourceVersion": "<revision>", "continue": "<continue>", "token": "<token>", "serverAddress": "<server>"}
VERSION_FIELDS = {"gitCommit", "buildDate", "goVersion", "compiler", "platform", "gitTreeState", "gitVersion"}
EPOCHS = ("2026-01-01T00:00:00Z",)
FILLED_LATER = {
    "APIService": ["conditions"],
    "FlowSchema": ["conditions"],
    "CustomResourceDefinition": ["conditions", "acceptedNames"],
}
"""Status fields that controllers inside kube-apiserver set a moment after the creation, so they are ignored."""


def scrub(value: Any, key: str = "") -> Any:
    """Return ``value`` with UIDs, timestamps and addresses replaced by placeholders."""
    if isinstance(value, dict):
        remove_controller_fields(value)
        return {name: scrub(inner, name) for name, inner in value.items() if name not in VERSION_FIELDS}
    if isinstance(value, list):
        scrubbed = [scrub(inner, key) for inner in value]
        return sorted(scrubbed, key=_manager_sort_key) if key == "managedFields" else scrubbed
    if not isinstance(value, str):
        return value
    if key in OPAQUE and value:
        return value if key == "resourceVersion" and value == "0" else OPAQUE[key]
    if len(value) > LONG:
        return f"<{len(value)} characters>"
    text = UID.sub("<uid>", value)
    text = TIME.sub(lambda match: match[0] if match[0] in EPOCHS else "<time>", text)
    text = ADDRESS.sub("<address>", text)
    text = re.sub(r"kube-api-access-[a-z0-9]+", "kube-api-access-<x>", text)
    text = re.sub(r"hash=[0-9A-Fa-f]+", "hash=<hash>", text)
    text = re.sub(r"current: \d+", "current: <revision>", text)
    text = re.sub(r"in record \(\d+\)", "in record (<revision>)", text)
    return re.sub(r"\b(gen-|GEN_)[a-z0-9]{5}\b", r"\1<x>", text)


def _manager_sort_key(entry: dict[str, Any]) -> tuple[str, ...]:
    """The sort key of managed fields: entries of the same second have no defined order."""
    return tuple(str(entry.get(key, "")) for key in ("operation", "manager", "subresource", "apiVersion"))


def remove_controller_fields(obj: dict[str, Any]) -> None:
    """Take out what a controller of the server writes, and its entry among the managers."""
    kind = str(obj.get("kind"))
    if kind.endswith("List") and kind.removesuffix("List") in FILLED_LATER:
        for item in obj.get("items") or []:
            _remove_status_fields(item, FILLED_LATER[kind.removesuffix("List")])
    elif kind in FILLED_LATER:
        _remove_status_fields(obj, FILLED_LATER[kind])


def _remove_status_fields(obj: dict[str, Any], keys: list[str]) -> None:
    if "metadata" not in obj:
        return
    for key in keys:
        (obj.get("status") or {}).pop(key, None)
    entries = obj["metadata"].get("managedFields") or []
    obj["metadata"]["managedFields"] = [entry for entry in entries if entry.get("subresource") != "status"]


def decompress_body(headers: Message, raw: bytes) -> bytes:
    return gzip.decompress(raw) if headers.get("Content-Encoding") == "gzip" else raw


def decode_body(raw: bytes, content_type: str) -> Any:
    if "json" in content_type:
        return json.loads(raw)
    if "protobuf" in content_type:
        return {"base64": base64.b64encode(raw).decode()}
    if raw.startswith(b'{"paths"'):
        return json.loads(raw)
    return raw.decode(errors="replace")


def trim_table(body: Any) -> Any:
    """Remove the column descriptions of a table, which are prose, and mask the ages in its cells."""
    if isinstance(body, dict) and body.get("kind") == "Table":
        for column in body.get("columnDefinitions") or []:
            column.pop("description", None)
        for row in body.get("rows") or []:
            row["cells"] = [_mask_age(cell) for cell in row["cells"]]
    return body


def _mask_age(cell: Any) -> Any:
    if not isinstance(cell, str):
        return cell
    return "<age>" if AGE.fullmatch(cell) else AGO.sub("(<age> ago)", cell)


def summarize_response(status: int, headers: Message, raw: bytes, *, watch: bool) -> dict[str, Any]:
    content_type = headers.get("Content-Type", "")
    summary: dict[str, Any] = {"code": status}
    summary.update({name: scrub(headers[name]) for name in HEADERS if name in headers})
    if watch and status == 200:
        events = [json.loads(line) for line in raw.splitlines() if line]
        for event in events:
            trim_table(event.get("object"))
        summary["events"] = scrub(events)
    elif raw:
        if b"\n  " in raw:
            summary["indented"] = True
        summary["body"] = scrub(trim_table(decode_body(raw, content_type)))
    return summary
