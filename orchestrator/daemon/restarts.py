"""Ends one run of a daemon's components: for good after a signal, or for a restart while the pods keep running."""

import asyncio
import signal
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from actors import Actor, Tell
from orchestrator.cluster.host.addresses import external_address, is_loopback_host, resolve_local_address

ADDRESS_CHECK_SECONDS = 5.0


class RunControl:
    """Collects the requests to stop or restart. A request to stop is never lost, even during a restart."""

    def __init__(self) -> None:
        self.stop_signal = 0
        """The first signal that asked the daemon to stop; 0 if there was none."""
        self._requested = asyncio.Event()
        self._on_stop: Callable[[], None] = lambda: None

    def request_stop(self, signal_number: int) -> None:
        self.stop_signal = self.stop_signal or signal_number
        self._requested.set()
        self._on_stop()

    def request_restart(self) -> None:
        self._requested.set()
        self._on_stop()

    @property
    def has_request(self) -> bool:
        return self._requested.is_set()

    @property
    def keeps_pods(self) -> bool:
        """Whether pods keep running after the current run. Only SIGINT ends them."""
        return self.stop_signal != signal.SIGINT

    async def wait_for_request(self) -> None:
        """Wait until the current run should end. The daemon then restarts unless ``stop_signal`` is set."""
        await self._requested.wait()
        if not self.stop_signal:
            self._requested.clear()

    @asynccontextmanager
    async def cancel_on_stop(self) -> AsyncIterator[None]:
        """Cancel the block when the daemon is asked to stop or restart, and raise ``TimeoutError`` then."""
        async with asyncio.timeout(0 if self.stop_signal else None) as scope:
            self._on_stop = lambda: None if scope.expired() else scope.reschedule(0)
            try:
                yield
            finally:
                self._on_stop = lambda: None


class _CheckAddress(Tell, wire_name="orchestrator.daemon.restarts._CheckAddress"):
    """A timer message."""


class AddressWatcher(Actor):
    """Calls ``restart`` when the machine has lost the ``address`` that the daemon advertises.

    It waits until ``find_address`` returns another address. The address is part of certificates, listeners, routes
    and Node objects, all of which a start sets up.
    """

    def __init__(
        self, address: str, restart: Callable[[], None], find_address: Callable[[], str] = external_address
    ) -> None:
        self._address = address
        self._find_address = find_address
        self._restart = restart

    async def start(self) -> None:
        self.context.send_after(ADDRESS_CHECK_SECONDS, _CheckAddress())

    async def receive(self, message: _CheckAddress) -> None:
        is_usable = resolve_local_address(self._address) and not is_loopback_host(self._address)
        if is_usable or self._find_address() in ("", self._address):
            self.context.send_after(ADDRESS_CHECK_SECONDS, _CheckAddress())
        else:
            self.context.log.warning("the address of this machine has changed", previous=self._address)
            self._restart()
