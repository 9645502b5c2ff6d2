"""Tells systemd that the daemon is ready, alive or stopping, with the protocol of sd_notify(3)."""

import os
import socket
from collections.abc import MutableMapping
from contextlib import suppress

from actors import Actor, Tell

PINGS_PER_TIMEOUT = 4
"""How often the watchdog is reset within its timeout, so that one late message does no harm."""


class ServiceNotifier:
    """Sends notifications to the service manager, if the daemon has one.

    The manager's variables are removed from ``environment``, because they are not meant for child processes.
    """

    def __init__(self, environment: MutableMapping[str, str] = os.environ) -> None:
        address = environment.pop("NOTIFY_SOCKET", "")
        self._address = f"\0{address[1:]}" if address.startswith("@") else address
        microseconds = environment.pop("WATCHDOG_USEC", "")
        is_watched = environment.pop("WATCHDOG_PID", "") in ("", str(os.getpid())) and microseconds.isdecimal()
        self.watchdog_seconds = int(microseconds) / 1e6 if address and is_watched else 0.0
        """The time after which the manager kills a silent daemon; 0 without a watchdog."""

    def notify(self, *assignments: str) -> None:
        """Send assignments such as ``READY=1``. Never blocks, and ignores a manager that does not listen."""
        if self._address:
            with suppress(OSError), socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as sender:
                sender.sendto("\n".join(assignments).encode(), socket.MSG_DONTWAIT, self._address)


class PingWatchdog(Tell, wire_name="orchestrator.daemon.systemd.PingWatchdog"):
    """A timer message: tell the service manager that the daemon is alive."""


class WatchdogPinger(Actor):
    """Resets systemd's watchdog while the event loop delivers messages.

    It does not check components: their supervisors restart them, and a new process would not mend a disk or a network.
    """

    def __init__(self, notifier: ServiceNotifier) -> None:
        self._notifier = notifier

    async def start(self) -> None:
        self.context.send_every(self._notifier.watchdog_seconds / PINGS_PER_TIMEOUT, PingWatchdog())

    async def receive(self, message: PingWatchdog) -> None:
        self._notifier.notify("WATCHDOG=1")
