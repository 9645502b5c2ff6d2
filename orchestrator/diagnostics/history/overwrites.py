"""Finds two managers that keep overwriting the same field, in the recorded history of an object."""

from collections.abc import Iterator, Sequence
from itertools import groupby, pairwise
from typing import NamedTuple

from orchestrator.apimachinery.encoded import Object
from orchestrator.apimachinery.managed_fields.field_sets import difference
from orchestrator.apimachinery.timestamps import parse_time
from orchestrator.diagnostics.fields import list_all_changes
from orchestrator.diagnostics.search import ReadVersions, RootCause, Search, Subject, ask, read_time
from orchestrator.diagnostics.text import describe_writer

TURNS = 6
"""The number of alternating changes that count as a conflict: three of each manager."""
SEARCHED_VERSIONS = 30
WINDOW_SECONDS = 3600.0
"""The time within which the turns must lie. GitOps tools revert a change only every few minutes."""
QUIET_SECONDS = 60.0
"""A conflict is over after this time without a change, or after twice its longest pause."""
BUILT_IN_WRITERS = ("control-plane/", "system:node:", "nodes/")
ADVICE = "Leave the field to one manager: remove it from the other manager's manifest, or turn that manager off."


class Change(NamedTuple):
    user: str
    manager: str
    value: str
    time: float

    @property
    def writer(self) -> str:
        has_own_name = self.manager and not self.user.startswith(BUILT_IN_WRITERS)
        return f"{self.manager} ({describe_writer(self.user)})" if has_own_name else describe_writer(self.user)


def explain_overwrites(subject: Subject) -> Search[RootCause | None]:
    for status in (True, False):  # The changes of a busy status can displace those of the spec.
        query = ReadVersions(subject.kind, subject.namespace, subject.name, SEARCHED_VERSIONS, status=status)
        versions = yield from ask(query)
        if len(versions) <= TURNS:
            return None
        now = yield from read_time()
        for field, turns in _list_last_turns(versions):
            if _is_conflict(turns, now):
                first, second = sorted(turns[-2:])
                sentence = (
                    f"two managers keep overwriting {field} of {subject.title}: "
                    f"{first.writer} sets {first.value}, and {second.writer} sets {second.value}"
                )
                return RootCause(sentence, ADVICE)
        if len(versions) < SEARCHED_VERSIONS:
            break
    return None


def _list_last_turns(versions: Sequence[Object]) -> Iterator[tuple[str, list[Change]]]:
    """For each field, the last change of each of the last writers in a row."""
    changes_by_field: dict[str, list[Change]] = {}
    for old, new in pairwise(versions):
        if old["created"] == versions[-1]["created"] and "time" in new:
            manager, time = _find_manager(old["object"], new["object"]), parse_time(new["time"])
            for line in list_all_changes(old["object"], new["object"]):
                changes = changes_by_field.setdefault(line.partition(": ")[0], [])
                change = Change(new["by"], manager, line.rpartition(" -> ")[2], time)
                if changes and not manager and changes[-1].user == change.user and change.value != "none":
                    change = change._replace(manager=changes[-1].manager)  # The owner has changed its own field.
                changes.append(change)
    for field, changes in changes_by_field.items():
        yield field, [list(turn)[-1] for _, turn in groupby(changes, lambda change: change.writer)][-TURNS:]


def _find_manager(old: Object, new: Object) -> str:
    """The manager that has gained fields; "" if there is none, as after a removal."""

    def index_fields(obj: Object) -> dict[tuple[str, ...], Object]:
        return {
            tuple(entry.get(key, "") for key in ("manager", "operation", "subresource")): entry.get("fieldsV1") or {}
            for entry in obj["metadata"].get("managedFields") or ()
        }

    before = index_fields(old)
    return next((key[0] for key, fields in index_fields(new).items() if difference(fields, before.get(key, {}))), "")


def _is_conflict(turns: Sequence[Change], now: float) -> bool:
    """Two writers alternate, and each repeats a value. A client that asks for new work each time does not repeat."""
    sides = turns[::2], turns[1::2]
    if len(turns) < TURNS or all(turn.user.startswith(BUILT_IN_WRITERS) for turn in turns):
        return False
    longest_pause = max(later.time - earlier.time for earlier, later in pairwise(turns))
    return (
        len({turn.writer for turn in turns}) == len(sides)
        and all(len({turn.value for turn in side}) < len(side) for side in sides)
        and now - turns[0].time < WINDOW_SECONDS
        and now - turns[-1].time < max(QUIET_SECONDS, 2 * longest_pause)
    )
