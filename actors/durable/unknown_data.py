"""Keeps the stored fields that a class does not know, inside the values that the actor changes.

A value has three plain forms: the *stored* one, the *known* one, which the class makes of that, and the *current* one.
A save adds to the current form what the stored one has beyond the known one. For that, each current part needs its
counterpart in the last save, which is the first of these:

- the same object, wherever it was;
- the value under the same field or key, or an equal item of the same list;
- the record from which the part was copied, as by ``dataclasses.replace``, if that record is gone. Such a copy refers
  to an object, such as a string, that only the original had.

Any other item of a list is new. If it takes the place of an item with unknown data, it could also be a copy of which
nothing shows that, so the save is refused.

The excluded fields and private attributes of a model are often secrets and caches. They go only to the same object, an
equal one or a copy, and cause no refusal.
"""

from collections import defaultdict
from collections.abc import Iterator
from itertools import chain
from typing import Any, NamedTuple

import msgspec

from actors.codec import Codec
from actors.durable.exact_entries import is_unlisted_entry, strip_entries
from actors.durable.item_pairs import pair_items, undo_reordering
from actors.durable.large.references import has_other_owner, is_shared
from actors.durable.migrations.plain_data import has_written_extras
from actors.encoding.custom_types import is_pydantic_model, is_record
from actors.encoding.records import WHOLE, split_value
from actors.encoding.supplement import CLASS_KEY, UNSET_KEY

MIN_PRUNED = 256
"""Objects that the actor has dropped are forgotten whenever their table has doubled, but not below this size."""
_ABSENT: Any = object()
_SETS = (set, frozenset)


class ItemReplaced(Exception):
    """A new item has taken the place of one with unknown data."""

    def __init__(self) -> None:
        super().__init__(
            "a new item has replaced one with stored fields that this class does not declare, and it is unclear "
            "whether they belong to the new item: change the item in place, commit between the removal and the "
            "addition, declare the fields, or delete them in a migration"
        )


class Form(NamedTuple):
    """A part as of the last save, with the class and the ID of its object."""

    stored: Any
    known: Any
    cls: type = object
    id: int = 0


_NEW = Form(_ABSENT, _ABSENT)


class _Origin(msgspec.Struct):
    value: Any
    form: Form
    owner: Form | None
    """The only part that had ``value`` as a member when ``value`` was first seen, or the copy of that part."""


class _Member(NamedTuple):
    value: Any
    data: Any
    is_own: bool


_NO_MEMBER = _Member(_ABSENT, None, False)


