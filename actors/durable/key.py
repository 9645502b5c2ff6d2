"""The key under which the state of an actor is stored."""

from actors._core.cell import Cell
from actors.durable.storage import require_storage


def state_key(cell: Cell) -> str:
    """The path of the actor. Raises ``ValueError`` if it or an ancestor has a number instead of a name.

    After a restart of the program, another actor may get the same number. In a store that systems share, the name of
    the system precedes the path, unless the actor belongs to a claimed key. In a worker process it is the path in the
    parent.
    """
    key = _find_parent_process_key(cell)
    if cell.has_generated_name or key == "":
        raise ValueError(f"the state of {cell.path} is stored under its name: give it one, and each of its ancestors")
    _check_ancestors(cell)
    if key is not None:
        return key
    placement = cell.system.placement
    return cell.path if placement is None or placement.holds(cell) else f"/{cell.system.name}/{cell.path}"


def _check_ancestors(cell: Cell) -> None:
    """In a worker process, the parent process checks the ancestors of the placed actor."""
    ancestor, state_keys = cell, require_storage(cell.system).state_keys
    while ancestor.path not in state_keys and ancestor.parent is not None:
        ancestor = ancestor.parent
        if ancestor.has_generated_name:
            raise ValueError(
                f"the state of {cell.path} is stored under its path, but the number of {ancestor.path} depends on the "
                f"order of spawning: give that actor a name; name={ancestor.name!r} keeps what is already stored"
            )


def _find_parent_process_key(cell: Cell) -> str | None:
    """The key in the store of the parent process; empty if there it has no name, None if this is no worker process."""
    state_keys = require_storage(cell.system).state_keys
    ancestor: Cell | None = cell
    while state_keys and ancestor is not None:
        key = state_keys.get(ancestor.path)
        if key is not None:
            return key and key + cell.path[len(ancestor.path) :]
        ancestor = ancestor.parent
    return None
