"""Applies an edited description to the stored bytes from which it was made.

JSON has less than the store: no time zones, no private attributes of models, and for ``jq`` no difference between 1 and
1.0. So only the parts that differ from the original description are taken from the JSON.
"""

from collections import defaultdict, deque
from collections.abc import Hashable
from typing import Annotated, Any

import msgspec

from actors.admin.contents import Contents, State
from actors.admin.database import StoredActor
from actors.admin.description import describe, describe_event
from actors.admin.json_form import (
    FORMATS,
    decode_value,
    encode_value,
    freeze,
    from_json,
    is_same,
    list_pairs,
    to_json,
)
from actors.durable.snapshot import Event
from actors.durable.store import Stored
from actors.encoding.exact import ModelData
from actors.encoding.relocation import Relocation
from actors.encoding.supplement import UNSET_KEY, split_any, unwrap, wrap


class _EventData(msgspec.Struct, forbid_unknown_fields=True):
    type: str
    data: Any


def apply_description(actor: StoredActor, edited: dict[str, Any]) -> StoredActor:
    """Returns ``actor`` itself if nothing is edited. A missing part is not edited. Raises one of ``DECODE_ERRORS``."""
    contents = Contents(actor)
    shown = describe(contents)
    if unknown := edited.keys() - shown.keys():
        raise ValueError(f"an actor has no part {min(unknown)!r}")
    changed = {part: data for part, data in edited.items() if part != "unreadable" and not is_same(data, shown[part])}
    if not changed:
        return actor
    if contents.state is None and "fields" not in changed:
        raise ValueError("its state is unreadable, and can only be replaced: set all of its fields")
    state = contents.state or State(Stored())
    if state.is_erased:
        raise ValueError("it is erased")
    for part, data in changed.items():
        if part == "fields":
            _edit_fields(state, shown[part] or {}, _require(part, data, dict[str, Any]))
        elif part == "events":
            _edit_events(state, _require(part, data, list[_EventData]))
        elif part == "migration":
            state.snapshot.number = _require(part, data, Annotated[int, msgspec.Meta(ge=0)])
        elif part == "reminders":
            _remove_reminders(state, shown[part], _require(part, data, dict[str, Any]))
        else:
            raise ValueError(f"{part} cannot be edited; fields, events, migration and reminders can")
    return StoredActor(actor.name, actor.entries | {actor.name: state.encode()})


def _require(part: str, data: Any, type_: Any) -> Any:
    try:
        return msgspec.convert(data, type_)
    except msgspec.ValidationError as error:
        raise ValueError(f"{part}: {error}") from error


def _edit_fields(state: State, shown: dict[str, Any], edited: dict[str, Any]) -> None:
    fields, notes = state.snapshot.fields, state.snapshot.notes
    for name in shown | edited:
        if name in shown and name in edited and is_same(shown[name], edited[name]):
            continue
        if name not in edited:
            del fields[name]
        elif name in fields:
            fields[name] = _Merge(*unwrap(fields[name])).apply(edited[name])
        elif name.isidentifier():
            fields[name] = encode_value(from_json(edited[name]))
        else:
            raise ValueError(f"expected the name of a field, found {name!r}")
        if notes is not None:  # The value is no longer a default that a start has added.
            notes.written.pop(name, None)


def _edit_events(state: State, edited: list[_EventData]) -> None:
    old, notes = state.events, state.snapshot.notes
    if notes is not None and notes.events:
        raise ValueError("its events have been migrated, and cannot be edited before its next change")
    shown, items = list(map(describe_event, old)), list(map(msgspec.structs.asdict, edited))
    state.events = []
    for event, source in zip(edited, _match_items(shown, items, must_be_sure=False), strict=True):
        if event.type.startswith("//"):
            raise ValueError(f"expected the type of an event, found {event.type!r}")
        if source is None:
            body = encode_value(from_json(event.data))
        elif is_same(shown[source]["data"], event.data):
            body = old[source].body
        else:
            body = _Merge(*split_any(old[source].body)).apply(event.data)
        state.events.append(Event(event.type, body))