class UnknownData:
    """Follows the objects of one instance that have unknown data, and their direct members."""

    def __init__(self, codec: Codec, *, keeps_twins: bool = True) -> None:
        self._codec = codec
        self._keeps_twins = keeps_twins  # the further stored items that one member of a set stands for
        self.origins: dict[int, _Origin] = {}
        """By the ID of the object. Each has one reference to its object."""
        self._prune_at = MIN_PRUNED
        self._is_pruned = False  # during the current call of ``merge``

    def merge(self, value: Any, stored: bytes, known: bytes, current: bytes) -> bytes:
        """The plain form of ``value`` with its unknown data. A new value has no ``stored`` or ``known`` form.

        Raises ``ItemReplaced``.
        """
        decode, self._is_pruned = self._codec.decode_value, False
        earlier = Form(decode(stored), decode(known)) if stored else _NEW
        data = decode(current)
        merged = self._merge(value, earlier, data, in_model=False)
        is_typed_dict = isinstance(value, dict) and isinstance(data, dict) and len(merged) > len(data)
        if isinstance(value, dict | list | tuple | set | frozenset) and not is_typed_dict:
            self.origins.pop(id(value), None)  # It would keep its items alive after the field has got another one.
        if len(self.origins) >= self._prune_at:
            self._prune()
        return self._codec.encode_raw(merged)

    def _prune(self) -> None:
        """Forget the objects that only this table keeps alive, and then their members."""
        while dropped := [key for key, origin in self.origins.items() if not is_shared(origin, "value")]:
            for key in dropped:
                del self.origins[key]
        self._prune_at, self._is_pruned = max(MIN_PRUNED, 2 * len(self.origins)), True

    def _merge(self, value: Any, earlier: Form, current: Any, *, in_model: bool) -> Any:
        if not isinstance(current, dict | list):
            return current
        in_model = in_model or is_pydantic_model(type(value))
        members = self._list_members(value, current, in_model)
        if (origin := self.origins.get(id(value))) is not None and origin.form is not _NEW:
            earlier = origin.form
        else:
            sources = self._list_sources(value, members, in_model)
            if earlier is _NEW and not self._is_pruned and not all(map(self._forget_if_gone, sources)):
                self._prune()  # The table may have a list that the actor has dropped, with the original in it.
            gone = list(filter(self._forget_if_gone, sources))
            earlier = gone[0] if earlier is _NEW and len(gone) == 1 else earlier
            if in_model and current != earlier.known and not any(_is_same(form, earlier) for form in sources):
                earlier = _drop_unlisted(earlier)
        if not (type(earlier.stored) is type(earlier.known) is type(current) and _is_like(value, current, earlier)):
            earlier = Form(type(current)(), type(current)())
        merged: Any
        if WHOLE in members:
            merged = self._merge(members[WHOLE].value, earlier, current, in_model=in_model)
        elif isinstance(current, dict):
            merged = self._merge_fields(members, earlier, current, in_model)
        elif is_record(type(value)) and not isinstance(value, tuple):  # A struct that is encoded as an array.
            positions = Form(dict(enumerate(earlier.stored)), dict(enumerate(earlier.known)))
            merged = list(self._merge_fields(members, positions, dict(enumerate(current)), in_model).values())
        else:
            merged = self._merge_items(members, earlier, current, in_model, is_set=isinstance(value, _SETS))
        if value is not _ABSENT and (origin is not None or merged != current):
            self._remember(value, members, Form(merged, current, type(value), id(value)))
        return merged

    def _list_members(self, value: Any, data: Any, in_model: bool) -> dict[Any, _Member]:
        if in_model and isinstance(value, _SETS):  # pydantic may dump a set in another order.
            return {}
        members = {}
        for box in split_value(value, data, has_every_model=True)[1]:
            origin = self.origins.get(id(box[0]))
            is_own = not has_other_owner(box) if origin is None else origin.owner is not None
            members[box[1]] = _Member(box[0], data if box[1] is WHOLE else data[box[1]], is_own)
        return members

    def _remember(self, value: Any, members: dict[Any, _Member], form: Form) -> None:
        known = self.origins.get(id(value))
        self.origins[id(value)] = _Origin(value, form, None if known is None else known.owner)
        for member, data, is_own in members.values():
            if (origin := self.origins.get(id(member))) is not None:
                origin.owner = form if is_own else None
            elif isinstance(data, dict | list):
                self.origins[id(member)] = _Origin(member, Form(data, data), form if is_own else None)
            elif is_own:
                self.origins[id(member)] = _Origin(member, _NEW, form)

    def _list_sources(self, value: Any, members: dict[Any, _Member], in_model: bool) -> list[Form]:
        """The parts of which ``value`` may be a copy. Its members may be copies too."""
        origins = []
        for member, data, _ in members.values():
            if id(member) in self.origins or not isinstance(data, dict | list):
                origins.append(self.origins.get(id(member)))
            else:
                is_in_model = in_model or is_pydantic_model(type(member))
                sources = self._list_sources(member, self._list_members(member, data, is_in_model), is_in_model)
                origins += [self.origins.get(source.id) for source in sources]
        owners = (origin.owner for origin in origins if origin is not None and origin.owner is not None)
        return list({owner.id: owner for owner in owners if owner.cls is type(value)}.values())

    def _forget_if_gone(self, form: Form) -> bool:
        origin = self.origins.get(form.id)
        if origin is not None and (origin.form is not form or is_shared(origin, "value")):
            return False
        self.origins.pop(form.id, None)
        return True

    def _merge_fields(
        self, members: dict[Any, _Member], earlier: Form, current: dict[Any, Any], in_model: bool
    ) -> dict[Any, Any]:
        stored, known, merged = earlier.stored, earlier.known, dict(current)
        for key, data in current.items():
            if isinstance(data, dict | list) and key != UNSET_KEY:
                form = Form(stored[key], known[key]) if key in stored and key in known else _NEW
                merged[key] = self._merge(members.get(key, _NO_MEMBER).value, form, data, in_model=in_model)
        return merged | {key: data for key, data in stored.items() if key not in known and key not in current}

    def _merge_items(
        self, members: dict[Any, _Member], earlier: Form, current: list[Any], in_model: bool, *, is_set: bool
    ) -> list[Any]:
        if not any(isinstance(data, dict | list) for data in current):
            return current
        stored, known, twins = earlier.stored, earlier.known, list[tuple[Any, Any]]()
        if is_set or len(stored) != len(known):
            stored, twins = pair_items(stored, known)
        elif in_model and stored != known and all(isinstance(item, dict) for item in stored):
            stored = undo_reordering(stored, known)
        values = [members.get(position, _NO_MEMBER).value for position in range(len(current))]
        forms = list(map(Form, stored, known, strict=True))
        matches = self._match_items(values, forms, current, in_model)
        is_new = [match is None and id(value) not in self.origins for value, match in zip(values, matches, strict=True)]
        for position, form in _iter_replacements(forms, matches, is_new, is_ordered=not is_set):
            if _is_like(values[position], current[position], form):
                raise ItemReplaced
        merged = [
            self._merge(value, _NEW if match is None else forms[match], data, in_model=in_model)
            for value, match, data in zip(values, matches, current, strict=True)
        ]
        return merged + [twin for twin, item in twins if is_set and self._keeps_twins and item in current]

    def _match_items(self, values: list[Any], forms: list[Form], items: list[Any], in_model: bool) -> list[int | None]:
        """For each of ``items``, the position of its counterpart in ``forms``."""
        encode, unmatched = self._codec.encode_raw, defaultdict[bytes, list[int]](list)
        for position in reversed(range(len(forms))):
            unmatched[encode(forms[position].known)].append(position)

        def take(form: Form) -> int | None:
            positions = unmatched[encode(form.known)]
            indexes = range(len(positions) - 1, -1, -1)
            same = (index for index in indexes if forms[positions[index]].stored == form.stored)
            similar = (index for index in indexes if _is_same(forms[positions[index]], form))
            return positions.pop(next(chain(same, similar), -1)) if positions else None

        origins = [self.origins.get(id(value)) for value in values]
        matches = [None if origin is None or origin.form is _NEW else take(origin.form) for origin in origins]
        others = [position for position, origin in enumerate(origins) if origin is None or origin.form is _NEW]
        for position in others:
            if equal := unmatched[encode(items[position])]:
                matches[position] = equal.pop()
        for position in [position for position in others if matches[position] is None]:
            members = self._list_members(values[position], items[position], in_model)
            sources = self._list_sources(values[position], members, in_model)
            sources = [form for form in sources if unmatched[encode(form.known)]]
            if len(sources) == 1:
                matches[position] = take(sources[0])
        return matches


