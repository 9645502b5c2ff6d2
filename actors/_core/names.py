"""Registered names: each refers to one actor, across restarts, until the actor ends for good."""

from typing import TYPE_CHECKING, Any

from actors.errors import NameTaken
from actors.exit import MISSING
from actors.ref import Down, Ref

if TYPE_CHECKING:
    from actors._core.runtime import Runtime


class Names:
    """The registered names of one system. An actor may have several names."""

    def __init__(self, system: Runtime) -> None:
        self._system = system
        self._refs: dict[str, Ref[Any]] = {}
        self._names_by_ref: dict[Ref[Any], dict[str, None]] = {}

    def register(self, name: str, ref: Ref[Any]) -> None:
        """Name the actor at ``ref``. Raises ``NameTaken`` if another actor has ``name``, ``Down`` if there is none."""
        holder = self._refs.get(name)
        if holder is not None and holder != ref:
            raise NameTaken(name)
        if ref.node == self._system.name:
            cell = self._system.cells.get(ref.path)
            if cell is None or cell.closed:
                raise Down(ref, MISSING)
            ref = cell.ref
        self._refs[name] = ref
        self._names_by_ref.setdefault(ref, {})[name] = None
        ref._add_watcher(self)
        if name not in self._refs:
            raise Down(ref, MISSING, "it was gone at once")

    def unregister(self, name: str) -> bool:
        """Free ``name``. Returns False if it was not registered."""
        ref = self._refs.pop(name, None)
        if ref is None:
            return False
        names = self._names_by_ref[ref]
        del names[name]
        if not names:
            del self._names_by_ref[ref]
        return True

    def find(self, name: str) -> Ref[Any] | None:
        """The actor registered under ``name``, or None."""
        return self._refs.get(name)

    def of(self, ref: Ref[Any]) -> tuple[str, ...]:
        """The names of one actor, in order of registration."""
        return tuple(self._names_by_ref.get(ref, ()))

    def all(self) -> dict[str, Ref[Any]]:
        """All registered names with their actors."""
        return dict(self._refs)

    def hear(self, down: Down) -> None:
        """Handle the end of an instance: keep its names across a restart, free them if the actor ended for good."""
        if down.restarting:
            down.ref._add_watcher(self)
            return
        for name in self._names_by_ref.pop(down.ref, ()):
            del self._refs[name]
