"""Gives models their *unlisted* values back after a change of classes: private attributes and excluded fields.

If an exact form does not fit, the model is validated from its plain form, which lacks these values. The application's
validators thus see only plain data. Afterwards each model of the result is matched with its form by its place. A set or
a validator may move models, so these are matched by their contents.
"""

from collections import defaultdict, deque
from collections.abc import Iterator
from typing import Any, NamedTuple

from msgspec import Struct
from msgspec.structs import force_setattr

from actors.encoding.contents import Contents, group_equal
from actors.encoding.custom_types import is_pydantic_model, list_record_fields
from actors.encoding.declared import DeclaredClasses
from actors.encoding.exact import ModelData, UnlistedMismatch
from actors.encoding.form_converter import FormConverter
from actors.encoding.form_parts import is_model, iter_members, list_members
from actors.encoding.records import WHOLE, split_value

_SETS = (set, frozenset)


class _Source(NamedTuple):
    """The exact form of a model. ``plain`` is None if it is not known, as inside a set."""

    model: ModelData
    plain: Any


class _Place(NamedTuple):
    """The model that has the place of a plain form. A validator may have moved another model there."""

    model: Any
    is_certain: bool


def restore_unlisted(declared: DeclaredClasses, value: Any, tree: Any, forms: list[tuple[Any, Any]]) -> Any:
    """Complete ``value``, which has the plain form ``tree``. ``forms`` has the exact and plain forms of its parts.

    Raises ``UnlistedMismatch``.
    """
    sources = {
        id(source.plain if isinstance(source.plain, dict) else source.model): source
        for form, plain in forms
        for source in _iter_sources(form, plain)
    }
    if not sources:
        return value
    restorer = _Restorer(declared, value)
    restorer.match(list(sources.values()), dict(_iter_places(value, tree)))
    return _rebuild_sets(value) if restorer.has_changed_hashes else value


class _Restorer:
    def __init__(self, declared: DeclaredClasses, value: Any) -> None:
        self._declared = declared
        self._converter = FormConverter(declared)
        self._contents = Contents(declared)
        self._free = {id(model): model for model in _iter_models(value)}
        self.has_changed_hashes = False

    def match(self, sources: list[_Source], places: dict[int, _Place]) -> None:
        others = defaultdict[str, list[_Source]](list)
        for source in sources:
            place = places.get(id(source.plain))
            if place is not None and (place.is_certain or self._has_same_contents(source, place.model)):
                self._assign(source, place.model)
            else:
                others[source.model.name].append(source)
        for name, group in others.items():
            cls = self._declared.find(name)
            unmatched = group
            for candidate in [cls] if cls else dict.fromkeys(map(type, self._free.values())):
                if is_pydantic_model(candidate) and any(self._select(source, candidate) for source in unmatched):
                    unmatched = self._match_contents(unmatched, candidate)
            unmatched = self._match_edited(unmatched, places)
            rest = [model for model in self._free.values() if type(model) is cls]
            if rest and any(self._select_lost(source, rest[0]) for source in unmatched):
                raise _build_ambiguity(name)

    def _has_same_contents(self, source: _Source, target: Any) -> bool:
        written = self._contents.of_form(list(source.model), source.plain, type(target))
        return any(group_equal([written], [self._contents.of_value(target)]))

    def _match_edited(self, sources: list[_Source], places: dict[int, _Place]) -> list[_Source]:
        """A model that no other form has claimed was edited in its place. Returns the sources without such a model."""
        unmatched = []
        for source in sources:
            if (place := places.get(id(source.plain))) is not None and id(place.model) in self._free:
                self._assign(source, place.model)
            else:
                unmatched.append(source)
        return unmatched

    def _match_contents(self, sources: list[_Source], cls: Any) -> list[_Source]:
        """Returns the sources that no free instance of ``cls`` agrees with."""
        targets = [model for model in self._free.values() if type(model) is cls]
        written = [self._contents.of_form(list(source.model), source.plain, cls) for source in sources]
        unmatched = dict(enumerate(sources))
        for positions, twins in group_equal(written, list(map(self._contents.of_value, targets))):
            group = [unmatched.pop(position) for position in positions]
            if len(group) > len(twins) and not all(
                self._select(each, cls) == self._select(group[0], cls) for each in group
            ):
                raise _build_ambiguity(group[0].model.name)
            for source, position in zip(group, twins, strict=False):  # Equal items could only change their order.
                self._assign(source, targets[position])
        return list(unmatched.values())

    def _select(self, source: _Source, cls: Any) -> dict[str, Any]:
        """The forms of the unlisted values that ``cls`` declares."""
        fields, has_own_format = cls.__pydantic_fields__, bool(cls.__pydantic_decorators__.model_serializers)
        listed = source.plain if isinstance(source.plain, dict) and not cls.__pydantic_root_model__ else None
        forms = {name: form for name, form in source.model.private.items() if name in cls.__private_attributes__}
        for name, (_, *form) in source.model.fields.items():
            if name not in fields or not form or name in (listed or ()):
                continue
            if fields[name].exclude or (listed is not None and not has_own_format):
                forms[name] = form[0]
        return forms

    def _select_lost(self, source: _Source, target: Any) -> dict[str, Any]:
        """A value that validation has computed again, such as an index, stays if it has all that was stored."""
        contents, forms = self._contents, self._select(source, type(target))
        return {name: form for name, form in forms.items() if not contents.includes(getattr(target, name, ...), form)}

    def _assign(self, source: _Source, target: Any) -> None:
        self._free.pop(id(target), None)
        for name, form in self._select_lost(source, target).items():
            if name in source.model.private:
                target.__pydantic_private__[name] = self._converter.convert(type(target), name, None, form)
            else:
                vars(target)[name] = self._converter.convert(type(target), name, source.model.fields[name][0], form)
                target.model_fields_set.update({name}.intersection(source.model.fields_set))
                self.has_changed_hashes |= target.__hash__ is not None


