"""Server-side apply, and the tracking of field managers in ``metadata.managedFields`` for all other writes.

The semantics are those of structured-merge-diff and of Kubernetes' ``managedfields`` package. One difference: entries
of other API versions are not converted; their field paths are used unchanged.
"""

from typing import Literal

import msgspec
import orjson

from orchestrator.apimachinery import errors
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields.field_sets import (
    MEMBER,
    FieldSet,
    difference,
    format_path,
    intersection,
    iter_member_paths,
    remove_subtrees,
    union,
)
from orchestrator.apimachinery.managed_fields.layouts import get_layout
from orchestrator.apimachinery.managed_fields.leaf import Layout, LayoutError
from orchestrator.apimachinery.managed_fields.type_mismatches import describe_type_mismatches
from orchestrator.apimachinery.quoting import quote
from orchestrator.apimachinery.shapes import Shape
from orchestrator.apimachinery.timestamps import parse_time, rfc3339

MAX_UPDATE_MANAGERS = 10
"""Maximum number of Update entries; beyond it the oldest are merged."""
ANCIENT = "ancient-changes"
BEFORE_APPLY = "before-first-apply"
LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"
RESET_MAIN: FieldSet = {"f:status": MEMBER}
"""Fields that a write to the main resource never owns if the kind has a status subresource."""
RESET_STATUS: FieldSet = {"f:spec": MEMBER}
"""Fields that a write to the status subresource never owns."""

_STRIPPED: FieldSet = {
    "f:apiVersion": MEMBER,
    "f:kind": MEMBER,
    "f:metadata": {
        ".": MEMBER,
        "f:name": MEMBER,
        "f:namespace": MEMBER,
        "f:creationTimestamp": MEMBER,
        "f:selfLink": MEMBER,
        "f:uid": MEMBER,
        "f:clusterName": MEMBER,
        "f:generation": MEMBER,
        "f:managedFields": MEMBER,
        "f:resourceVersion": MEMBER,
    },
}


class ManagedFieldsEntry(msgspec.Struct, frozen=True):
    """An entry of ``metadata.managedFields``: the fields that one manager owns."""

    manager: str
    operation: str
    version: str
    subresource: str
    fields: FieldSet
    time: str

    @property
    def identity(self) -> tuple[str, str, str, str]:
        """The key of this ``managedFields`` entry. It includes the API version only for an Update entry."""
        return self.manager, self.operation, self.version if self.operation == "Update" else "", self.subresource


_Entries = dict[tuple[str, str, str, str], ManagedFieldsEntry]


def update_managed_fields(
    live: Object | None,
    new: Object,
    shape: Shape,
    manager: str,
    *,
    version: str,
    now: float,
    subresource: str = "",
    reset: FieldSet | None = None,
) -> list[Object]:
    """The ``managedFields`` of ``new`` after a create (``live`` None), update or patch by ``manager``.

    ``version`` is the apiVersion of the request. ``reset``: fields that this write never owns; the default
    ``RESET_MAIN`` fits kinds with a status subresource. Entries in ``new`` replace those of ``live``, except in a write
    to a subresource. An object without entries stays untracked until the next apply. A change to a list that has an
    element without a key cannot be tracked, and leaves the entries of ``live`` as they are.
    """
    entries = _select_entries_for_update(live, new, subresource)
    if live is not None and not entries:
        return []
    try:
        changed, removed = _diff_fields(live, new, shape, RESET_MAIN if reset is None else reset)
    except LayoutError:
        return [] if live is None else list(live["metadata"].get("managedFields") or ())
    if not changed and not removed:
        return _encode_entries(entries)
    own_entry = ManagedFieldsEntry(manager or "unknown", "Update", version, subresource, changed, rfc3339(now))
    own_identity = own_entry.identity
    for identity, entry in list(entries.items()):
        retained = entry.fields if identity == own_identity else difference(entry.fields, changed)
        _set_entry_fields(entries, identity, entry, difference(retained, removed))
    if changed:
        if (before := entries.get(own_identity)) is not None:
            own_entry = msgspec.structs.replace(own_entry, fields=union(before.fields, changed))
        entries[own_identity] = own_entry
        _merge_oldest_updates(entries)
    return _encode_entries(entries)


