"""Reads of the state machine: at the current revision, or at an older one that is still kept."""

from bisect import bisect_left
from collections.abc import Iterator
from functools import partial
from heapq import merge

from msgspec.structs import replace

from orchestrator.store.mvcc.directory import find_key_positions
from orchestrator.store.mvcc.fields import fields_match, get_collection
from orchestrator.store.mvcc.machine import StateMachine
from orchestrator.store.protocol import Get, GetReply, Range, RangeReply, Refusal, Value, fingerprint_values, take_page


class RevisionUnavailable(Exception):
    """The requested revision is no longer kept, or does not exist yet."""

    def __init__(self, refusal: Refusal, requested: int, limit: int) -> None:
        if refusal is Refusal.FUTURE:
            message = f"revision {requested} is in the future: the current one is {limit}"
        else:
            message = f"revision {requested} is compacted: the oldest that is kept is {limit}"
        super().__init__(message)
        self.refusal = refusal
        self.requested = requested
        self.limit = limit


def check_revision(machine: StateMachine, revision: int) -> None:
    """Checks that ``revision`` can be read. Raises ``RevisionUnavailable`` if it is compacted or does not exist yet."""
    if revision > machine.revision:
        raise RevisionUnavailable(Refusal.FUTURE, revision, machine.revision)
    if revision < machine.history.compacted:
        raise RevisionUnavailable(Refusal.COMPACTED, revision, machine.history.compacted)


def read_keys(machine: StateMachine, query: Get) -> GetReply:
    if not query.revision or query.revision == machine.revision:
        return GetReply(machine.revision, [machine.live.get(key) for key in query.keys])
    check_revision(machine, query.revision)
    history, live = machine.history, machine.live
    return GetReply(query.revision, [history.value_at(key, query.revision, live.get(key)) for key in query.keys])


def select_empty_prefixes(machine: StateMachine, prefixes: tuple[str, ...]) -> tuple[str, ...]:
    return tuple([prefix for prefix in prefixes if not machine.tree.count(prefix)])


def read_range(machine: StateMachine, query: Range) -> RangeReply:
    """Reads one page of a range. The cost depends on the keys of the page, not on the rest of the range."""
    page = _read_page(machine, query)
    if query.stamp_only:
        return RangeReply(page.revision, [], page.more, page.count, fingerprint_values(page.values))
    return replace(page, values=list(map(_keep_first_part, page.values))) if query.first_part_only else page


def _keep_first_part(value: Value) -> Value:
    return replace(value, parts=value.parts[:1] + (b"",) * (len(value.parts) - 1))


def _read_page(machine: StateMachine, query: Range) -> RangeReply:
    revision = query.revision or machine.revision
    check_revision(machine, revision)
    if query.fields:
        return _read_filtered_page(machine, query, revision)
    if query.count_only:
        return RangeReply(revision, [], count=_count_keys_at(machine, query, revision))
    values, more = take_page(_iter_values_at(machine, query, revision), query)
    if not more:
        return RangeReply(revision, values, count=len(values))
    return RangeReply(revision, values, True, _count_keys_at(machine, query, revision) if query.counted else 0)


def _iter_values_at(machine: StateMachine, query: Range, revision: int) -> Iterator[Value]:
    """The values in the range at ``revision``, in order of their keys."""
    live = machine.live
    keys = machine.tree.iter_range(query.prefix, query.after, query.before)
    if revision == machine.revision:
        return (live[key] for key in keys)
    history = machine.history
    keys = merge(keys, history.iter_deleted_keys(query.prefix, query.after, query.before))
    values = (history.value_at(key, revision, live.get(key)) for key in keys)
    return (value for value in values if value is not None)


def _count_keys_at(machine: StateMachine, query: Range, revision: int) -> int:
    current_count = machine.tree.count(query.prefix, query.after, query.before)
    if revision == machine.revision:
        return current_count
    return current_count - machine.history.count_growth_since(revision, query.prefix, query.after, query.before)


def _read_filtered_page(machine: StateMachine, query: Range, revision: int) -> RangeReply:
    collection = get_collection(query.prefix)
    if not collection:
        values = _iter_values_at(machine, query, revision)
        return _build_page(query, revision, (value for value in values if fields_match(query.fields, value)))
    key_lists = []
    for name, text in query.fields.items():
        if (keys := machine.fields.find_keys(collection, name, text)) is None:
            return RangeReply(revision, [], more=True)
        key_lists.append(keys)
    return _build_page(query, revision, _filter_by_fields(machine, query, revision, key_lists))


def _filter_by_fields(
    machine: StateMachine, query: Range, revision: int, key_lists: list[list[str]]
) -> Iterator[Value]:
    """The values in the range at ``revision`` that have the fields. ``key_lists``: the current keys of each field."""
    live = machine.live
    if revision != machine.revision:
        return (
            value
            for value in _iter_values_at(machine, query, revision)
            if (_is_in_all(value.key, key_lists) if value is live.get(value.key) else fields_match(query.fields, value))
        )
    find_positions = partial(find_key_positions, prefix=query.prefix, after=query.after, before=query.before)
    fewest, *others = sorted(key_lists, key=lambda keys: len(find_positions(keys)))
    return (
        live[key] for key in map(fewest.__getitem__, find_positions(fewest)) if not others or _is_in_all(key, others)
    )


def _is_in_all(key: str, key_lists: list[list[str]]) -> bool:
    for keys in key_lists:
        position = bisect_left(keys, key)
        if position == len(keys) or keys[position] != key:
            return False
    return True


def _build_page(query: Range, revision: int, values: Iterator[Value]) -> RangeReply:
    if not query.counted and not query.count_only:
        return RangeReply(revision, *take_page(values, query))
    all_values = list(values)
    if query.count_only:
        return RangeReply(revision, [], count=len(all_values))
    return RangeReply(revision, *take_page(iter(all_values), query), len(all_values))
