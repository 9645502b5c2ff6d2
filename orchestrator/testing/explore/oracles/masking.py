"""Turns objects into fields that are equal in two runs unless the operator has acted differently. Pure."""

import base64
import json
import re
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Any

from orchestrator.apimachinery.encoded import Object
from orchestrator.testing.explore.records import ObjectState

UID = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
TIME = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d+)?(?:Z| ?[+-]\d\d:?\d\d(?: [A-Z]+)?)?(?: m=\S+)?")
PLACEHOLDERS = (
    (TIME, "<time>"),
    (re.compile(r"\b10(?:\.\d{1,3}){3}\b"), "<address>"),
    (re.compile(r"(?<![\w-])node-\d\b"), "<node>"),
    (re.compile(r"(?<=kube-api-access-)\w{5}"), "*"),
)
DROPPED_FIELD = re.compile(r"(?i:resource-?version)$|^(managedFields|containerID|deployment\.kubernetes\.io/revision)$")
RELATIVE_FIELD = re.compile(r"(?i:generation|nodeport)(\.|$)")
"""Only the relations of these fields are compared, and not even their presence."""
HASH_LABELS = ("pod-template-hash", "controller-revision-hash")
SUFFIX_LENGTH = 5
MAX_PREFIX_LENGTH = 58
"""A generated name consists of at most this much of ``generateName``, and the suffix."""
WORKLOAD_STATUS = ("replicas", "readyReplicas", "numberReady", "succeeded", "failed")
"""The rest of a built-in workload's status depends on the path by which it was reached."""


class Masker:
    """Replaces what differs from run to run. It must ``learn`` each object when that first appears."""

    def __init__(self) -> None:
        self._titles_by_uid: dict[str, str] = {}
        self._stable_names: dict[str, str] = {}

    def learn(self, obj: Object) -> None:
        metadata = obj["metadata"]
        for label in HASH_LABELS:
            if len(digest := (metadata.get("labels") or {}).get(label, "").rpartition("-")[2]) > SUFFIX_LENGTH:
                self._stable_names[digest] = "*"
        prefix = metadata.get("generateName", "")[:MAX_PREFIX_LENGTH]
        if prefix and metadata["name"][:-SUFFIX_LENGTH] == prefix:
            self._stable_names[metadata["name"]] = f"{prefix}*"
        self._titles_by_uid[metadata.get("uid", "")] = self.format_title(obj)

    def format_title(self, obj: Object) -> str:
        return self.mask_text(format_object_title(obj))

    def mask_text(self, text: str) -> str:
        for name, stable_name in reversed(self._stable_names.items()):  # A name may contain an earlier one.
            text = text.replace(name, stable_name)
        for pattern, placeholder in PLACEHOLDERS:
            text = pattern.sub(placeholder, text)
        return UID.sub(lambda match: f"<uid of {self._titles_by_uid.get(match[0], 'something')}>", text)

    def mask_object(self, obj: Object, ignore: Sequence[str] = ()) -> ObjectState:
        state = ObjectState(self.format_title(obj), {})
        for real_path, value in flatten_fields(_simplify_object(obj)):
            path = self.mask_text(real_path)
            if is_ignored(ignore, state.title, path):
                continue
            if not RELATIVE_FIELD.search(path):
                state.fields[path] = self.mask_text(value)
            if state.fields.get(path) != value:
                state.unmasked[path] = value
        return state


def format_object_title(obj: Object) -> str:
    return format_title(obj["kind"], obj["metadata"]["name"], obj["metadata"].get("namespace", ""))


def format_title(kind: str, name: str, namespace: str) -> str:
    title = f"{kind.lower()}/{name}"
    return title if namespace in ("", "default") else f"{title} in {namespace}"


def is_bookkeeping(path: str) -> bool:
    return path.startswith(("status", "metadata"))


def is_ignored(patterns: Sequence[str], subject: str, field: str) -> bool:
    """A pattern is ``FIELD`` or ``OBJECT:FIELD``, and also covers the fields below. Both parts can contain colons."""
    for pattern in patterns:
        readings = [(pattern[: colon.start()], pattern[colon.end() :]) for colon in re.finditer(":", pattern)]
        for subjects, fields in [("", pattern), *readings]:
            is_subject = any(fnmatchcase(name, subjects or "*") for name in (subject, subject.partition(" ")[0]))
            if is_subject and (field == fields or fnmatchcase(field, fields) or fnmatchcase(field, f"{fields}.*")):
                return True
    return False


def flatten_fields(value: Any, path: str = "") -> Iterator[tuple[str, str]]:
    """The leaves of ``value``. Items of a list go by their name or type, and a list of scalars is one sorted leaf."""
    if isinstance(value, list) and any(isinstance(item, dict) for item in value):
        value = dict(zip(_name_items(value), value, strict=True))
    if isinstance(value, dict):
        for name, inner in value.items():
            if not DROPPED_FIELD.search(name):
                yield from flatten_fields(inner, f"{path}.{name}" if path else name)
    elif isinstance(value, list) and value:
        yield path, json.dumps(sorted(value, key=str))
    elif value is not None and value != []:
        yield path, value if isinstance(value, str) else json.dumps(value)


def _name_items(items: list[Any]) -> list[str]:
    for key in ("name", "type"):
        names = [str(item[key]) for item in items if isinstance(item, dict) and key in item]
        if len(set(names)) == len(items):
            return names
    return [str(index) for index in range(len(items))]


def _simplify_object(obj: Object) -> Object:
    status, kind = obj.get("status") or {}, (obj["apiVersion"], obj["kind"])
    if kind == ("v1", "Pod"):
        ready = [condition["status"] for condition in status.get("conditions", ()) if condition["type"] == "Ready"]
        return {**obj, "status": {"phase": status.get("phase"), "ready": ready == ["True"]}}
    if kind == ("v1", "Secret"):
        data = {name: base64.b64decode(text or "").decode("latin-1") for name, text in (obj.get("data") or {}).items()}
        return {**obj, "data": data}
    if obj["apiVersion"] in ("apps/v1", "batch/v1"):
        return {**obj, "status": {name: status.get(name) or None for name in WORKLOAD_STATUS}}
    return obj