def _select_entries_for_update(live: Object | None, new: Object, subresource: str) -> _Entries:
    listed = new.get("metadata", {}).get("managedFields")
    if live is None:
        return _decode_entries(listed)
    if subresource:
        return _decode_entries(live["metadata"].get("managedFields"))
    if listed is not None and (not listed or listed == [{}]):
        return {}
    return _decode_entries(listed) or _decode_entries(live["metadata"].get("managedFields"))


def _diff_fields(live: Object | None, new: Object, shape: Shape, reset: FieldSet) -> tuple[FieldSet, FieldSet]:
    compiled = get_layout(shape, not shape.structural)
    changed, removed = compiled.compare(_blank_untracked_fields(live or {}), _blank_untracked_fields(new))
    return remove_subtrees(changed or {}, reset), remove_subtrees(removed or {}, reset)


_BLANK_METADATA = {key[2:]: "" for key in _STRIPPED["f:metadata"] if key != "."}


def _blank_untracked_fields(obj: Object) -> Object:
    """The object with "" for the values that no manager can own, so that a comparison ignores them."""
    return {**obj, "apiVersion": "", "kind": "", "metadata": (obj.get("metadata") or {}) | _BLANK_METADATA}


def apply(
    live: Object | None,
    applied: Object,
    shape: Shape,
    manager: str,
    *,
    force: bool,
    version: str,
    now: float,
    subresource: str = "",
    reset: FieldSet | None = None,
    resets_all_versions: bool = True,
) -> Object:
    """Server-side apply: merge ``applied`` into ``live`` (None: create). The result is not defaulted yet.

    Fields that ``manager`` applied before and now omits are removed, unless another manager owns them. Raises
    ``StatusError``: 409 with the conflicts, 400 if the body sets managedFields or does not match its type (upstream:
    500). If nothing changed, the result equals ``live`` except for ``managedFields``.

    Without ``resets_all_versions``, a change of the ``reset`` fields still concerns the managers of other API versions.
    """
    if applied.get("metadata", {}).get("managedFields") is not None:
        raise errors.bad_request("metadata.managedFields must be nil")
    if applied.get("apiVersion") != version:
        text = (
            "Incorrect version specified in apply patch. "
            f"Specified patch version: {applied.get('apiVersion', '')}, expected: {version}"
        )
        raise errors.bad_request(text)
    base = live if live is not None else _build_empty_object(applied)
    operation = _ApplyOperation(base, applied, shape, reset, now, version, resets_all_versions)
    entries = operation.load_entries(live, subresource)
    own_entry = ManagedFieldsEntry(
        manager or "unknown", "Apply", version, subresource, operation.collect_applied_fields(), rfc3339(now)
    )
    try:
        return operation.run(own_entry, dict(entries), force)
    except LayoutError as error:
        raise errors.bad_request(
            f"{operation.format_failure('live')}: {describe_type_mismatches(operation.live, shape) or error}"
        ) from None
    except errors.StatusError as conflict:
        if force or manager != "kubectl" or conflict.reason != "Conflict":
            raise
        return operation.migrate_from_client_side_apply(own_entry, entries, conflict)


def _build_empty_object(applied: Object) -> Object:
    meta = applied.get("metadata", {})
    metadata = {key: meta[key] for key in ("name", "namespace") if key in meta}
    return {"apiVersion": applied["apiVersion"], "kind": applied["kind"], "metadata": metadata}


