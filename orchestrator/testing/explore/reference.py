"""What the good runs agree on, and how another run differs from that. Pure."""

from __future__ import annotations

import re
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from itertools import takewhile

import msgspec

from orchestrator.testing.explore.records import Difference, Fields, Perturbation, RunResult, StepRecord
from orchestrator.testing.explore.scenario import ExploreError

RANK_OPERATOR, RANK_DESTROYED, RANK_OBJECT, RANK_FIELD, RANK_COUNT, RANK_BOOKKEEPING, RANK_TIME = range(7)
RANK_OF_PODS = 10
"""Is added for pods, which mostly differ because their workload does."""
MIN_RANDOM_LENGTH = 8
"""Shorter values can be equal in all good runs by chance."""
MAX_SHOWN_LENGTH = 60
OWN_DELETION = "deleted by the operator"
STALE_READS = (Perturbation.SLOW_WATCH, Perturbation.OLD_LIST)
Objects = dict[str, Fields]
Place = tuple[str, str]
"""A title, and the path of a field or an event of ``StepRecord.lifecycle``."""


class Expectation(msgspec.Struct):
    """The result of one step. ``limits`` has the most events in this step, and in all steps up to it."""

    objects: Objects
    equal_fields: list[list[Place]]
    limits: list[tuple[Place, int, int]]


class Reference(msgspec.Struct):
    watches: set[str]
    """The resources that the operator watches once it has started."""
    random_names: list[tuple[str, int]] = []
    """The prefixes of names that the operator completes at random, with the length of the rest."""
    varying: set[Place] = set()
    optional: set[Place] = set()
    """The varying fields that some good runs lack."""
    steps: list[Expectation] = []

    def generalize(self, text: str) -> str:
        for prefix, length in self.random_names:
            text = re.sub(rf"(?<={re.escape(prefix)})[a-z0-9]{{{length}}}\b", "*", text)
        return text

    def index_objects(self, record: StepRecord) -> Objects:
        """The objects by title. Those of one title are numbered in the order of their content."""
        groups: dict[str, list[Fields]] = defaultdict(list)
        for title, fields in record.objects:
            general = {self.generalize(path): self.generalize(value) for path, value in fields.items()}
            groups[self.generalize(title)].append(general)
        objects: Objects = {}
        for title, group in groups.items():
            group.sort(
                key=lambda fields: sorted(item for item in fields.items() if (title, item[0]) not in self.varying)
            )
            objects |= {title + f" #{number}" * (number > 1): fields for number, fields in enumerate(group, 1)}
        return objects

    def count_events(self, records: Sequence[StepRecord]) -> Counter[Place]:
        return Counter((self.generalize(title), event) for record in records for title, event in record.lifecycle)


def learn_reference(runs: Sequence[RunResult]) -> Reference:
    """Raises ``ExploreError`` if the runs end a step with different objects."""
    reference = Reference(set.intersection(*(run.first_watches for run in runs)), _learn_random_names(runs))
    numbers = range(1, len(runs[0].steps))
    for number in numbers:
        states = [reference.index_objects(run.steps[number]) for run in runs]
        for title in sorted(set().union(*states)):
            if any(title not in state for state in states):
                hint = f"--ignore '{title.partition(' ')[0]}:*' leaves it out"
                raise ExploreError(f"the good runs disagree: only some have {title} after step {number}; {hint}")
            for path in set().union(*(state[title] for state in states)):
                values = {state[title].get(path) for state in states}
                if len(values) > 1:
                    reference.varying.add((_strip_number(title), path))
                if None in values:
                    reference.optional.add((_strip_number(title), path))
    reference.steps = [_learn_expectation(reference, runs, number) for number in numbers]
    return reference


def _learn_random_names(runs: Sequence[RunResult]) -> list[tuple[str, int]]:
    """The patterns of which each run has a name that no other run has."""
    names = [
        {title.partition("/")[2].partition(" ")[0] for record in run.steps for title, _ in record.lifecycle}
        for run in runs
    ]
    occurrences = Counter(name for own in names for name in own)
    parts = [[name.rpartition("-") for name in own if occurrences[name] == 1] for own in names]
    return sorted(set.intersection(*({(f"{stem}-", len(rest)) for stem, _, rest in own if stem} for own in parts)))


