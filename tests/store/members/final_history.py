"""Reads the final history from each member, and compares the records of clients and watchers with it."""

import asyncio

from tests.store.checks import Violation, clients, registers, watching
from tests.store.checks.model import StoreModel
from tests.store.members.watchers import RecordingWatcher
from tests.store.simulation.clients import Operation

READ_SECONDS = 15.0


async def read_history(host: str, prefix: str, revision: int) -> StoreModel:
    """All changes up to ``revision`` according to one member."""
    watcher = RecordingWatcher([host], prefix)
    watching = asyncio.get_running_loop().create_task(watcher.run())
    try:
        async with asyncio.timeout(READ_SECONDS):
            await watcher.reached(revision)
    except TimeoutError as error:
        seen = watcher.stretch.end
        raise Violation(f"a watch from the first revision came to {seen} of {revision} in {READ_SECONDS} s") from error
    finally:
        watching.cancel()
    model = StoreModel()
    model.events = [event for event in watcher.stretch.events if event[0] <= revision]
    for event_revision, key, _ in model.events:
        model.values.setdefault(event_revision, {})[key] = watcher.values[event_revision, key]
    return model


def check_history(
    operations: list[Operation], refused: list[bytes], watchers: list[RecordingWatcher], models: list[StoreModel]
) -> int:
    """Compare the records of clients and watchers with the members' histories, and raise ``Violation`` if they differ.
    Returns the number of keys for which the search for linearizability was given up."""
    model = models[0]
    for number, other in enumerate(models[1:], 2):
        if (other.events, other.values) != (model.events, model.values):
            raise Violation(f"members 1 and {number} tell another history: {_describe_difference(model, other)}")
    clients.check(operations, model)
    _check_conditional_puts(operations, model)
    _check_applied_once(model, refused)
    for number, watcher in enumerate(watchers):
        watching.check(number, [watcher.stretch], model.events)
        wrong = [
            position for position, value in watcher.values.items() if model.values[position[0]][position[1]] != value
        ]
        if wrong:
            raise Violation(f"watcher {number}: another value than others saw at {wrong[0]}")
    return registers.check(operations)


def _check_conditional_puts(operations: list[Operation], model: StoreModel) -> None:
    """A conditional put succeeded only if the key had the expected revision."""
    previous_revisions: dict[tuple[str, int], int] = {}
    last: dict[str, int] = {}
    for revision, key, deleted in model.events:
        previous_revisions[key, revision] = last.get(key, 0)
        last[key] = 0 if deleted else revision
    for operation in operations:
        for key, expected, result in zip(operation.keys, operation.expected, operation.results, strict=False):
            if expected is not None and result[0] == "DONE" and previous_revisions[key, result[1]] != expected:
                raise Violation(
                    f"client {operation.client} put {key} at revision {result[1]} over {expected}:"
                    f" {previous_revisions[key, result[1]]} stood there"
                )


def _check_applied_once(model: StoreModel, refused: list[bytes]) -> None:
    """No write was applied twice, and no write that a member had reported as not made."""
    seen: dict[bytes, int] = {}
    for revision, changes in model.values.items():
        for value in changes.values():
            if value is not None and seen.setdefault(value, revision) != revision:
                raise Violation(f"{value[:20]!r} was written at revision {seen[value]} and again at {revision}")
    for value in refused:
        if value in seen:
            raise Violation(f"{value[:20]!r} was refused, and stands at revision {seen[value]}")


def _describe_difference(first: StoreModel, second: StoreModel) -> str:
    for left, right in zip(first.events, second.events, strict=False):
        if left != right:
            return f"{left} and {right}"
    return f"{len(first.events)} and {len(second.events)} changes, or other values"