class _ApplyOperation:
    """One apply operation: merges the object, removes abandoned fields and updates the managers' entries."""

    def __init__(
        self,
        live: Object,
        applied: Object,
        type: Shape,
        reset: FieldSet | None,
        now: float,
        version: str,
        resets_all_versions: bool,
    ) -> None:
        self.live = _strip_managed_fields(live)
        self.applied = applied
        self.type = type
        self.layout: Layout = get_layout(type, not type.structural)
        self.reset = RESET_MAIN if reset is None else reset
        self.resets_all_versions = resets_all_versions
        self.now = now
        self.version = version

    def load_entries(self, live: Object | None, subresource: str) -> _Entries:
        """The entries of the live object. If it has none, a single entry that owns all its fields."""
        entries = _decode_entries((live or {}).get("metadata", {}).get("managedFields"))
        if entries or live is None:
            return entries
        listed = update_managed_fields(
            None,
            self.live,
            self.type,
            BEFORE_APPLY,
            version=self.version,
            now=self.now,
            subresource=subresource,
            reset=self.reset,
        )
        return _decode_entries(listed)

    def collect_applied_fields(self) -> FieldSet:
        try:
            fields = self.layout.owned_fields(self.applied, "")
        except LayoutError as error:
            raise errors.bad_request(f"{self.format_failure('patch')}: {error}") from None
        return remove_subtrees(fields, self.reset)

    def format_failure(self, which: Literal["patch", "live"]) -> str:
        meta = (self.applied if which == "patch" else self.live).get("metadata", {})
        version, kind = self.applied.get("apiVersion", ""), self.applied.get("kind", "")
        version = version if "/" in version else f"/{version}"
        place = f"{meta.get('namespace', '')}/{meta.get('name', '')}; {version}, Kind={kind}"
        return f"failed to create typed {which} object ({place})"

    def run(self, own_entry: ManagedFieldsEntry, entries: _Entries, force: bool) -> Object:
        before = entries.get(own_entry.identity)
        entries[own_entry.identity] = own_entry
        new = merged = self.layout.merge(self.live, self.applied)
        if before is not None and before.fields:
            new = self._prune_abandoned_fields(merged, before.fields, own_entry.fields, entries)
        if len(entries) > 1 or new is not merged:  # Comparing also finds a pruned list that did not match its type.
            self._take_ownership(own_entry, entries, new, force)
        _set_entry_fields(entries, own_entry.identity, own_entry, difference(own_entry.fields, _STRIPPED))
        if new == self.live and own_entry.identity in entries:
            time = "" if before is None else before.time  # only an apply that changes the object has a time
            entries[own_entry.identity] = msgspec.structs.replace(entries[own_entry.identity], time=time)
        result = dict(new)
        result["metadata"] = dict(new.get("metadata") or {})
        listed = _encode_entries(entries)
        if listed:
            result["metadata"]["managedFields"] = listed
        return result

    def _prune_abandoned_fields(self, merged: Object, before: FieldSet, applied: FieldSet, entries: _Entries) -> Object:
        """Returns ``merged`` without the fields of the manager's previous apply that no manager owns any more."""
        named = self.layout.add_declared_parents
        present = self.layout.owned_fields(merged, None)
        if _keeps_every_field(before, applied, present):
            return merged
        claimed: FieldSet = {}
        for entry in entries.values():
            claimed = union(claimed, entry.fields)
        everything = named(present)
        rest = self.layout.remove(merged, named(before))
        retained = named(self.layout.owned_fields(rest, None))
        abandoned = difference(everything, union(retained, named(claimed)))
        pruned = self.layout.remove(merged, abandoned)
        remaining = named(self.layout.owned_fields(pruned, None))
        abandoned = intersection(difference(everything, remaining), named(before))
        return self.layout.remove(merged, abandoned) or {}

    def _take_ownership(self, own_entry: ManagedFieldsEntry, entries: _Entries, new: Object, force: bool) -> None:
        """Remove the changed fields from all other managers. Raises a conflict if they own any, unless forced."""
        conflicts: dict[tuple[str, str, str, str], FieldSet] = {}
        diff = foreign_diff = _diff_fields(self.live, new, self.type, self.reset)
        if not self.resets_all_versions and {entry.version for entry in entries.values()} != {self.version}:
            foreign_diff = _diff_fields(self.live, new, self.type, {})
        for identity, entry in entries.items():
            changed, _ = diff if entry.version == self.version else foreign_diff
            if identity != own_entry.identity and (overlap := intersection(entry.fields, changed)):
                conflicts[identity] = overlap
        if conflicts and not force:
            raise _build_conflict_error([(entries[identity], fields) for identity, fields in conflicts.items()])
        for identity, entry in list(entries.items()):
            if identity == own_entry.identity:
                continue
            _, removed = diff if entry.version == self.version else foreign_diff
            fields = difference(entry.fields, conflicts.get(identity, MEMBER))
            _set_entry_fields(entries, identity, entry, difference(fields, removed))

    def migrate_from_client_side_apply(
        self, own_entry: ManagedFieldsEntry, entries: _Entries, conflict: errors.StatusError
    ) -> Object:
        """Apply for kubectl users who switch from client-side apply: fields that it had set do not conflict."""
        allowed = self._read_last_applied_fields()
        if allowed is None:
            raise conflict
        changed, _ = _diff_fields(self.live, self.layout.merge(self.live, self.applied), self.type, self.reset)
        conflicts = [
            (entry, rest)
            for identity, entry in entries.items()
            if identity != own_entry.identity and (rest := difference(intersection(entry.fields, changed), allowed))
        ]
        if conflicts:
            raise _build_conflict_error(conflicts)
        return self.run(own_entry, dict(entries), True)

    def _read_last_applied_fields(self) -> FieldSet | None:
        """The fields of the last-applied annotation whose values have not changed since."""
        text = (self.live.get("metadata", {}).get("annotations") or {}).get(LAST_APPLIED)
        try:
            last = orjson.loads(text or "")
            if last.get("apiVersion") != self.version:
                return None
            if describe_type_mismatches(last, self.type) or describe_type_mismatches(self.live, self.type):
                return None
            owned = self.layout.owned_fields(last, None)
        except ValueError, AttributeError:
            return None
        changed, removed = self.layout.compare(last, self.live)
        return difference(difference(owned, changed or MEMBER), removed or MEMBER)