def _learn_expectation(reference: Reference, runs: Sequence[RunResult], number: int) -> Expectation:
    states = [reference.index_objects(run.steps[number]) for run in runs]
    places_by_values: dict[tuple[str, ...], list[Place]] = defaultdict(list)
    for title, fields in states[0].items():
        for path in fields:
            values = tuple(state[title].get(path, "") for state in states)
            if len(set(values)) == len(values) and min(map(len, values)) >= MIN_RANDOM_LENGTH and " #" not in title:
                places_by_values[values].append((title, path))
    in_step: Counter[Place] = Counter()
    in_total: Counter[Place] = Counter()
    for run in runs:
        in_step |= reference.count_events(run.steps[number : number + 1])
        in_total |= reference.count_events(run.steps[: number + 1])
    limits = [(place, in_step[place], total) for place, total in in_total.items()]
    return Expectation(states[0], [sorted(places) for places in places_by_values.values() if len(places) > 1], limits)


def compare_objects(reference: Reference, records: Sequence[StepRecord]) -> list[Difference]:
    """How the objects of the last record differ from those of the good runs."""
    expectation, found = reference.steps[len(records) - 2], reference.index_objects(records[-1])
    expected = expectation.objects
    differences: list[Difference] = []
    for title in expected.keys() | found.keys():
        if title in expected and title in found:
            differences += _compare_fields(reference, title, expected[title], found[title])
        else:
            problem = "is missing" if title in expected else "exists, but not in the good runs"
            differences.append(_build_difference(RANK_OBJECT, title, problem, f"{title} {problem}"))
    for (title, path), *others in expectation.equal_fields:
        for other_title, other_path in others:
            values = {found.get(title, {}).get(path), found.get(other_title, {}).get(other_path)}
            if len(values) > 1 and None not in values:
                text = f"{title}: {path} differs from {other_path} of {other_title}; in the good runs they are equal"
                differences.append(_build_difference(RANK_FIELD, title, path, text))
    return differences


def _compare_fields(reference: Reference, title: str, expected: Fields, found: Fields) -> Iterator[Difference]:
    for path in expected.keys() | found.keys():
        place, wanted, value = (_strip_number(title), path), expected.get(path), found.get(path)
        if (
            wanted == value
            or place in reference.optional
            or (place in reference.varying and None not in (wanted, value))
        ):
            continue
        if title.startswith("secret/") and path.startswith(("data.", "metadata.annotations.")):
            value, wanted = value and "a value", wanted and "another value" if value else wanted and "a value"
        rank = RANK_BOOKKEEPING if path.startswith(("status", "metadata")) else RANK_FIELD
        rank = RANK_TIME if "<time>" in (wanted, value) else rank
        text = f"{title}: {path} is {show_value(value, wanted)}, expected {show_value(wanted, value)}"
        yield _build_difference(rank, title, path, text)


def compare_counts(reference: Reference, records: Sequence[StepRecord], fault: Perturbation) -> list[Difference]:
    """The objects that were created or deleted more often than in the good runs, in the last step and in total.

    With a stale cache, even a correct operator works towards an earlier state for a moment. The only violation is then
    to delete an object that should stay.
    """
    expectation, differences = reference.steps[len(records) - 2], []
    limits = {place: (in_step, in_total) for place, in_step, in_total in expectation.limits}
    counts, totals = reference.count_events(records[-1:]), reference.count_events(records)

    def is_excess(place: Place) -> bool:
        step_limit, total_limit = limits.get(place, (0, 0))
        return counts[place] > step_limit and totals[place] > total_limit

    for title, event in filter(is_excess, counts):
        is_destroyed = event == "deleted" and is_excess((title, OWN_DELETION)) and title in expectation.objects
        if is_destroyed or (event != OWN_DELETION and fault not in STALE_READS):
            count, limit = counts[title, event], limits.get((title, event), (0, 0))[0]
            times = "once" if count == 1 else f"{count} times"
            text = f"{title} is {OWN_DELETION if is_destroyed else event} {times}, expected {limit}"
            differences.append(_build_difference(RANK_DESTROYED if is_destroyed else RANK_COUNT, title, event, text))
    return differences


def show_value(value: str | None, other: str | None) -> str:
    """``value`` in one short line. Of a long value, the part is shown where it departs from ``other``."""
    if value is None:
        return "absent"
    if len(value) > MAX_SHOWN_LENGTH:
        common = takewhile(lambda pair: pair[0] == pair[1], zip(value, other or "", strict=False))
        start = max(len(list(common)) - MAX_SHOWN_LENGTH // 3, 0)
        end = start + MAX_SHOWN_LENGTH
        value = "..." * (start > 0) + value[start:end] + "..." * (end < len(value))
    return value if value and value.isprintable() else repr(value)


def _build_difference(rank: int, title: str, field: str, text: str) -> Difference:
    is_consequence = title.startswith("pod/") and rank != RANK_DESTROYED
    return Difference(rank + RANK_OF_PODS * is_consequence, _strip_number(title), field, text)


def _strip_number(title: str) -> str:
    return title.partition(" #")[0]
