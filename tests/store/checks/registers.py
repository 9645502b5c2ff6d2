"""Checks by search that the operations on each key are linearizable, without relying on revisions (the algorithm of
Wing and Gong with Lowe's cache of visited states).

An operation without an answer may have taken effect at any time after it began, or never. It is ignored if no client
read its value.
"""

from dataclasses import dataclass

from tests.store.checks import Violation
from tests.store.simulation.clients import Operation

MAX_STEPS = 20_000
"""Limit of the search for one key, after which the key counts as undecided. ``clients`` checks the order of its
revisions anyway."""
FOREVER = float("inf")


@dataclass(frozen=True, slots=True)
class RegisterStep:
    """One operation on the key. ``expects`` is the value that the key must have before it (``ANY``: any), ``writes``
    the value after it (``SAME``: unchanged). None: the key does not exist."""

    began: float
    ended: float
    expects: object
    writes: object


ANY = object()
SAME = object()


def check(operations: list[Operation]) -> int:
    """Check that the operations on each key are linearizable, and return the number of undecided keys. Raises
    ``Violation`` otherwise."""
    undecided = 0
    for key in sorted({key for operation in operations for key in operation.keys}):
        steps = _steps_for_key(operations, key)
        linearizable = _search_linearization(steps)
        if linearizable is False:
            raise Violation(f"no order of the {len(steps)} operations on {key} explains what clients saw")
        undecided += linearizable is None
    return undecided


def _steps_for_key(operations: list[Operation], key: str) -> list[RegisterStep]:
    values = {0: None} | {
        revision: value
        for operation in operations
        for name, value, (outcome, revision, read) in zip(
            operation.keys, operation.values, operation.results, strict=False
        )
        if name == key and operation.what != "read" and outcome == "DONE" and revision
    }
    read_values: set[bytes | None] = {
        result[2]
        for operation in operations
        for name, result in zip(operation.keys, operation.results, strict=False)
        if name == key and operation.what == "read"
    }
    steps = []
    for operation in operations:
        if key not in operation.keys:
            continue
        index = operation.keys.index(key)
        step = (
            _completed_step(operation, index)
            if operation.ended is not None
            else _pending_step(operation, index, read_values, values)
        )
        if step is not None:
            steps.append(step)
    return steps


def _completed_step(operation: Operation, index: int) -> RegisterStep | None:
    assert operation.ended is not None
    outcome, revision, value = operation.results[index]
    if operation.what == "read":
        return RegisterStep(operation.began, operation.ended, value, SAME)
    if outcome != "DONE" or not revision:
        return None  # ``model`` checks refused writes
    return RegisterStep(operation.began, operation.ended, ANY, operation.values[index])


def _pending_step(
    operation: Operation, index: int, read_values: set[bytes | None], values: dict[int, bytes | None]
) -> RegisterStep | None:
    value = operation.values[index]
    if operation.what == "read" or value not in read_values:
        return None
    return RegisterStep(operation.began, FOREVER, ANY, value)


def _search_linearization(steps: list[RegisterStep]) -> bool | None:
    """Whether some order of the operations explains all answers; None if the search was given up."""
    steps = sorted(steps, key=lambda step: step.began)
    required = sum(1 << index for index, step in enumerate(steps) if step.ended < FOREVER)
    stack: list[tuple[int, object]] = [(0, None)]
    visited_states: set[tuple[int, object]] = {(0, None)}
    visited = 0
    while stack:
        done, state = stack.pop()
        if done & required == required:
            return True
        visited += 1
        if visited > MAX_STEPS:
            return None
        limit = FOREVER
        candidates = []
        for index, step in enumerate(steps):
            if step.began > limit:
                break
            if not done >> index & 1:
                candidates.append(index)
                limit = min(limit, step.ended)
        for index in reversed(candidates):
            step = steps[index]
            if step.began > limit or (step.expects is not ANY and step.expects != state):
                continue
            after = (done | 1 << index, state if step.writes is SAME else step.writes)
            if after not in visited_states:
                visited_states.add(after)
                stack.append(after)
    return False
