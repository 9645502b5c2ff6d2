"""Watches a key that has no instance, without starting one."""

from actors._core.cell import Cell

Watches = dict[str, dict[Cell, "NextInstanceWatch"]]
"""By the name of the key and by the watcher."""


class NextInstanceWatch:
    """Becomes an ordinary watch when the key starts. It ends with the watcher's instance, as a timer does."""

    _counts_as_work = False

    def __init__(self, watches: Watches, name: str, watcher: Cell) -> None:
        self._watches = watches
        self._name = name
        self._watcher = watcher
        watches.setdefault(name, {})[watcher] = self
        watcher.timers = watcher.timers or {}
        watcher.timers[self] = None

    def cancel(self) -> None:
        (self._watcher.timers or {}).pop(self, None)
        self._expire()

    def _expire(self) -> None:
        del self._watches[self._name][self._watcher]
        if not self._watches[self._name]:
            del self._watches[self._name]
