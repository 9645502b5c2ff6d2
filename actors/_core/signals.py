"""Handles SIGTERM and SIGINT: the first signal ends ``System.until_signal``, the second cuts the drain short."""

import asyncio
import signal
from collections.abc import Callable

SIGNALS = (signal.SIGTERM, signal.SIGINT)


class SignalHandler:
    """Handles the signals from its creation until ``close``. Only the main thread can create it."""

    def __init__(self, loop: asyncio.AbstractEventLoop, on_repeat: Callable[[], object]) -> None:
        self._loop = loop
        self._on_repeat = on_repeat
        self._previous_handlers = {number: signal.getsignal(number) for number in SIGNALS}
        self.first: asyncio.Future[signal.Signals | None] = loop.create_future()
        for number in SIGNALS:
            loop.add_signal_handler(number, self._on_signal, number)

    def _on_signal(self, number: signal.Signals) -> None:
        if self.first.done():
            self._on_repeat()
        else:
            self.first.set_result(number)

    def close(self) -> None:
        """Restore the earlier handlers."""
        for number, handler in self._previous_handlers.items():
            self._loop.remove_signal_handler(number)
            if handler is not None:
                signal.signal(number, handler)
        if not self.first.done():
            self.first.set_result(None)
