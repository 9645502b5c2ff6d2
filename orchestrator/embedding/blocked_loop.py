"""Ends the deadlock of a blocking HTTPS client that is called on the event loop of the cluster that it asks."""

import selectors
import socket
import sys
import sysconfig
import threading
import traceback
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from types import FrameType

from actors import System
from actors.log import Log

POLL_SECONDS = 0.25
REPORT_POLLS = 3
"""After a client has waited for this many polls, a failure of the program gets the explanation."""
DISCONNECT_POLLS = 16
"""After this many polls the clients are disconnected. Polls are counted because the process may be suspended."""
WAITING_MODULES = ("socket", "ssl", "selectors", "subprocess", "threading")
"""Where a thread waits for a client. A thread that computes or sleeps continues without an answer."""
BREAKPOINT_FUNCTIONS = {("pydevd", "do_wait_suspend"), ("pdb", "interaction")}
"""Where debugpy, PyCharm and the variants of pdb hold a thread."""
ADVICE = (
    "The cluster cannot answer while its event loop is blocked. Use an async client, "
    "`await asyncio.to_thread(function, ...)`, or `def` instead of `async def`."
)

log = Log(name="orchestrator.embedding")


class BlockedLoopGuard:
    """A thread that watches the system's loop. ``list_connections`` returns the descriptors of open connections."""

    def __init__(self, system: System, listener: socket.socket, list_connections: Callable[[], Iterable[int]]) -> None:
        self.explanation = ""
        """The latest call that has kept a client waiting, and the remedy."""
        self._place, self._polls = "", 0
        """The call that blocks the loop, and for how long it has kept a client waiting."""
        self._listener = listener
        self._list_connections = list_connections
        self._system, self._loop = system, system.loop
        self._has_responded, self._is_stopping = threading.Event(), threading.Event()
        self._thread = threading.Thread(target=self._watch_loop, name="podium loop guard", daemon=True)
        self._thread.start()

    def stop(self) -> None:
        self._is_stopping.set()
        self._thread.join()

    def has_new_client(self) -> bool:
        return bool(_select_readable([self._listener.fileno()]))

    def _watch_loop(self) -> None:
        self._has_responded.set()
        while not self._is_stopping.wait(POLL_SECONDS) and not self._loop.is_closed():
            with suppress(OSError, RuntimeError, ValueError):  # The loop may resume and close sockets at any time.
                if self._has_responded.is_set():
                    self._polls = 0
                    self._has_responded.clear()
                    self._loop.call_soon_threadsafe(self._has_responded.set)
                elif waiting := _select_readable([self._listener.fileno(), *self._list_connections()]):
                    self._handle_waiting_clients(waiting)

    def _handle_waiting_clients(self, descriptors: list[int]) -> None:
        frame = getattr(sys, "_current_frames", dict[int, FrameType])().get(self._system.thread)
        if frame is not None and not _may_wait_for_client(frame):
            return
        place = locate_call(caller for caller, _ in traceback.walk_stack(frame)) if frame else ""
        self._place, self._polls = place, self._polls + 1 if place == self._place else 1
        if self._polls == REPORT_POLLS:
            self.explanation = f"A client waited for the cluster during a blocking call{place}. {ADVICE}"
        if self._polls == DISCONNECT_POLLS:
            log.error(self.explanation)
        for descriptor in descriptors:
            if self._polls >= DISCONNECT_POLLS and not self._has_responded.is_set():
                self._disconnect_client(descriptor)

    def _disconnect_client(self, descriptor: int) -> None:
        """Answer with plain text, which is a TLS error. Clients would retry a connection that only closes."""
        is_new = descriptor == self._listener.fileno()
        connection = self._listener.accept()[0] if is_new else socket.socket(fileno=socket.dup(descriptor))
        with connection, suppress(OSError):
            connection.send(ADVICE.encode())
            connection.shutdown(socket.SHUT_RDWR)


def _select_readable(descriptors: list[int]) -> list[int]:
    with selectors.DefaultSelector() as selector:
        for descriptor in descriptors:
            selector.register(descriptor, selectors.EVENT_READ)
        return [key.fd for key, _ in selector.select(0)]


def _may_wait_for_client(frame: FrameType) -> bool:
    calls = {(Path(caller.f_code.co_filename).stem, caller.f_code.co_name) for caller, _ in traceback.walk_stack(frame)}
    return frame.f_globals.get("__name__") in WAITING_MODULES and not calls & BREAKPOINT_FUNCTIONS


def locate_call(stack: Iterable[FrameType]) -> str:
    """The first line of a stack, innermost first, that is in no library, as " at FILE:LINE"."""
    libraries = ("<", *map(sysconfig.get_path, ("stdlib", "purelib", "platlib")))
    places = (f"{frame.f_code.co_filename}:{frame.f_lineno}" for frame in stack)
    return next((f" at {place}" for place in places if not place.startswith(libraries)), "")
