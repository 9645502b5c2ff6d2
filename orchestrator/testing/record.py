"""Records every message of a run as a line of text. Runs of the same seed give the same lines in any process."""

import asyncio
import hashlib
from collections.abc import Callable

import msgspec

from actors import Header
from actors.codec import Frame, contiguous_body

MAX_FRAMES = 2_000_000
"""The maximum number of recorded messages; later ones are only counted."""


class RecordedMessage(msgspec.Struct, frozen=True):
    """One message, as it was put into a mailbox."""

    number: int
    at: float
    header: Header
    frame: Frame

    def line(self) -> str:
        """Sequence number, virtual time, receiver, type, sender, and hash of the body."""
        digest = hashlib.sha256(contiguous_body(self.frame)).hexdigest()[:16]
        header = self.header
        return f"{self.number} {self.at:.9f} {header.receiver} {header.type} {header.sender or '-'} {digest}"


class Recording:
    """Records every message, with the time of the loop, if a cluster gets its method ``note`` as ``tap``."""

    def __init__(self, keep: Callable[[Header], bool] | None = None) -> None:
        self.frames: list[RecordedMessage] = []
        self.count = 0
        self._keep = keep

    def note(self, header: Header, frame: Frame) -> None:
        self.count += 1
        if len(self.frames) < MAX_FRAMES and (self._keep is None or self._keep(header)):
            self.frames.append(RecordedMessage(self.count, asyncio.get_running_loop().time(), header, frame))

    def digest(self) -> str:
        """A hash of all lines."""
        total = hashlib.sha256()
        for message in self.frames:
            total.update(message.line().encode() + b"\n")
        return total.hexdigest()
