"""The state of an actor with a ``LargeDict``. A save appends what has changed, instead of writing all fields."""

from functools import partial
from typing import Any, get_args
from uuid import UUID

import msgspec

from actors.durable.large.changes import Changes, EntryChanges, join_entries, split_entries
from actors.durable.large.mapping import LargeDict
from actors.durable.large.references import is_exposed, is_shared
from actors.durable.migrations.loading import Loaded
from actors.durable.snapshot import EncodedFields
from actors.durable.state import CHANGES, MIN_EVENT_BYTES, ActorState
from actors.durable.store import Change, Stored
from actors.encoding.supplement import unwrap
from actors.errors import Unpackable

PLAIN_KEYS = (str, int, bytes, UUID)
"""Equal keys of these types have the same encoding."""
MAX_APPENDED_ENTRIES = 64
"""If a message changes more entries, and a quarter of all, a snapshot is cheaper."""

Versions = dict[bytes, tuple[bytes, bytes]]
"""The stored and the known form of each entry that has data which the class does not know, by its encoded key."""


class LargeState(ActorState):
    """Loading, migrations and snapshots see each mapping as a ``dict``. Recorded events are stored as their effects."""

    def restore(self, stored: Stored) -> None:
        super().restore(stored)
        self._needs_snapshot = stored.state is None or self._has_stored_events or self._has_notes
        self._needs_snapshot |= self._loaded != Loaded()  # Changes cannot build on what only the start has added.
        self._other_names = [name for name in self._fields.types if name not in self._fields.large]
        self._mappings: dict[str, LargeDict[Any, Any]] = {}
        self._loose: set[str] = set()  # the mappings that are made of a dict which the application may still have
        self._versions: dict[str, Versions | None] = {}
        self._has_failed = False  # whether the last save has raised, after it had forgotten what has changed
        self._adopt_mappings(self._fields.large, are_unused=stored.state is not None and not self._has_stored_events)

    def check_fields(self) -> None:
        names = self._other_names if self._snapshot_bytes else None  # The first save checks a changed mapping.
        self._field_codec.prepare(self._field_codec.encode(names))

    def _apply_event(self, event: Any, stored: bytes) -> None:
        self._actor.apply(event)

    def _have_fields_changed(self) -> bool:
        if self._is_replaced() or self._list_changed_fields():
            return True
        return any(mapping._removed or self._list_changed_entries(name) for name, mapping in self._mappings.items())

    def collect_change(self) -> Change | None:
        is_replaced, fields = self._is_replaced(), self._list_changed_fields()
        unchanged = {name: self._expected_fields[name] for name in self._other_names if name not in fields}
        self._field_codec.check_classes(unchanged, only_assigned=True)
        self._has_failed = True
        change = self._collect_entries(fields, is_replaced=is_replaced)
        self._has_failed = False
        return change

    def _collect_entries(self, fields: EncodedFields, *, is_replaced: bool) -> Change | None:
        self._adopt_mappings(self._fields.large if is_replaced else list(self._loose))
        entries = {name: self._list_changed_entries(name) for name in self._mappings}
        removed = {name: mapping._removed for name, mapping in self._mappings.items()}
        changed = [name for name in entries if entries[name] or removed[name]]
        for name, mapping in self._mappings.items():
            watched = mapping._watched | entries[name]
            mapping._watched = {key: body for key, body in watched.items() if is_exposed(mapping._data, key)}
            mapping._removed = []
            if removed[name] and (versions := self._get_versions(name)):
                for key in removed[name]:
                    versions.pop(self._codec.encode_raw(key), None)
        if not (is_replaced or fields or changed or (self.reminders and self.reminders.unsaved)):
            snapshot = self._loaded.before_reply
            return None if snapshot is None else self._collect_start_change(snapshot)
        if (
            is_replaced
            or self._needs_snapshot
            or any(self._needs_rewrite(name, len(entries[name])) for name in changed)
        ):
            return self.collect_snapshot()
        self._expected_fields |= fields
        stored_fields = self._field_codec.prepare(fields)
        changes = Changes(
            {name: stored_fields[name] for name in fields},
            {name: self._encode_changes(name, removed[name], entries[name]) for name in changed},
        )
        change = self.collect_reminder_change([msgspec.msgpack.encode((CHANGES, changes))] if fields or changed else [])
        # A snapshot is also due before the state could outgrow one change of the store, which then refuses it.
        limit = min(max(MIN_EVENT_BYTES, self._snapshot_bytes), self._max_change_bytes - self._snapshot_bytes)
        return self.collect_snapshot() if self._event_bytes > limit else change

    def collect_snapshot(self) -> Change:
        """The unknown data of each entry is that of its last change, not that of the last snapshot."""
        for name, versions in self._versions.items():
            if versions is not None and len(set(self._field_codec.get_versions(name))) > 1:
                self._field_codec.set_versions(name, *_join_versions(versions))
        self._versions.clear()
        return super().collect_snapshot()

    # Finding changes

    def _is_replaced(self) -> bool:
        """Whether a mapping has changed in a way that its entries do not show."""
        if self._has_failed or any(getattr(self._actor, name) is not known for name, known in self._mappings.items()):
            return True
        return any(self._field_codec.encode([name])[name] != self._expected_fields[name] for name in self._loose)

    def _list_changed_fields(self) -> EncodedFields:
        fields = self._field_codec.encode(self._other_names)
        return {name: body for name, body in fields.items() if body != self._expected_fields[name]}

    def _list_changed_entries(self, name: str) -> dict[Any, bytes]:
        mapping = self._mappings[name]
        current = {key: self._encode_entry(name, key, mapping._data[key]) for key in mapping._watched}
        return {key: body for key, body in current.items() if body != mapping._watched[key]}

    def _encode_entry(self, name: str, key: Any, value: Any) -> bytes:
        return self._field_codec.encode_value(name, {key: value})

    def _adopt_mappings(self, names: list[str], *, are_unused: bool = False) -> None:
        """Follow the mappings that the fields hold now. With ``are_unused``, nothing else refers to their values."""
        for name in self._mappings.keys() & names:
            self._mappings[name]._encode_entry = None
            self._loose.discard(name)
        for name in names:
            mapping = self._mappings[name] = self._require_mapping(name)
            data, key_types = mapping._data, get_args(self._fields.types[name])[:1]
            mapping._key_type, mapping._keys = key_types[0] if key_types and key_types[0] in PLAIN_KEYS else None, None
            mapping._encode_entry, mapping._removed = partial(self._encode_entry, name), []
            exposed = () if are_unused else filter(partial(is_exposed, data), data)
            mapping._watched = {key: self._encode_entry(name, key, data[key]) for key in exposed}
            del data, exposed
            if is_shared(mapping, "_data"):
                self._loose.add(name)

    def _require_mapping(self, name: str) -> LargeDict[Any, Any]:
        mapping = getattr(self._actor, name)
        if type(mapping) is dict:  # A subclass could add entries unnoticed, as a ``defaultdict`` does.
            data, mapping = mapping, LargeDict()
            mapping._data = data
            setattr(self._actor, name, mapping)
        if not isinstance(mapping, LargeDict) or mapping._encode_entry is not None:
            cause = f"expected a plain dict, or a LargeDict that no other field holds, found a {type(mapping).__name__}"
            raise Unpackable(type(self._actor).__qualname__, name, cause)
        return mapping

    # Encoding changes

    def _get_versions(self, name: str) -> Versions | None:
        if name not in self._versions:
            self._versions[name] = _pair_versions(*self._field_codec.get_versions(name))
        return self._versions[name]

    def _needs_rewrite(self, name: str, changed_count: int) -> bool:
        is_bulk = changed_count > max(MAX_APPENDED_ENTRIES, len(self._mappings[name]) // 4)
        return self._get_versions(name) is None or is_bulk

    def _encode_changes(self, name: str, removed: list[Any], entries: dict[Any, bytes]) -> EntryChanges:
        data, versions = self._mappings[name]._data, self._versions[name] or {}
        changes = EntryChanges(list(map(self._codec.encode_raw, removed)), [])
        for key, body in entries.items():
            earlier = versions.get(self._codec.encode_raw(key)) if versions else None
            changes.entries.append(self._field_codec.prepare_value(name, {key: data[key]}, body, earlier))
            if earlier is not None:
                versions[self._codec.encode_raw(key)] = changes.entries[-1], body
        return changes


def _join_versions(versions: Versions) -> list[bytes]:
    """The stored and the known form of a mapping that has only these entries."""
    sides = ([split_entries(pair[side]) for pair in versions.values()] for side in (0, 1))
    return [join_entries({key: entry for part in parts for key, entry in part.items()}) for parts in sides]


def _pair_versions(stored: bytes, known: bytes) -> Versions | None:
    """None if the class encodes the stored keys in another way, so that a change could not name them."""
    if unwrap(stored)[0] == unwrap(known)[0]:
        return {}
    stored_entries, known_entries = split_entries(stored), split_entries(known)
    if stored_entries.keys() != known_entries.keys():
        return None
    return {
        key: (join_entries({key: entry}), join_entries({key: known_entries[key]}))
        for key, entry in stored_entries.items()
        if entry.value != known_entries[key].value
    }
