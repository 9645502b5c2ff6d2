"""What the good runs, those without a fault, agree on."""

import re
import shlex
from collections import Counter, defaultdict
from collections.abc import Sequence

import msgspec

from orchestrator.apimachinery.names import find_common_prefix
from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.oracles.crashes import find_logged_crashes
from orchestrator.testing.explore.oracles.relations import Objects, Place, Relations, learn_relations
from orchestrator.testing.explore.records import Lifecycle, ObjectState, Refusal, RunResult, StepRecord

Event = tuple[str, Lifecycle]


class CountRange(msgspec.Struct, frozen=True):
    """How often an event occurs in the good runs: in a step, and in total up to the end of that step."""

    least: int = 0
    most: int = 0
    least_in_total: int = 0
    most_in_total: int = 0


class Expectation(msgspec.Struct):
    """The result of one step."""

    objects: Objects
    relations: Relations
    counts: list[tuple[Event, CountRange]]
    longest_pause: float


class Reference(msgspec.Struct):
    watches: set[str]
    """The resources that the operator watches once it has started."""
    random_names: list[tuple[str, int]] = []
    """The prefixes of names that the operator completes at random, with the length of the rest."""
    varying: set[Place] = set()
    optional: set[Place] = set()
    """The varying fields that are absent or empty in some good runs."""
    made_by_operator: set[str] = set()
    refusals: set[Refusal] = set()
    logged_crashes: set[str] = set()
    is_polling: bool = False
    steps: list[Expectation] = []

    def generalize(self, text: str) -> str:
        for prefix, length in self.random_names:
            text = re.sub(rf"(?<={re.escape(prefix)})[a-z0-9]{{{length}}}\b", "*", text)
        return text

    def index_objects(self, record: StepRecord) -> Objects:
        """The objects by title. Further objects of a title get " #2" and so on, in the order of their content."""
        groups: dict[str, list[ObjectState]] = defaultdict(list)
        for state in map(self._generalize_object, record.objects):
            groups[state.title].append(state)
        return {
            f"{title} #{number}" if number > 1 else title: state
            for title, group in groups.items()
            for number, state in enumerate(sorted(group, key=self._list_constant_fields), 1)
        }

    def count_events(self, records: Sequence[StepRecord]) -> Counter[Event]:
        return Counter((self.generalize(title), event) for record in records for title, event in record.lifecycle)

    def select_samples(self, step: int) -> Objects:
        """The objects after ``step`` that the user has made. A StatefulSet's claims have no owner either."""
        return {
            title: state
            for title, state in self.steps[step].objects.items()
            if not (state.has_owner or state.title in self.made_by_operator or title.startswith("persistentvolume"))
        }

    def _generalize_object(self, state: ObjectState) -> ObjectState:
        if not self.random_names:
            return state
        fields = {self.generalize(path): self.generalize(value) for path, value in state.fields.items()}
        real = {self.generalize(path): value for path, value in (state.fields | state.unmasked).items()}
        return ObjectState(
            self.generalize(state.title), fields, dict(real.items() - fields.items()), state.setup_change
        )

    def _list_constant_fields(self, state: ObjectState) -> list[tuple[str, str]]:
        return sorted((path, value) for path, value in state.fields.items() if (state.title, path) not in self.varying)


def learn_reference(runs: Sequence[RunResult]) -> Reference:
    """Raises ``ExploreError`` if the runs end a step with different objects."""
    reference = Reference(set.intersection(*(run.first_watches for run in runs)), _learn_random_names(runs))
    for run in runs:
        created = (write.title for write in run.writes if write.action == "creates")
        reference.made_by_operator.update(map(reference.generalize, created))
        reference.is_polling |= run.is_polling
        reference.refusals.update(run.refusals)
        reference.logged_crashes.update(find_logged_crashes(run.output))
    numbers = range(len(runs[0].steps))
    steps = [[reference.index_objects(run.steps[number]) for run in runs] for number in numbers[1:]]
    _check_agreement(steps)
    for snapshots in steps:
        _learn_varying_fields(reference, snapshots)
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


def _check_agreement(steps: Sequence[Sequence[Objects]]) -> None:
    """The error has the options that leave out all objects on which the runs disagree."""
    problems: list[str] = []
    patterns: set[str] = set()
    for number, snapshots in enumerate(steps, 1):
        common = set(snapshots[0]).intersection(*snapshots)
        extras = [sorted(objects.keys() - common) for objects in snapshots]
        for title in sorted(set().union(*extras)):
            problems.append(f"only some have {title} after step {number}")
            patterns.add(_suggest_pattern(title, extras))
    if problems:
        options = " ".join(f"--ignore {shlex.quote(f'{pattern}:*')}" for pattern in sorted(patterns))
        raise ExploreError(f"the good runs disagree: {problems[0]}; to leave out such objects, add {options}")


def _suggest_pattern(title: str, extras: Sequence[Sequence[str]]) -> str:
    """If each run has another name for the object, the next run will too. Then only the common words are kept."""
    name = title.partition(" ")[0]
    closest = [max((find_common_prefix(name, other) for other in own), key=len, default="") for own in extras]
    prefix = min(closest, key=len)
    if prefix == name or "/" not in prefix:
        return name
    return re.sub(r"(?<=-)[^-]*$|\d*$", "", prefix) + "*"


def _learn_varying_fields(reference: Reference, snapshots: Sequence[Objects]) -> None:
    for title, state in snapshots[0].items():
        versions = [objects[title].fields for objects in snapshots]
        for path in set().union(*versions):
            if len(values := {fields.get(path) for fields in versions}) > 1:
                reference.varying.add((state.title, path))
                if not all(values):
                    reference.optional.add((state.title, path))


def _learn_expectation(reference: Reference, runs: Sequence[RunResult], number: int) -> Expectation:
    before = [reference.index_objects(run.steps[max(number - 1, 0)]) for run in runs]
    after = [reference.index_objects(run.steps[number]) for run in runs]
    in_step = [reference.count_events([run.steps[number]]) for run in runs]
    in_total = [reference.count_events(run.steps[: number + 1]) for run in runs]
    ranges = []
    for event in sorted(set().union(*in_total)):
        counts, totals = [run[event] for run in in_step], [run[event] for run in in_total]
        ranges.append((event, CountRange(min(counts), max(counts), min(totals), max(totals))))
    longest_pause = max(run.steps[number].longest_pause for run in runs)
    return Expectation(after[0], learn_relations(before, after), ranges, longest_pause)