def _keeps_every_field(before: FieldSet, applied: FieldSet, present: FieldSet) -> bool:
    """Whether an apply certainly abandons none of the fields that its manager applied ``before``.

    ``present`` has the fields of the merged object. A field that the manager applies as an empty value may be pruned if
    it has children there.
    """
    for key, node in before.items():
        applied_node, present_node = applied.get(key), present.get(key)
        if applied_node is None or present_node is None:
            return False
        if not node:
            if applied_node or present_node:
                return False
        elif not _keeps_every_field(node, applied_node, present_node):
            return False
    return True


def _strip_managed_fields(obj: Object) -> Object:
    meta = obj.get("metadata", {})
    if "managedFields" not in meta:
        return obj
    return {**obj, "metadata": {key: value for key, value in meta.items() if key != "managedFields"}}


def _set_entry_fields(
    entries: _Entries, identity: tuple[str, str, str, str], entry: ManagedFieldsEntry, fields: FieldSet
) -> None:
    if not fields:
        entries.pop(identity, None)
    elif fields is not entry.fields:
        entries[identity] = msgspec.structs.replace(entry, fields=fields)


def _decode_entries(raw_entries: list[Object] | None) -> _Entries:
    """Entries by identity. As upstream, one malformed entry discards all."""
    entries: _Entries = {}
    for raw_entry in raw_entries or ():
        operation, version = raw_entry.get("operation"), raw_entry.get("apiVersion")
        if operation not in ("Apply", "Update") or not version or raw_entry.get("fieldsType") != "FieldsV1":
            return {}
        fields = raw_entry.get("fieldsV1") or {}
        entry = ManagedFieldsEntry(
            raw_entry.get("manager", ""),
            operation,
            version,
            raw_entry.get("subresource", ""),
            fields,
            raw_entry.get("time", ""),
        )
        entries[entry.identity] = entry
    return entries


