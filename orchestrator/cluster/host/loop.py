"""The event loop of processes that serve network clients: the daemon, store members, served embedded clusters."""

from __future__ import annotations

import asyncio


def create_event_loop() -> asyncio.AbstractEventLoop:
    """A uvloop if it is installed."""
    try:
        import uvloop
    except ImportError:
        return asyncio.SelectorEventLoop()  # The default loop of Windows lacks ``add_reader``.
    loop: asyncio.AbstractEventLoop = uvloop.new_event_loop()
    return loop
