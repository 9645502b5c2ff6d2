"""Gives models their *unlisted* values back after a change of classes: private attributes and excluded fields.

If an exact form does not fit, the model is validated from its plain form, which lacks these values. The application's
validators thus see only plain data. Afterwards each model of the result is matched with its form: by its place if
their fields agree, and otherwise by those fields, because a set or a validator may have changed the order.
"""

from collections import defaultdict, deque
from collections.abc import Iterator
from typing import Any, NamedTuple

from msgspec import Struct
from msgspec.structs import force_setattr

from actors.encoding.custom_types import is_pydantic_model, list_record_fields
from actors.encoding.declared import DeclaredClasses, compute_field_signatures
from actors.encoding.exact import ModelData, UnlistedMisfit
from actors.encoding.form_converter import FormConverter
from actors.encoding.form_parts import is_model, is_simple, iter_members, list_members
from actors.encoding.records import WHOLE, split_value

_SETS = (set, frozenset)


class _Source(NamedTuple):
    """The exact form of a model. ``plain`` is None if it is not known, as inside a set."""

    model: ModelData
    plain: Any


def restore_unlisted(declared: DeclaredClasses, value: Any, tree: Any, forms: list[tuple[Any, Any]]) -> Any:
    """Complete ``value``, which has the plain form ``tree``. ``forms`` has the exact and plain forms of its parts.

    Raises ``UnlistedMisfit``.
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
        self._free = {id(model): model for model in _iter_models(value)}
        self.has_changed_hashes = False

    def match(self, sources: list[_Source], places: dict[int, Any]) -> None:
        others = defaultdict[str, list[_Source]](list)
        for source in sources:
            target = places.get(id(source.plain))
            if target is not None and self._agree(source, target):
                self._assign(source, target)
            else:
                others[source.model.name].append(source)
        for name, group in others.items():
            cls = self._declared.find(name)
            unmatched = group
            for candidate in [cls] if cls else dict.fromkeys(map(type, self._free.values())):
                unmatched = self._match_by_fields(unmatched, candidate, places)
            keeps_order = all(id(source.plain) in places for source in group) and len(unmatched) == len(group)
            for source in unmatched:
                if keeps_order and id(places[id(source.plain)]) in self._free:  # A validator has changed a field.
                    self._assign(source, places[id(source.plain)])
                elif any(type(model) is cls and self._select(source, cls) for model in self._free.values()):
                    raise _build_ambiguity(name)

    def _agree(self, source: _Source, target: Any) -> bool:
        names = _list_comparable_fields([source], type(target))
        return self._describe(source, names) == _describe_target(target, names)

    def _match_by_fields(self, sources: list[_Source], cls: Any, places: dict[int, Any]) -> list[_Source]:
        """Returns the sources that no free instance of ``cls`` agrees with."""
        if not is_pydantic_model(cls) or not any(self._select(source, cls) for source in sources):
            return sources
        names, unmatched = _list_comparable_fields(sources, cls), []
        targets, twins = defaultdict[str, list[Any]](list), defaultdict[str, list[_Source]](list)
        for model in self._free.values():
            if type(model) is cls:
                targets[_describe_target(model, names)].append(model)
        for source in sources:
            twins[self._describe(source, names)].append(source)
        for key, group in twins.items():
            if key not in targets:
                unmatched += group
            elif len({repr(self._select(source, cls)) for source in group}) == 1:
                for source, target in zip(group, targets[key], strict=False):
                    self._assign(source, target)
            elif not all(any(self._has_values(source, target) for target in targets[key]) for source in group):
                raise _build_ambiguity(group[0].model.name)
        return unmatched

    def _describe(self, source: _Source, names: list[str]) -> str:
        fields = source.model.fields
        return repr(
            [self._converter.build(fields[name][1]) if fields[name][1:] else source.plain[name] for name in names]
        )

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

    def _read_values(self, source: _Source, cls: Any) -> dict[str, Any]:
        convert, fields = self._converter.convert, source.model.fields
        forms = self._select(source, cls)
        return {name: convert(cls, name, fields[name][0] if name in fields else None, forms[name]) for name in forms}

    def _has_values(self, source: _Source, target: Any) -> bool:
        return all(
            getattr(target, name, None) == value for name, value in self._read_values(source, type(target)).items()
        )

    def _assign(self, source: _Source, target: Any) -> None:
        self._free.pop(id(target), None)
        for name, value in self._read_values(source, type(target)).items():
            if name in source.model.private:
                target.__pydantic_private__[name] = value
            else:
                vars(target)[name] = value
                target.model_fields_set.update({name}.intersection(source.model.fields_set))
                self.has_changed_hashes |= target.__hash__ is not None


def _build_ambiguity(name: str) -> UnlistedMisfit:
    return UnlistedMisfit(
        f"after a change of classes, it is unclear which {name.rpartition(':')[2]} gets which private attributes and "
        "excluded fields: undo that change"
    )


def _list_comparable_fields(sources: list[_Source], cls: Any) -> list[str]:
    """Those that validation leaves as they are, unless the application converts them."""
    return [
        name
        for name, signature in compute_field_signatures(cls).items()
        if not cls.__pydantic_fields__[name].exclude and all(_is_comparable(each, name, signature) for each in sources)
    ]


def _is_comparable(source: _Source, name: str, signature: int) -> bool:
    field = source.model.fields.get(name)
    is_listed = not isinstance(source.plain, dict) or name in source.plain
    return field is not None and field[0] == signature and is_listed and is_simple(field[-1])


def _describe_target(model: Any, names: list[str]) -> str:
    return repr([getattr(model, name, None) for name in names])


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


def _iter_places(value: Any, data: Any) -> Iterator[tuple[int, Any]]:
    """The models outside of sets, each with the ID of its plain form."""
    if is_pydantic_model(type(value)) and isinstance(data, dict | list):
        yield id(data), value
    if not isinstance(value, _SETS):
        for member, key, _ in split_value(value, data, has_every_model=True)[1]:
            if key is not WHOLE or not is_pydantic_model(type(member)):
                yield from _iter_places(member, data if key is WHOLE else data[key])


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
