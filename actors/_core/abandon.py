"""Cancels work when nobody waits for its result any more."""

import asyncio
from types import TracebackType

from actors.errors import Refused

ABANDONED = "abandoned"
"""The code of the ``Refused`` error that an abandoned block raises."""


class Abandonable:
    """An ``async with`` block that is cancelled by ``abandon``, and then raises ``Refused("abandoned")``."""

    __slots__ = ("_inside", "_timeout", "abandoned")

    def __init__(self) -> None:
        self._timeout = asyncio.timeout(None)
        self._inside = False
        self.abandoned = False

    def abandon(self) -> None:
        """Cancel the block at its current ``await``.

        A block that has not begun raises on entry. A block that has ended is unaffected.
        """
        if self._inside and not self.abandoned:
            self._timeout.reschedule(0.0)
        self.abandoned = True

    def reset(self) -> None:
        """Allow another block after a block has ended."""
        self._timeout = asyncio.timeout(None)

    async def __aenter__(self) -> None:
        if self.abandoned:
            raise _build_abandoned_error()
        await self._timeout.__aenter__()
        self._inside = True

    async def __aexit__(
        self, error_type: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._inside = False
        try:
            await self._timeout.__aexit__(error_type, error, traceback)
        except TimeoutError:
            raise _build_abandoned_error() from None


def _build_abandoned_error() -> Refused:
    return Refused(ABANDONED, "the asker does not wait any more")
