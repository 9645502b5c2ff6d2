"""Compares the objects after a step with those of the good runs."""

from collections.abc import Iterator

from orchestrator.apimachinery.names import find_common_prefix
from orchestrator.testing.explore.oracles.masking import is_bookkeeping
from orchestrator.testing.explore.oracles.reference import Reference
from orchestrator.testing.explore.oracles.relations import Objects, check_equalities, check_kept, check_replaced
from orchestrator.testing.explore.records import Difference, ObjectState, Rank

MAX_SHOWN_LENGTH = 60
MISSING = "is missing"
EXTRA = "exists, but not in the good runs"


def compare_objects(reference: Reference, step: int, found: Objects) -> Iterator[Difference]:
    expected = reference.steps[step].objects
    for title, state in (expected | found).items():
        if title in expected and title in found:
            for path in list_different_fields(reference, expected[title], state):
                value, wanted = show_values(path, state, expected[title])
                text = f"{title}: {path} is {value}, expected {wanted}"
                yield Difference(rank_field(path, value, wanted), state.title, path, text)
        else:
            problem = MISSING if title in expected else EXTRA
            if change := state.setup_change:
                problem = f"is not {change}" if title in expected else f"is {change}, but not in the good runs"
            yield Difference(Rank.OBJECT, state.title, problem, f"{title} {problem}")
    yield from check_equalities(reference.steps[step].relations, found)


def compare_changes(reference: Reference, steps: range, before: Objects, after: Objects) -> Iterator[Difference]:
    """Whether generated values stay and change during ``steps``. Changes in several steps may cancel out."""
    relations = [reference.steps[step].relations for step in steps]
    yield from _excuse_own_objects(
        reference, check_kept(set.intersection(*(step.kept for step in relations)), before, after)
    )
    if len(relations) == 1:
        yield from check_replaced(relations[0].replaced, before, after)


def compare_restart(reference: Reference, step: int, before: Objects, after: Objects) -> Iterator[Difference]:
    """A restart keeps all generated values. A value that the good runs replace may be new in each reconciliation."""
    replaced = set().union(*(expectation.relations.replaced for expectation in reference.steps))
    differences = check_kept(reference.steps[step].relations.generated, before, after)
    for difference in _excuse_own_objects(reference, differences):
        yield difference.as_note() if difference.key in replaced else difference


def _excuse_own_objects(reference: Reference, differences: Iterator[Difference]) -> Iterator[Difference]:
    """What the operator writes at its start, such as its webhook's certificate, may be new at each start."""
    for difference in differences:
        yield difference.as_note() if difference.subject in reference.steps[0].objects else difference


def list_different_fields(reference: Reference, expected: ObjectState, found: ObjectState) -> Iterator[str]:
    """A varying field only needs to have a value."""
    for path in expected.fields.keys() | found.fields.keys():
        place, wanted, value = (expected.title, path), expected.fields.get(path), found.fields.get(path)
        if (
            wanted != value
            and place not in reference.optional
            and not (place in reference.varying and wanted and value)
        ):
            yield path


def rank_field(path: str, *values: str) -> Rank:
    if "<time>" in values:
        return Rank.TIME
    return Rank.BOOKKEEPING if is_bookkeeping(path) else Rank.FIELD


def show_values(path: str, first: ObjectState, second: ObjectState) -> tuple[str, str]:
    """The two values of a field, unless they are the content of a Secret."""
    value, other = first.fields.get(path), second.fields.get(path)
    if first.title.startswith("secret/") and path.startswith(("data.", "metadata.annotations.")):
        if other:
            other = "another value" if value else "a value"
        if value:
            value = "a value"
    return show_value(value, other), show_value(other, value)


def show_value(value: str | None, other: str | None) -> str:
    """``value`` in one short line. Of a long value, the part is shown where it departs from ``other``."""
    if value is None:
        return "absent"
    if len(value) > MAX_SHOWN_LENGTH:
        start = max(len(find_common_prefix(value, other or "")) - MAX_SHOWN_LENGTH // 3, 0)
        end = start + MAX_SHOWN_LENGTH
        value = f"{'...' if start else ''}{value[start:end]}{'...' if end < len(value) else ''}"
    return value if value and value.isprintable() else repr(value)
