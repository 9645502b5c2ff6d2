"""Grants the store credit for the frames of one watch, so that many watches cannot copy a backlog at once.

While a watch keeps up, the store sends it the same bytes as all other watches, and credit costs no memory. When a watch
has run out of credit or starts from an old revision, the store encodes the backlog for that watch alone, in frames of
several megabytes. Such a watch catches up with one frame at a time, and needs a turn of its user for each frame.
"""

from actors import Ref
from orchestrator.apiserver.frontend_messages import ServerRequest
from orchestrator.apiserver.http.limits.slow_readers import MonitoredStream
from orchestrator.apiserver.http.limits.turns import TimedTurn
from orchestrator.apiserver.reads.filtering import LARGE_FRAME_BYTES
from orchestrator.store.protocol import DEFAULT_WATCH_CREDIT, WatchCredit


class WatchCreditControl:
    """The flow control of the store's watch ``watch``, which was started with ``credit`` frames."""

    def __init__(self, api: Ref[ServerRequest], stream: MonitoredStream, watch: int, credit: int) -> None:
        self._api = api
        self._stream = stream
        self._watch = watch
        self._outstanding = credit
        """The frames that were granted and have not been taken from the watch's queue."""
        self._is_catching_up = not credit
        self._has_asked_for_backlog = False
        self._turn: TimedTurn | None = None

    @property
    def is_exhausted(self) -> bool:
        """Whether no frame can arrive before ``ask_for_backlog``."""
        return not self._outstanding

    async def ask_for_backlog(self) -> None:
        """Ask for the next frame of the backlog. If there is no backlog, the store sends an empty frame."""
        self._turn = await self._stream.take_turn()
        self._has_asked_for_backlog = True
        self._grant(1)
        self._grant(0)

    async def begin_frame(self, size: int, queued_frames: int) -> None:
        """Account for a frame of ``size`` bytes that was taken from the queue, and wait for a turn if it is large."""
        self._outstanding -= 1
        if self._has_asked_for_backlog:
            self._has_asked_for_backlog = False
            if size <= LARGE_FRAME_BYTES:  # The store fills each frame of a backlog except the last.
                self._is_catching_up = False
                self._grant(DEFAULT_WATCH_CREDIT)
        elif queued_frames >= self._outstanding:  # The store has used all its credit.
            self._is_catching_up = True
        elif not self._is_catching_up:
            self._grant(1)
        if size > LARGE_FRAME_BYTES and (self._turn is None or self._turn.has_ended):
            self._turn = await self._stream.take_turn()

    def end_turn(self) -> None:
        if self._turn is not None:
            self._turn.release()
            self._turn = None

    def _grant(self, frames: int) -> None:
        self._outstanding += frames
        self._api.tell_nowait(WatchCredit(self._watch, frames))
