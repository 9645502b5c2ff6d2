"""The key under which the state of an actor is stored."""

from __future__ import annotations

from actors._core.cell import Cell


def state_key(cell: Cell) -> str:
    """The path of the actor. Raises ``ValueError`` if it has a number instead of a name.

    After a restart of the program, another actor may get the same number. In a store that systems share, the name of
    the system precedes the path, unless the actor belongs to a claimed key. In a worker process it is the path in the
    parent.
    """
    key = _find_parent_process_key(cell)
    if has_generated_name(cell) or key == "":
        raise ValueError(f"the state of {cell.path} is stored under its name: give it one")
    if key is not None:
        return key
    claims = cell.system.claims
    return cell.path if claims is None or claims.holds(cell) else f"/{cell.system.name}/{cell.path}"


def has_generated_name(cell: Cell) -> bool:
    """Whether the actor was spawned without a name, and got a number."""
    assert cell.parent is not None, "the root stores nothing"
    numbers = cell.parent.restart_manager.numbers if cell.parent.restart_manager else {}
    kind, _, number = cell.name.rpartition("-")
    return number.isdecimal() and 0 < int(number) <= numbers.get(kind, 0)


def _find_parent_process_key(cell: Cell) -> str | None:
    """The key in the store of the parent process; empty if there it has no name, None if this is no worker process."""
    ancestor: Cell | None = cell
    while ancestor is not None:
        key = cell.system.state_keys.get(ancestor.path)
        if key is not None:
            return key and key + cell.path[len(ancestor.path) :]
        ancestor = ancestor.parent
    return None