def _build_ambiguity(name: str) -> UnlistedMismatch:
    return UnlistedMismatch(
        f"after a change of classes, validation has changed or merged instances of {name.rpartition(':')[2]}, and it "
        "is unclear which gets which private attributes and excluded fields: convert them in a migration"
    )


def _iter_sources(form: Any, plain: Any) -> Iterator[_Source]:
    """The models in ``form`` that may have unlisted values, without those inside such values."""
    if is_model(form):
        model = ModelData(*form)
        if model.private or not isinstance(plain, dict) or not model.fields.keys() <= plain.keys():
            yield _Source(model, plain)
    if members := list_members(form, plain):
        for _, member, part in members:
            yield from _iter_sources(member, part)
    elif not (is_model(form) and isinstance(plain, dict)):
        for member in iter_members(form):
            yield from _iter_sources(member, None)


def _iter_places(value: Any, data: Any, *, may_be_reordered: bool = False) -> Iterator[tuple[int, _Place]]:
    """The places by the IDs of their plain forms, without the items of collections whose order may have changed."""
    is_instance = is_pydantic_model(type(value))
    if is_instance and isinstance(data, dict | list):
        yield id(data), _Place(value, not may_be_reordered)
    has_fields, members = split_value(value, data, has_every_model=True)
    has_order = isinstance(value, list | deque | dict) or type(value) is tuple
    is_unordered = isinstance(value, _SETS) or (may_be_reordered and has_order and not has_fields)
    if is_unordered and members and len(data) > 1:
        return
    for member, key, _ in members:
        if key is not WHOLE or not is_pydantic_model(type(member)):
            is_validated = is_instance and _has_validator(type(value), "root" if key is WHOLE else key)
            part = data if key is WHOLE else data[key]
            yield from _iter_places(member, part, may_be_reordered=may_be_reordered or is_validated)


def _has_validator(cls: Any, name: str) -> bool:
    from actors.encoding.pydantic_models import has_validator  # pydantic is optional

    return has_validator(cls, name)


def _list_attributes(value: Any) -> list[str]:
    cls = type(value)
    if is_pydantic_model(cls):
        return [name for name, field in cls.__pydantic_fields__.items() if not field.exclude]
    return [] if isinstance(value, tuple) else list(list_record_fields(cls) or ())


def _iter_models(value: Any) -> Iterator[Any]:
    if is_pydantic_model(type(value)):
        yield value
    members = [getattr(value, name, None) for name in _list_attributes(value)]
    if isinstance(value, dict | list | tuple | deque | set | frozenset):
        members += value.values() if isinstance(value, dict) else value
    for member in members:
        yield from _iter_models(member)


def _rebuild_sets(value: Any) -> Any:
    """The hash of a frozen model includes its excluded fields."""
    for name in _list_attributes(value):
        if (member := _rebuild_sets(old := getattr(value, name, None))) is not old:
            force_setattr(value, name, member) if isinstance(value, Struct) else object.__setattr__(value, name, member)
    if isinstance(value, _SETS):
        return type(value)(list(map(_rebuild_sets, value)))
    if isinstance(value, tuple):
        return getattr(value, "_make", type(value))(map(_rebuild_sets, value))
    if isinstance(value, dict | list | deque):
        for key in list(value) if isinstance(value, dict) else range(len(value)):
            value[key] = _rebuild_sets(value[key])
    return value