def _encode_entries(entries: _Entries) -> list[Object]:
    """The list for ``metadata.managedFields``: Apply entries first, then by time, manager, version, subresource."""
    if len(entries) == 1:
        return [_encode_entry(entry) for entry in entries.values()]
    ordered = sorted(
        entries.values(),
        key=lambda entry: (
            entry.operation,
            _parse_entry_time(entry.time),
            entry.manager,
            entry.version,
            entry.subresource,
        ),
    )
    return [_encode_entry(entry) for entry in ordered]


def _encode_entry(entry: ManagedFieldsEntry) -> Object:
    result: Object = {"manager": entry.manager, "operation": entry.operation, "apiVersion": entry.version}
    if entry.time:
        result["time"] = entry.time
    result["fieldsType"] = "FieldsV1"
    result["fieldsV1"] = entry.fields
    if entry.subresource:
        result["subresource"] = entry.subresource
    return result


def _parse_entry_time(time: str) -> float:
    try:
        return parse_time(time) // 1 if time else 0.0
    except ValueError:
        return 0.0


def _merge_oldest_updates(entries: _Entries) -> None:
    """Keep at most ``MAX_UPDATE_MANAGERS`` Update entries: merge the oldest into one entry per API version."""
    if len(entries) <= MAX_UPDATE_MANAGERS:
        return
    updates = [entry for entry in entries.values() if entry.operation == "Update"]
    excess = len(updates) - MAX_UPDATE_MANAGERS
    updates.sort(key=lambda entry: (_parse_entry_time(entry.time), entry.identity))
    first: dict[str, ManagedFieldsEntry] = {}
    for entry in updates:
        if excess <= 0:
            return
        bucket = first.get(entry.version)
        if bucket is None:
            first[entry.version] = entry
            continue
        entries.pop(bucket.identity, None)
        entries.pop(entry.identity, None)
        fields = union(bucket.fields, entry.fields)
        merged = ManagedFieldsEntry(ANCIENT, "Update", entry.version, "", fields, entry.time)
        existing = entries.get(merged.identity)
        if existing is not None:
            merged = msgspec.structs.replace(merged, fields=union(existing.fields, fields))
        entries[merged.identity] = first[entry.version] = merged
        excess -= 1


def _build_conflict_error(conflicts: list[tuple[ManagedFieldsEntry, FieldSet]]) -> errors.StatusError:
    causes: list[Object] = []
    lines: list[str] = []
    for entry, fields in sorted(conflicts, key=lambda pair: _conflict_sort_key(pair[0])):
        manager_text = _format_manager(entry)
        lines.append(f"conflicts with {manager_text}:")
        for path in iter_member_paths(fields):
            text = format_path(path)
            lines.append(f"- {text}")
            causes.append({"reason": "FieldManagerConflict", "message": f"conflict with {manager_text}", "field": text})
    if len(causes) == 1:
        message = f"Apply failed with 1 conflict: {causes[0]['message']}: {causes[0]['field']}"
    else:
        text = "\n".join(lines)
        message = f"Apply failed with {len(causes)} conflicts: {text}"
    return errors.apply_conflict(message, causes)


def _conflict_sort_key(entry: ManagedFieldsEntry) -> tuple[str, str, str, bool, str]:
    """Upstream sorts the managers as JSON objects, in which one with a subresource precedes the one without."""
    manager, operation, version, subresource = entry.identity
    return f'{manager}"', operation, version, not subresource, subresource


def _format_manager(entry: ManagedFieldsEntry) -> str:
    text = quote(entry.manager)
    if entry.subresource:
        text = f"{text} with subresource {quote(entry.subresource)}"
    return f"{text} using {entry.version}" if entry.operation == "Update" else text
