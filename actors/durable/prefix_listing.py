"""Lists the stored keys below many prefixes with few reads."""

import asyncio
from collections.abc import Awaitable, Callable

from actors.durable.store import compute_prefix_end

PAGE_KEYS = 1000
KEYS_PER_PREFIX = 8
"""A shared page has room for this many keys of each prefix, so that a small batch reads little."""

ListKeys = Callable[[str, str, int], Awaitable[list[str]]]
"""Takes a prefix, the key after which to begin, and a limit."""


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
