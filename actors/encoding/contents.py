"""Compares values with exact forms that another version of their classes has written."""

from collections import defaultdict
from collections.abc import Iterator
from typing import Any

from actors.encoding.custom_types import is_pydantic_model
from actors.encoding.declared import DeclaredClasses
from actors.encoding.exact import ExactWriter, Inexact, ModelData
from actors.encoding.exact_reader import ExactReader

Leaves = dict[tuple[Any, ...], Any]
"""The hashable parts of a value, by their paths. A field of another type has another path."""
_SEQUENCES = ("list", "tuple", "deque", "dict", "OrderedDict", "Counter")


class Contents:
    def __init__(self, declared: DeclaredClasses) -> None:
        self._declared = declared
        self._reader = ExactReader(declared)

    def of_value(self, value: Any) -> Leaves:
        """The contents of a model, without the unlisted values."""
        return self.of_form(list(ExactWriter(self._declared).write_model(value)), None, type(value))

    def of_form(self, form: Any, plain: Any, cls: Any) -> Leaves:
        """The contents of a model's form, without the values that ``cls`` does not list."""
        model = ModelData(*form)
        fields = {name: field if field[1:] else [field[0], plain[name]] for name, field in model.fields.items()}
        return dict(self._iter_fields(model._replace(fields=fields), cls, ()))

    def includes(self, value: Any, form: Any) -> bool:
        """Whether ``value`` has all that ``form`` has, and at most further fields."""
        try:
            own = ExactWriter(self._declared).write(value)
        except Inexact, RecursionError:
            return False
        return _includes(own, form)

    def _iter_fields(self, model: ModelData, cls: Any, path: tuple[Any, ...]) -> Iterator[tuple[Any, Any]]:
        declared = cls.__pydantic_fields__ if is_pydantic_model(cls) else {}
        for name, (signature, form) in model.fields.items():
            if name in declared and not declared[name].exclude:
                yield from self._iter_leaves(form, (*path, name, signature))

    def _iter_leaves(self, form: Any, path: tuple[Any, ...]) -> Iterator[tuple[Any, Any]]:
        match form:
            case ["model", name, *_]:
                yield from self._iter_fields(ModelData(*form), self._declared.find(name), path)
            case ["record", _, signatures, attributes]:
                for name, member in attributes.items():
                    yield from self._iter_leaves(member, (*path, name, signatures.get(name)))
            case ["set" | "frozenset", *items]:
                yield path, frozenset(leaf for item in items for _, leaf in self._iter_leaves(item, ()))
            case [tag, *parts] if tag in _SEQUENCES:
                for position, part in enumerate(parts):
                    yield from self._iter_leaves(part, (*path, position))
            case ["datetime" | "time" | "Decimal", *_]:  # Equal values can have different forms.
                yield path, self._reader.read(form)
            case ["enum", _, member]:
                yield from self._iter_leaves(member, path)
            case _:
                yield path, repr(form) if isinstance(form, list) else form


def group_equal(written: list[Leaves], current: list[Leaves]) -> Iterator[tuple[list[int], list[int]]]:
    """The positions of the contents that are equal on both sides, in the parts that both sides have somewhere."""
    common = {path for leaves in written for path in leaves} & {path for leaves in current for path in leaves}
    groups = defaultdict[Any, tuple[list[int], list[int]]](lambda: ([], []))
    for side, all_leaves in enumerate((written, current)):
        for position, leaves in enumerate(all_leaves):
            groups[frozenset(leaf for leaf in leaves.items() if leaf[0] in common)][side].append(position)
    return (group for group in groups.values() if all(group))


def _includes(own: Any, form: Any) -> bool:
    match own, form:
        case ["model", *_], ["model", *_]:
            first, second = ModelData(*own), ModelData(*form)
            return all(
                map(
                    _has_entries,
                    (first.fields, first.extra, first.private),
                    (second.fields, second.extra, second.private),
                    strict=True,
                )
            )
        case ["record", _, _, attributes], ["record", _, _, written]:
            return _has_entries(attributes, written)
        case list(), list():
            return len(own) == len(form) and all(map(_includes, own, form, strict=True))
    return type(own) is type(form) and own == form


def _has_entries(own: dict[str, Any], written: dict[str, Any]) -> bool:
    return all(name in own and _includes(own[name], form) for name, form in written.items())
