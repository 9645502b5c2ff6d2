"""How a feature attaches to a system: to its start, drain and stop."""

from collections.abc import Coroutine
from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from actors._core.cell import Cell
    from actors.codec import Frame
    from actors.supervision import ChildSpec


class Extension:
    """The methods are in the order of their calls. Extensions start in order, and end in reverse."""

    async def start(self) -> None:
        """Called before the first actor starts."""

    def drain_accepted(self) -> Coroutine[Any, Any, bool] | None:
        """The wait, if any, that replaces the drain if ``drain_seconds`` is not set. It returns False on timeout."""
        return None

    def begin_drain(self) -> None:
        """The actors begin to finish their work."""

    def has_work(self) -> bool:
        """Whether the drain must go on although the actors are idle."""
        return False

    async def finish_drain(self, deadline: float) -> bool:
        """The actors are idle. Returns False at the deadline."""
        return True

    async def hand_over(self, deadline: float, stop_deadline: float) -> None:
        """The actors still run until ``deadline``. The whole stop should end by ``stop_deadline``."""

    async def close(self, seconds: float) -> None:
        """The actors have stopped, and the library's tasks still run."""

    async def stop(self) -> None:
        """The library's tasks have ended too."""


class Placement(Protocol):
    """Decides on which system the actor of a key runs, if several systems share their keys."""

    @property
    def has_peers(self) -> bool: ...

    def holds(self, cell: Cell | None) -> bool:
        """Whether this system holds the key of ``cell`` or of an actor above it."""

    async def choose_host(self, cell: Cell, spec: ChildSpec) -> ChildSpec | None:
        """Returns ``spec``, or the spec of a proxy if another system holds the key, or None while the key moves.

        Raises ``ActorError`` if the holder cannot be determined or reached.
        """

    def release(self, cell: Cell) -> None:
        """Give up the key of an actor that has ended."""

    def postpone_stream(self, cell: Cell, frame: Frame) -> bool:
        """Keep a new stream for the next holder of the key, or return False."""
