"""Lists the keys of a ``Keyed`` actor that have something in the store."""

import sys

from actors._core.cell import Cell
from actors.durable.journal import Journal
from actors.durable.key import _find_parent_process_key
from actors.durable.storage import require_storage
from actors.ref import key_of_name, name_of_key

_LAST_CHARACTER = chr(sys.maxunicode)


async def list_stored_keys(keyed: Cell, after: str, limit: int) -> list[str]:
    """One page of keys. A key also counts if only the children or the jobs of its actor are stored."""
    if limit < 1:
        raise ValueError(f"expected a limit of at least 1, found {limit}")
    journal = require_storage(keyed.system).journal
    prefix = f"{_find_parent_process_key(keyed) or keyed.path}/"
    erased = {cell.name for cell in journal.erasing.values() if cell.parent is keyed and not cell.is_dead()}
    names = await _list_names(journal, prefix, name_of_key(str(after)), limit + len(erased))
    return [key_of_name(name) for name in names if name not in erased][:limit]


async def has_stored_key(keyed: Cell, name: str) -> bool:
    """Whether ``list_stored_keys`` would list the key of the child ``name``."""
    journal = require_storage(keyed.system).journal
    key = f"{_find_parent_process_key(keyed) or keyed.path}/{name}"
    stored = await journal.load(key)
    return bool(stored.state or stored.events or await journal.list_keys(f"{key}/", "", 1))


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
