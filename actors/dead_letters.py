"""Undeliverable messages: counted, passed to subscribers, and logged at a bounded rate."""

import sys
from collections import Counter
from collections.abc import Callable

from actors._core.asks import DOWN, FULL, PendingAsks
from actors.call import TickCall
from actors.clock import Clock
from actors.codec import Codec, Frame, Header, frame_size
from actors.encoding.report import Report
from actors.exit import MISSING, SYSTEM_STOPS
from actors.log import log
from actors.message import Parcel, Release, Turn, find_type, type_name

LOG_BURST = 10
"""The most dead letters logged per time window. Further ones are counted, and the next window logs their number."""
LOG_WINDOW_SECONDS = 10.0
UNLOGGED_ASKS = (*map(type_name, (Turn, Parcel, Release)), "actors.remoting.placement.", "actors.durable.parent.")
"""The prefixes of the wire names of asks that only the library sends. It cancels them, and handles their failure."""


class DeadLetter(Report, frozen=True):
    """A message that was not handled.

    ``reason`` is "missing", "stopped", "dropped", "full" (the mailbox had no room), "undecodable", "unknown type",
    "expired", "late" or "idle" (the actor of a key was stopped before its timer with ``activity=False`` was due). A
    message for another node can also have the reason "disconnected", and that of a reminder the reason "refused". A
    posted message can have the reasons "refused" and "failed".
    """

    header: Header
    reason: str
    size: int


def _is_expected(wire_name: str, reason: str) -> bool:
    """A message class with ``_outlives_receiver`` is a notification that can be on its way when its receiver stops."""
    is_gone = reason in ("missing", "stopped")
    return wire_name.startswith(UNLOGGED_ASKS) or (is_gone and hasattr(find_type(wire_name), "_outlives_receiver"))


def _is_expendable(wire_name: str) -> bool:
    """Whether the message type belongs to the library, or to a package that expects a stop to drop its messages."""
    package = getattr(find_type(wire_name), "__module__", "").partition(".")[0]
    return package == "actors" or hasattr(sys.modules.get(package), "_DROPS_MESSAGES_AT_STOP")


class DeadLetters:
    """Reports undeliverable messages.

    ``capacity_of`` returns the capacity of the mailbox at a path, for the ``MailboxFull`` that the asker gets.
    """

    def __init__(self, codec: Codec, asks: PendingAsks, clock: Clock, capacity_of: Callable[[str], int]) -> None:
        self._codec = codec
        self._asks = asks
        self._clock = clock
        self._capacity_of = capacity_of
        self._subscribers: list[Callable[[DeadLetter], object]] = []
        self._window_ends = 0.0
        self._logged = 0
        self.logging = False
        """Whether dead letters are logged. False during shutdown, when messages to stopped actors are normal."""
        self.counts: Counter[str] = Counter()
        self._dropped_at_stop: Counter[str] = Counter()  # tells, by their type

    def subscribe(self, function: Callable[[DeadLetter], object]) -> Callable[[], None]:
        """Call ``function`` with each dead letter. Returns a function that cancels the subscription."""
        self._subscribers.append(function)
        return lambda: self._subscribers.remove(function)

    def publish(self, path: str, frame: Frame, reason: str) -> None:
        """Report a frame that did not reach ``path``, and answer its asker, if any."""
        if isinstance(frame[1], TickCall):
            frame[1].timer._settle()
            if frame[1].timer.cancelled:
                return
        self.counts[reason] += 1
        header = self._codec.decode_header(path, frame)
        letter = DeadLetter(header, reason, frame_size(frame))
        if self.logging and not _is_expected(header.type, reason):
            self._log_dead_letter(letter)
        elif not header.correlation and not isinstance(frame[1], TickCall):  # An asker gets an exception instead.
            self._dropped_at_stop[header.type] += 1
        for function in list(self._subscribers):
            function(letter)
        if header.correlation and reason != "late":
            self._fail_pending_ask(header, reason)

    def _log_dropped_at_stop(self) -> None:
        """Report in one line the application's messages that the stop of the system has dropped."""
        counts = {name: count for name, count in self._dropped_at_stop.items() if not _is_expendable(name)}
        if counts:
            remedy = "to wait for them, start the system with enough drain_seconds, such as drain_seconds=30"
            log.warning("the stop dropped messages", count=sum(counts.values()), types=sorted(counts), remedy=remedy)

    def _fail_pending_ask(self, header: Header, reason: str) -> None:
        receiver = header.receiver
        if reason in ("dropped", "full"):
            body = self._codec.encode_value((receiver, self._capacity_of(receiver)))
            self._asks.complete(header.correlation, FULL, body)
        elif reason != "expired":
            text = reason if self.logging else SYSTEM_STOPS
            body = self._codec.encode_value((receiver, MISSING, text, False))
            self._asks.complete(header.correlation, DOWN, body)

    def _log_dead_letter(self, letter: DeadLetter) -> None:
        now = self._clock.monotonic()
        if now >= self._window_ends:
            if self._logged > LOG_BURST:
                log.warning("dead letters not logged", count=self._logged - LOG_BURST)
            self._window_ends = now + LOG_WINDOW_SECONDS
            self._logged = 0
        self._logged += 1
        if self._logged <= LOG_BURST:
            header = letter.header
            log.warning(
                "dead letter", actor=header.receiver, message=header.type, sender=header.sender, reason=letter.reason
            )
