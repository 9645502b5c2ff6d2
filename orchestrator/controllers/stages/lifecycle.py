"""Chooses the Stage that an object passes next, and when."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any, NamedTuple

from orchestrator.apimachinery.durations import go_duration
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.controllers.stages.queries import Found, Queries
from orchestrator.controllers.stages.stage import Amount, Expression, Requirement, Stage


class Next(NamedTuple):
    stage: Stage
    delay_seconds: float


class Lifecycle:
    """The Stages of one kind. All expressions have passed ``queries.check``."""

    def __init__(self, stages: Sequence[Stage]) -> None:
        self._stages = stages
        self._queries = Queries({one for stage in stages for one in expressions(stage)})

    def selects(self, obj: Object) -> bool:
        """Whether a Stage matches the object."""
        return bool(self._matching(obj)[0])

    def choose(self, obj: Object, random: Random, now: float) -> Next | None:
        """One of the matching Stages, by their weights; None if none matches."""
        stages, found = self._matching(obj)
        if not stages:
            return None
        stage = weighted([(each, _weight(each.weight, found)) for each in stages], random)
        return Next(stage, _delay(stage, found, random, now))

    def _matching(self, obj: Object) -> tuple[list[Stage], Found]:
        labels, annotations = (obj["metadata"].get(name) or {} for name in ("labels", "annotations"))
        stages = [each for each in self._stages if _has(labels, each.labels) and _has(annotations, each.annotations)]
        found = self._queries.run(obj) if stages else {}
        return [each for each in stages if all(_holds(one, found) for one in each.requirements)], found


def expressions(stage: Stage) -> list[Expression]:
    sources = (stage.weight.source, stage.delay.source, stage.jitter.source)
    return [*(one.expression for one in stage.requirements), *(source for source in sources if source is not None)]


def weighted(stages: Sequence[tuple[Stage, int | None]], random: Random) -> Stage:
    """Chooses a Stage at random, by weight.

    A weight is None if the value in the object is not a number. Such a Stage is chosen only if all weights are None.
    """
    known = [(stage, weight) for stage, weight in stages if weight is not None]
    if not known:
        return random.choice(stages)[0]
    if not any(weight > 0 for _, weight in known):
        return random.choice(known)[0]
    return random.choices([stage for stage, _ in known], [max(weight, 0) for _, weight in known])[0]


def _has(held: Mapping[str, str], wanted: Mapping[str, str]) -> bool:
    return all(held.get(name) == value for name, value in wanted.items())


def _holds(one: Requirement, found: Found) -> bool:
    values = found[one.expression]
    match one.operator:
        case "In":
            return values is not None and any(_text(value) in one.values for value in values)
        case "NotIn":
            return values is None or not any(_text(value) in one.values for value in values)
        case "Exists":
            return bool(values)
        case "DoesNotExist":
            return not values
    return values == [True]


def _text(value: Any) -> str | None:
    """The text by which a value is compared; None for values that equal nothing: all but strings, booleans and
    integers."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value) if isinstance(value, str | int) else None


def _weight(amount: Amount, found: Found) -> int | None:
    values = found[amount.source] if amount.source else None
    if not values:
        return int(amount.value or 0)
    if isinstance(values[0], str):
        try:
            return int(values[0], 0)
        except ValueError:
            return None
    return int(values[0]) if isinstance(values[0], int | float) else int(amount.value or 0)


def _delay(stage: Stage, found: Found, random: Random, now: float) -> float:
    least, most = (_seconds(amount, found, now) for amount in (stage.delay, stage.jitter))
    if least is None:
        return 0.0
    if most is None:
        return max(least, 0.0)
    return max(most if most <= least else random.uniform(least, most), 0.0)


def _seconds(amount: Amount, found: Found, now: float) -> float | None:
    """The seconds that ``amount`` reads from the object (a duration, or the time until a timestamp), or its default."""
    values = found[amount.source] if amount.source else None
    if not values or not isinstance(values[0], str):
        return amount.value
    if not values[0]:
        return None
    for read in (lambda text: parse_time(text) - now, go_duration):
        try:
            return read(values[0])
        except ValueError:
            continue
    return amount.value
