"""Chooses the Stage that an object passes next, and when."""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Any, NamedTuple

from orchestrator.apimachinery.durations import parse_go_duration
from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.controllers.stages.queries import QueryResults, StageQueries
from orchestrator.controllers.stages.stage import OverridableValue, Stage, StageExpression, StageRequirement
from orchestrator.controllers.stages.typed_objects import ZERO_TIME


class NextStage(NamedTuple):
    stage: Stage
    delay_seconds: float


class StageLifecycle:
    """The Stages of one kind. All expressions have passed ``queries.validate_expression``."""

    def __init__(self, stages: Sequence[Stage], kind: str) -> None:
        self._stages = stages
        self._queries = StageQueries(
            {expression for stage in stages for expression in list_stage_expressions(stage)}, kind
        )
        self.failures: dict[str, str] = {}
        """The first error of a CEL selector, by the name of its Stage."""

    def has_matching_stage(self, obj: Object) -> bool:
        """Whether a Stage matches the object."""
        return bool(self._find_matching_stages(obj)[0])

    def choose_next_stage(self, obj: Object, random: Random, now: float) -> NextStage | None:
        """One of the matching Stages, by their weights; None if none matches."""
        stages, results = self._find_matching_stages(obj)
        if not stages:
            return None
        stage = choose_by_weight(
            [(candidate, _resolve_weight(candidate.weight, results)) for candidate in stages], random
        )
        return NextStage(stage, _compute_delay(stage, results, random, now))

    def _find_matching_stages(self, obj: Object) -> tuple[list[Stage], QueryResults]:
        labels, annotations = (obj["metadata"].get(name) or {} for name in ("labels", "annotations"))
        stages = [
            stage
            for stage in self._stages
            if _contains_all(labels, stage.labels) and _contains_all(annotations, stage.annotations)
        ]
        results = self._queries.evaluate(obj) if stages else {}
        return [stage for stage in stages if self._meets_requirements(stage, results)], results

    def _meets_requirements(self, stage: Stage, results: QueryResults) -> bool:
        unmet = [
            requirement.expression
            for requirement in stage.requirements
            if not _is_requirement_met(requirement, results)
        ]
        if unmet and all(expression.language == "cel" and results[expression] is None for expression in unmet):
            self.failures.setdefault(stage.name, f"{unmet[0].text}: {self._queries.errors[unmet[0]]}")
        return not unmet


def list_stage_expressions(stage: Stage) -> list[StageExpression]:
    sources = (stage.weight.source, stage.delay.source, stage.jitter.source)
    return [
        *(requirement.expression for requirement in stage.requirements),
        *(source for source in sources if source is not None),
    ]


def choose_by_weight(stages: Sequence[tuple[Stage, int | None]], random: Random) -> Stage:
    """Chooses a Stage at random, by weight.

    A weight is None if the value in the object is not a number. Such a Stage is chosen only if all weights are None.
    """
    with_weight = [(stage, weight) for stage, weight in stages if weight is not None]
    if not with_weight:
        return random.choice(stages)[0]
    if not any(weight > 0 for _, weight in with_weight):
        return random.choice(with_weight)[0]
    return random.choices([stage for stage, _ in with_weight], [max(weight, 0) for _, weight in with_weight])[0]


def _contains_all(actual: Mapping[str, str], required: Mapping[str, str]) -> bool:
    return all(actual.get(name) == value for name, value in required.items())


def _is_requirement_met(requirement: StageRequirement, results: QueryResults) -> bool:
    values = results[requirement.expression]
    match requirement.operator:
        case "In":
            return values is not None and any(_to_comparable_text(value) in requirement.values for value in values)
        case "NotIn":
            return values is None or not any(_to_comparable_text(value) in requirement.values for value in values)
        case "Exists":
            return bool(values)
        case "DoesNotExist":
            return not values
    return values == [True]


def _to_comparable_text(value: Any) -> str | None:
    """The text by which a value is compared; None for values that equal nothing: all but strings, booleans and
    integers."""
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value) if isinstance(value, str | int) else None


def _resolve_weight(amount: OverridableValue, results: QueryResults) -> int | None:
    values = results[amount.source] if amount.source else None
    if not values:
        return int(amount.value or 0)
    if isinstance(values[0], str):
        try:
            return int(values[0], 0)
        except ValueError:
            return None
    return int(values[0]) if isinstance(values[0], int | float) else int(amount.value or 0)


def _compute_delay(stage: Stage, results: QueryResults, random: Random, now: float) -> float:
    minimum, maximum = (_resolve_seconds(amount, results, now) for amount in (stage.delay, stage.jitter))
    if minimum is None:
        return 0.0
    if maximum is None:
        return max(minimum, 0.0)
    return max(maximum if maximum <= minimum else random.uniform(minimum, maximum), 0.0)


def _resolve_seconds(amount: OverridableValue, results: QueryResults, now: float) -> float | None:
    """The seconds that ``amount`` reads from the object (a duration, or the time until a timestamp), or its default."""
    values = results[amount.source] if amount.source else None
    if not values or not isinstance(values[0], str):
        return amount.value
    if amount.source and amount.source.language == "cel" and values[0] in ("", ZERO_TIME):  # The field is unset.
        return amount.value
    if not values[0]:
        return None
    for read in (lambda text: parse_time(text) - now, parse_go_duration):
        try:
            return read(values[0])
        except ValueError:
            continue
    return amount.value
