"""Logs why a server refused credentials. Any client can cause such an entry, so the rate is limited."""

import asyncio

from actors.log import Log

PERIOD_SECONDS = 10.0
MAX_PERIOD_ENTRIES = 20
MAX_REASON_CHARACTERS = 500

log = Log(name="orchestrator.authentication")


class RefusalLog:
    """Logs each pair of client and reason once in a period, and at the period's end the number of other refusals."""

    def __init__(self) -> None:
        self._logged: set[tuple[str, str]] = set()
        self._suppressed_count = 0
        self._timer: asyncio.TimerHandle | None = None

    def add_refusal(self, client: str, port: int, reason: str) -> None:
        """``port`` is the server's port. ``reason`` must not contain a credential."""
        if self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(PERIOD_SECONDS, self.end_period)
        reason = reason[:MAX_REASON_CHARACTERS]
        if (client, reason) in self._logged or len(self._logged) >= MAX_PERIOD_ENTRIES:
            self._suppressed_count += 1
            return
        self._logged.add((client, reason))
        printable = "".join(character if character.isprintable() else ascii(character)[1:-1] for character in reason)
        log.warning("authentication failed", client=client, port=port, reason=printable)

    def end_period(self) -> None:
        if self._suppressed_count:
            log.warning("authentication failed for more requests", suppressed=self._suppressed_count)
        if self._timer is not None:
            self._timer.cancel()
        self._logged, self._suppressed_count, self._timer = set(), 0, None
