"""Relations that hold within every good run, among the values that cannot be compared between runs.

Two fields are equal or differ, and a value stays or changes in a step.
"""

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

import msgspec

from orchestrator.testing.explore.oracles.masking import is_bookkeeping
from orchestrator.testing.explore.records import Difference, ObjectState, Rank

MIN_RANDOM_LENGTH = 5
"""Shorter values can be equal by chance."""
UNIX_TIME = re.compile(r"[12]\d{9}(\d{3})*(\.\d+)?")
GENERATIONS = ("status.observedGeneration", "metadata.generation")
Objects = dict[str, ObjectState]
Place = tuple[str, str]
"""A title and the path of a field."""


class Relations(msgspec.Struct):
    """The relations after one step."""

    equal: list[list[Place]] = []
    generated: set[Place] = set()
    """The values that the operator makes up, such as passwords. The following sets are subsets."""
    distinct: set[Place] = set()
    kept: set[Place] = set()
    replaced: set[Place] = set()


def learn_relations(before: Sequence[Objects], after: Sequence[Objects]) -> Relations:
    """``before`` and ``after`` have the objects of each good run around the step."""
    relations = Relations(equal=list(_learn_generations(after)))
    for values, places in _group_by_values(after).items():
        generated = [place for place in places if _is_generated(after[0], place, values)]
        relations.generated.update(generated)
        if not _is_time(after[0], places[0]):
            relations.distinct.update([place for place in generated if not _may_drift(after[0], place)][:1])
            if len(places) > 1:
                relations.equal.append(places)
    for place in relations.generated:
        changes = {_has_changed(old, new, place) for old, new in zip(before, after, strict=True)}
        if changes == {True}:
            relations.replaced.add(place)
        elif changes == {False}:
            relations.kept.add(place)
    return relations


def check_equalities(relations: Relations, objects: Objects) -> Iterator[Difference]:
    for first, *others in relations.equal:
        for other in others:
            values = {_get_value(objects, first), _get_value(objects, other)}
            if len(values) > 1 and None not in values:
                yield _build_difference(
                    first, f"differs from {other[1]} of {other[0]}; in the good runs they are equal"
                )
    places_by_value: dict[str, Place] = {}
    for place in sorted(relations.distinct):
        if (value := _get_value(objects, place)) and (other := places_by_value.setdefault(value, place)) != place:
            yield _build_difference(place, f"equals {other[1]} of {other[0]}; in the good runs they differ")


def check_kept(places: Iterable[Place], before: Objects, after: Objects) -> Iterator[Difference]:
    for place in places:
        if _has_changed(before, after, place):
            yield _build_difference(place, "gets a new value; in the good runs it stays", _may_drift(after, place))


def check_replaced(places: Iterable[Place], before: Objects, after: Objects) -> Iterator[Difference]:
    for place in places:
        if _has_changed(before, after, place) is False:
            yield _build_difference(place, "keeps its value; in the good runs it changes", _may_drift(after, place))


def _learn_generations(runs: Sequence[Objects]) -> Iterator[list[Place]]:
    for title in runs[0]:
        observed, actual = ([_get_value(objects, (title, path)) for objects in runs] for path in GENERATIONS)
        if observed == actual and all(observed):
            yield [(title, path) for path in GENERATIONS]


def _group_by_values(runs: Sequence[Objects]) -> dict[tuple[str, ...], list[Place]]:
    """The fields that are masked or differ in each run, by their values in the runs.

    Objects that share a title cannot be told apart, and two pods share a node by chance.
    """
    groups = defaultdict(list)
    for title, state in sorted(runs[0].items()):
        if f"{state.title} #2" in runs[0]:
            continue
        for path in sorted(state.fields | state.unmasked):
            values = tuple(_get_value(objects, (title, path)) or "" for objects in runs)
            is_incomparable = path in state.unmasked or len(set(values)) == len(values)
            is_node = "<node>" in state.fields.get(path, "")
            if is_incomparable and not is_node and min(map(len, values)) >= MIN_RANDOM_LENGTH:
                groups[values].append((title, path))
    return groups


def _is_generated(objects: Objects, place: Place, values: Sequence[str]) -> bool:
    """Pods, addresses, names and UIDs change when an object is replaced, which ``counts`` judges."""
    title, path = place
    if title.startswith("pod/"):
        return False
    if _is_time(objects, place):
        return not is_bookkeeping(path)
    masked = objects[title].fields.get(path)
    return masked is None or masked == values[0] or "<uid of something>" in masked


def _is_time(objects: Objects, place: Place) -> bool:
    title, path = place
    masked = objects[title].fields.get(path, "")
    return "<time>" in masked or UNIX_TIME.fullmatch(masked) is not None


def _may_drift(objects: Objects, place: Place) -> bool:
    """Whether the value may be a record of when or by which process the object was reconciled."""
    return is_bookkeeping(place[1]) or _is_time(objects, place)


def _has_changed(before: Objects, after: Objects, place: Place) -> bool | None:
    """None if the field is absent on either side."""
    old, new = _get_value(before, place), _get_value(after, place)
    return None if old is None or new is None else old != new


def _get_value(objects: Objects, place: Place) -> str | None:
    title, path = place
    return objects[title].get_real_value(path) if title in objects else None


def _build_difference(place: Place, problem: str, is_note: bool = False) -> Difference:
    title, path = place
    rank = Rank.BOOKKEEPING if is_bookkeeping(path) else Rank.FIELD
    return Difference(rank, title, path, f"{title}: {path} {problem}", is_note)
