"""Finds the stored form of each item of a collection whose order decoding has changed."""

from collections.abc import Callable
from typing import Any

from actors.durable.exact_entries import strip_entries, strip_listed_entries
from actors.durable.migrations.plain_data import includes, pair_by_content


def pair_items(stored: list[Any], known: list[Any]) -> tuple[list[Any], list[tuple[Any, Any]]]:
    """Like ``pair_by_content``, but the exact forms need not agree, because two classes write different ones."""
    paired, twins = _pair_copies(stored, known, strip_listed_entries)
    missing = [position for position, item in enumerate(known) if paired[position] is item]
    if missing:
        used = {*map(id, paired), *(id(twin) for twin, _ in twins)}
        rest = [item for item in stored if id(item) not in used]
        found, further_twins = _pair_copies(rest, [known[position] for position in missing], strip_entries)
        for position, item in zip(missing, found, strict=True):
            paired[position] = item
        twins += further_twins
    return paired, twins


def undo_reordering(stored: list[Any], known: list[Any]) -> list[Any]:
    """``stored`` in the order of ``known``, which a validator may have sorted. Items that it has edited keep theirs."""
    pairs = enumerate(zip(stored, known, strict=True))
    moved = [position for position, pair in pairs if not includes(*map(strip_entries, pair))]
    if len(moved) < 2:
        return stored
    rest, result = {id(stored[position]): stored[position] for position in moved}, list(stored)
    paired, _ = pair_items([stored[position] for position in moved], [known[position] for position in moved])
    found = [rest.pop(id(item), None) for item in paired]
    remaining = iter(rest.values())
    for position, item in zip(moved, found, strict=True):
        result[position] = next(remaining) if item is None else item
    return result


def _pair_copies(
    stored: list[Any], known: list[Any], strip: Callable[[Any], Any]
) -> tuple[list[Any], list[tuple[Any, Any]]]:
    bare_stored, bare_known = strip(stored), strip(known)
    originals = dict(zip(map(id, (*bare_stored, *bare_known)), (*stored, *known), strict=True))
    paired, twins = pair_by_content(bare_stored, bare_known)
    return [originals[id(item)] for item in paired], [
        (originals[id(twin)], originals[id(item)]) for twin, item in twins
    ]
