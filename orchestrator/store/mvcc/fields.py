"""The fields by which ranges and watches filter, and the indexes from fields to keys.

A stored field is in ``Value.fields``. A derived field (``protocol.name_derived_field``) is read from the value's parts.
"""

from collections import defaultdict
from collections.abc import Mapping

import msgspec

from orchestrator.store.mvcc.directory import KeyTree, SortedKeys
from orchestrator.store.protocol import Value

INDEX_STEP_KEYS = 1_024
"""The most keys that one read adds to a new index, which takes a few milliseconds."""
MAX_SHARED = 16_384
"""The most field dicts that are interned, so that all pods of a node share one. A full table is cleared."""

_decode_raw_map = msgspec.msgpack.Decoder(dict[str, msgspec.Raw]).decode


def get_field_source(name: str) -> str:
    """The part and the path from which a field is derived, such as ``0.labels``; "" for a stored field."""
    return name.partition(":")[0] if ":" in name else ""


def read_fields(value: Value, source: str) -> dict[str, str]:
    """All fields of a value that have this source."""
    if not source:
        return value.fields
    part, *path = source.split(".")
    try:
        encoded: bytes | msgspec.Raw = value.parts[int(part)]
        for step in path:
            encoded = _decode_raw_map(encoded)[step]
        content = msgspec.msgpack.decode(encoded)
    except LookupError, ValueError, msgspec.DecodeError:
        return {}
    entries = content if isinstance(content, dict) else {"": content}
    return {f"{source}:{key}": text for key, text in entries.items() if isinstance(text, str)}


def fields_match(required: dict[str, str], value: Value) -> bool:
    """Whether the value has all fields in ``required``."""
    missing = required.items() - value.fields.items()
    if missing:
        for source in {get_field_source(name) for name, _ in missing}:
            missing.difference_update(read_fields(value, source).items())
    return not missing


def get_collection(key: str) -> str:
    """The first two segments of a key or prefix, such as ``core/pods/``; "" if it is shorter."""
    return key[: key.find("/", key.find("/") + 1) + 1]


class _DerivedIndex:
    """The keys of one collection by the fields of one source."""

    def __init__(self, source: str, keys: list[str]) -> None:
        self._source = source
        self._part = int(source.partition(".")[0])
        self.collection_size = len(keys)
        self._unindexed = dict.fromkeys(keys)
        self.keys: defaultdict[tuple[str, str], SortedKeys] = defaultdict(SortedKeys)

    def index_next_keys(self, live: Mapping[str, Value]) -> bool:
        """Returns whether the index is complete."""
        for _ in range(min(INDEX_STEP_KEYS, len(self._unindexed))):
            key = self._unindexed.popitem()[0]
            self.update_key(key, None, live[key])
        return not self._unindexed

    def update_key(self, key: str, previous: Value | None, value: Value | None) -> None:
        if key in self._unindexed:
            del self._unindexed[key]
            previous = None
        part = slice(self._part, self._part + 1)
        if previous is not None and value is not None and previous.parts[part] == value.parts[part]:
            return
        old = {} if previous is None else read_fields(previous, self._source)
        new = {} if value is None else read_fields(value, self._source)
        for item in old.items() - new.items():
            self.keys[item].drop(key)
            if not self.keys[item]:
                del self.keys[item]
        for item in new.items() - old.items():
            self.keys[item].add(key)


class FieldIndex:
    """Indexes all stored fields. A source of derived fields is indexed for a collection once a range has used it."""

    def __init__(self, live: Mapping[str, Value], tree: KeyTree) -> None:
        self._live = live
        self._tree = tree
        self._derived: dict[str, dict[str, _DerivedIndex]] = {}
        """By collection and source. An empty collection has no indexes."""
        self._keys: dict[tuple[str, str], set[str]] = {}
        self._shared: dict[tuple[tuple[str, str], ...], dict[str, str]] = {}

    def intern_fields(self, fields: dict[str, str]) -> dict[str, str]:
        """Interns ``fields``: returns an equal dict that was seen earlier, or else ``fields`` itself."""
        if len(self._shared) >= MAX_SHARED:
            self._shared.clear()
        return self._shared.setdefault(tuple(fields.items()), fields)

    def update_key(self, key: str, previous: Value | None, value: Value | None) -> None:
        if self._derived and (indexes := self._derived.get(get_collection(key))):
            for index in indexes.values():
                index.update_key(key, previous, value)
                index.collection_size += (previous is None) - (value is None)
                if not index.collection_size:
                    self._derived.pop(get_collection(key), None)
        old = {} if previous is None else previous.fields
        new = {} if value is None else value.fields
        if old is new or old == new:
            return
        for item in old.items():
            if new.get(item[0]) != item[1]:
                keys = self._keys[item]
                keys.discard(key)
                if not keys:
                    del self._keys[item]
        for item in new.items():
            if old.get(item[0]) != item[1]:
                self._keys.setdefault(item, set()).add(key)

    def find_keys(self, collection: str, name: str, text: str) -> list[str] | None:
        """The sorted keys whose field ``name`` is ``text``; None if the index needs further calls to be complete.

        The list may include keys of other collections. Read it before the next change.
        """
        source = get_field_source(name)
        if not source:
            return sorted(self._keys.get((name, text), ()))
        indexes = self._derived.get(collection, {})
        if source not in indexes:
            if not (all_keys := self._tree.keys(collection)):
                return []
            indexes[source] = _DerivedIndex(source, all_keys)
            self._derived[collection] = indexes
        if not indexes[source].index_next_keys(self._live):
            return None
        keys = indexes[source].keys.get((name, text))
        return [] if keys is None else keys.sorted_keys()
