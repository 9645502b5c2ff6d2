"""The event loop of processes that serve network clients: the daemon, store members, served embedded clusters."""

import asyncio
import socket
from typing import Any


def create_event_loop() -> asyncio.AbstractEventLoop:
    """A uvloop if it is installed."""
    try:
        import uvloop
    except ImportError:
        return asyncio.SelectorEventLoop()  # The default loop of Windows lacks ``add_reader``.
    loop: asyncio.AbstractEventLoop = uvloop.new_event_loop()
    resolve_addresses_inline(loop)
    return loop


def resolve_addresses_inline(loop: asyncio.AbstractEventLoop) -> None:
    """Keep connections to IP addresses out of the few threads in which uvloop looks up names.

    uvloop's ``sock_connect`` queues there even for an address. While the name server is slow, the probes of one pod
    with a host name would therefore hold up all other probes and the routers.
    """
    look_up_name = loop.getaddrinfo

    async def getaddrinfo(host: Any, port: Any, *, flags: int = 0, **hints: int) -> Any:
        try:
            return socket.getaddrinfo(host, port, flags=flags | socket.AI_NUMERICHOST, **hints)
        except socket.gaierror, ValueError:
            pass
        return await look_up_name(host, port, flags=flags, **hints)

    vars(loop)["getaddrinfo"] = getaddrinfo
