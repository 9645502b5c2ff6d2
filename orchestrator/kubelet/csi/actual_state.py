"""What drivers have done on a node: a mount is absent, present, or uncertain because a call has failed. Pure."""

from collections.abc import Hashable, Iterable, Iterator
from contextlib import contextmanager

from orchestrator.kubelet.runtime.errors import DriverRefusal


class ActualState:
    """An uncertain mount is mounted again before it is used, and unmounted before it is forgotten."""

    def __init__(self, uncertain: Iterable[Hashable]) -> None:
        self._is_certain = dict.fromkeys(uncertain, False)

    def is_mounted(self, mount: Hashable) -> bool:
        return self._is_certain.get(mount, False)

    def may_be_mounted(self, mount: Hashable) -> bool:
        return mount in self._is_certain

    @contextmanager
    def mounting(self, mount: Hashable) -> Iterator[None]:
        was_absent = not self.may_be_mounted(mount)
        self._is_certain[mount] = False
        try:
            yield
        except DriverRefusal:
            if was_absent:
                del self._is_certain[mount]
            raise
        self._is_certain[mount] = True

    @contextmanager
    def unmounting(self, mount: Hashable) -> Iterator[bool]:
        """Yields whether the driver has to be called."""
        may_be_mounted = self.may_be_mounted(mount)
        self._is_certain[mount] = False
        yield may_be_mounted
        del self._is_certain[mount]