def _remove_reminders(state: State, shown: dict[str, Any], edited: dict[str, Any]) -> None:
    for name, data in edited.items():
        if name not in shown or not is_same(shown[name], data):
            raise ValueError(f"the reminder {name!r} is new or changed, but a reminder can only be deleted")
    state.reminders = {name: record for name, record in state.reminders.items() if name not in shown or name in edited}


class _Merge:
    """One value and its supplement. The result has the original objects wherever it is not edited."""

    def __init__(self, plain: bytes, supplement: bytes) -> None:
        self._old = decode_value(plain)
        self._supplement = supplement
        self._originals: dict[int, Any] = {}

    def apply(self, data: Any) -> bytes:
        new = self._merge(self._old, data)
        if not self._supplement:
            return encode_value(new)
        relocation = _EditRelocation(FORMATS, {"": (self._old, self._supplement)}, self._originals)
        return wrap(encode_value(new), relocation.build_supplement("", new, None))

    def _merge(self, old: Any, data: Any) -> Any:
        shown = to_json(old)
        if is_same(shown, data):
            return old
        new: Any
        if isinstance(old, dict) and (pairs := list_pairs(data)) is not None:
            new = self._merge_map(old, dict(pairs))
        elif isinstance(old, list) and isinstance(data, list):
            sources = _match_items(shown, data, must_be_sure=bool(self._supplement))
            new = [
                from_json(item) if source is None else self._merge(old[source], item)
                for item, source in zip(data, sources, strict=True)
            ]
        else:
            return float(data) if type(old) is float and type(data) is int else from_json(data)
        self._originals[id(new)] = old
        return new

    def _merge_map(self, old: dict[Any, Any], items: dict[Any, Any]) -> dict[Any, Any]:
        """The entries keep their order, which ``jq --sort-keys`` changes."""
        new = {key: self._merge(value, items[key]) for key, value in old.items() if key in items}
        new |= {key: from_json(item) for key, item in items.items() if key not in old}
        if isinstance(new.get(UNSET_KEY), list):
            new[UNSET_KEY] = [name for name in new[UNSET_KEY] if new.get(name) is old.get(name)]
        return new


def _match_items(shown: list[Any], edited: list[Any], *, must_be_sure: bool) -> list[int | None]:
    """For each edited item, the index of the item that it was. None for a new one."""
    unused: defaultdict[Hashable, deque[int]] = defaultdict(deque)
    for index, item in enumerate(shown):
        unused[freeze(item)].append(index)
    keys = list(map(freeze, edited))
    if len(shown) == len(edited):  # An edit can make an item equal to another one.
        moved = [index for index, key in enumerate(keys) if key != freeze(shown[index])]
        if len(moved) == 1:
            return list(range(len(shown)))
    sources = [unused[key].popleft() if unused[key] else None for key in keys]
    rest = deque(sorted(index for indexes in unused.values() for index in indexes))
    if len(rest) == sources.count(None):
        return [rest.popleft() if source is None else source for source in sources]
    if must_be_sure and rest and None in sources:
        raise ValueError("cannot tell which items of a list were edited: add or delete items in a separate import")
    return sources


class _EditRelocation(Relocation):
    """A migration gets the private attributes and excluded fields of a model. An edit does not, and so keeps them."""

    def _keep_unedited_fields(self, exact: Any, old: Any, new: dict[Any, Any]) -> ModelData:
        before, after = ModelData(*exact), super()._keep_unedited_fields(exact, old, new)
        if before.fields.keys() == {"root"} and "root" not in old:
            return after._replace(private=before.private)
        excluded = {name: field for name, field in before.fields.items() if name not in old and name not in new}
        fields_set = [*after.fields_set, *(name for name in before.fields_set if name in excluded)]
        return after._replace(fields=after.fields | excluded, fields_set=fields_set, private=before.private)
