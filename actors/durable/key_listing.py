"""Lists what the store has: the keys of a ``Keyed`` actor, and the keys below many prefixes at once."""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Awaitable, Callable

from actors._core.cell import Cell
from actors.durable.journal import Journal
from actors.durable.key import _find_parent_process_key
from actors.durable.store import compute_prefix_end
from actors.errors import StoreFailed
from actors.ref import key_of_name, name_of_key

_LAST_CHARACTER = chr(sys.maxunicode)
PAGE_KEYS = 1000
KEYS_PER_PREFIX = 8
"""A shared page has room for this many keys of each prefix, so that a small batch reads little."""

ListKeys = Callable[[str, str, int], Awaitable[list[str]]]
"""Takes a prefix, the key after which to begin, and a limit."""


async def list_stored_keys(keyed: Cell, after: str, limit: int) -> list[str]:
    """One page of keys. A key also counts if only the children or the jobs of its actor are stored."""
    if limit < 1:
        raise ValueError(f"expected a limit of at least 1, found {limit}")
    if keyed.system.journal is None:
        raise StoreFailed(f"of {keyed.system.name}", "the system has no store")
    prefix = f"{_find_parent_process_key(keyed) or keyed.path}/"
    return list(map(key_of_name, await _list_names(keyed.system.journal, prefix, name_of_key(str(after)), limit)))


async def _list_names(journal: Journal, prefix: str, after: str, limit: int) -> list[str]:
    """The first names after ``after`` that follow ``prefix`` in the store's keys, up to the next slash."""
    await journal.flush()
    names: set[str] = set()
    position = after
    while len(names) < limit:
        keys = await journal.list_keys(prefix, prefix + position, limit)
        paths = [key.removeprefix(prefix).partition("/") for key in keys]
        names.update(name for name, _, _ in paths if name > after)
        if len(keys) < limit:
            return sorted(names)[:limit]
        name, slash, _ = paths[-1]
        position = max(f"{name}/{_LAST_CHARACTER}", "".join(paths[-1])) if slash else name
    # The store sorts "a/child" after "a-b", so a key whose state is only in its children may not have come yet.
    last = position.partition("/")[0]
    for name in (last[:end] for end, character in enumerate(last) if character < "/"):
        if name > after and name not in names and await journal.list_keys(f"{prefix}{name}/", "", 1):
            names.add(name)
    return sorted(names)[:limit]


async def list_below_prefixes(list_keys: ListKeys, prefixes: list[str], *, share_pages: bool) -> dict[str, list[str]]:
    """The keys below each of ``prefixes``, which end with a slash. Raises ``StoreFailed``."""
    siblings: dict[str, list[str]] = {}
    for prefix in sorted(prefixes):
        siblings.setdefault(_find_parent(prefix) if share_pages else prefix, []).append(prefix)
    groups = await asyncio.gather(*(_list_below_siblings(list_keys, group) for group in siblings.values()))
    return {prefix: keys for group in groups for prefix, keys in group.items()}


async def _list_below_siblings(list_keys: ListKeys, prefixes: list[str]) -> dict[str, list[str]]:
    """Read shared pages as long as each page covers several of the sorted ``prefixes``."""
    found: dict[str, list[str]] = {}
    while len(prefixes) > 1:
        common, limit = _find_parent(prefixes[0]), min(PAGE_KEYS, KEYS_PER_PREFIX * len(prefixes))
        page = await list_keys(common, prefixes[0], limit)
        covered = [prefix for prefix in prefixes if len(page) < limit or compute_prefix_end(prefix) <= page[-1]]
        found |= {prefix: [] for prefix in covered}
        for key in page:
            found.get(key[: key.find("/", len(common)) + 1], []).append(key)
        prefixes = prefixes[len(covered) :]
        if len(covered) <= 1:
            break
    rest = await asyncio.gather(*(_list_all_keys(list_keys, prefix) for prefix in prefixes))
    return found | dict(zip(prefixes, rest, strict=True))


def _find_parent(prefix: str) -> str:
    return prefix[: prefix.rfind("/", 0, -1) + 1]


async def _list_all_keys(list_keys: ListKeys, prefix: str) -> list[str]:
    keys: list[str] = []
    while True:
        page = await list_keys(prefix, keys[-1] if keys else "", PAGE_KEYS)
        keys += page
        if len(page) < PAGE_KEYS:
            return keys