def _is_same(form: Form, other: Form) -> bool:
    """The entry of a known field has the unknown data inside that field only after it was stored and read."""
    if form.stored == other.stored:
        return True
    return bool(strip_entries(form.stored, form.known) == strip_entries(other.stored, other.known))


def _drop_unlisted(form: Form) -> Form:
    if not isinstance(form.stored, dict):
        return form
    return form._replace(stored={key: data for key, data in form.stored.items() if not is_unlisted_entry(key)})


def _is_like(value: Any, data: Any, earlier: Form) -> bool:
    """Whether ``data`` has the same shape, and the same class of a union."""
    if not isinstance(data, dict | list) or type(data) is not type(earlier.known):
        return False
    tag_field = getattr(getattr(value, "__struct_config__", None), "tag_field", None)
    if isinstance(data, list):
        return tag_field is None or data[:1] == earlier.known[:1]
    known: Any = earlier.known
    return all(data[key] == known[key] for key in (CLASS_KEY, tag_field) if key and key in data and key in known)


def _iter_replacements(
    forms: list[Form], matches: list[int | None], is_new: list[bool], *, is_ordered: bool
) -> Iterator[tuple[int, Form]]:
    """The position of each new item, with each lost part that had unknown data and followed the same item."""
    if not any(is_new):
        return
    kept, lost, previous = set(matches), defaultdict[int, list[Form]](list), -1
    for position, form in enumerate(forms):
        if position in kept:
            previous = position if is_ordered else -1
        elif has_written_extras(strip_entries(form.stored), form.known):
            lost[previous].append(form)
    previous = -1
    for position, match in enumerate(matches):
        if match is not None and is_ordered:
            previous = match
        elif is_new[position]:
            yield from ((position, form) for form in lost[previous])
