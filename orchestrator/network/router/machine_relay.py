"""Leads the pods of a rootless engine to the machine while the machine has no address but its loopback.

The engine connects to no loopback address. So the router sends all TCP connections for one of its addresses to a socket
of the daemon, which connects to the same port on the machine. Policies exempt this traffic, like all with the machine.
"""

import asyncio
import socket
from contextlib import closing, suppress

from actors import Actor
from actors.delays import iterate_delays
from actors.patterns.tasks import RequestTasks
from actors.remoting.late_connections import abort_late_connections
from orchestrator.network.proxy.userspace.tcp import (
    CONNECT_SECONDS,
    MAX_CONNECTIONS,
    copy_both_directions,
    reset_connection,
)
from orchestrator.network.router.client import RouterClient
from orchestrator.network.router.program import LOAD

MACHINE_ADDRESS = "127.0.113.2"
"""Both ends of the daemon's connections. A server that listens only at 127.0.0.1 stays out of the pods' reach."""
RELAY_PORT, DNS_PORT = 1, 53
SO_ORIGINAL_DST, SOCKADDR_BYTES = 80, 16
FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS = 0.1, 5.0
CHAIN = """chain {hook} {{
    type nat hook {hook} priority -90;
    ip daddr {address} tcp dport != {dns_port} dnat to {address}:{port}
}}"""
TABLE = "table ip podium-machine"


class MachineRelay(Actor):
    """``address`` is that of cluster DNS, whose other ports are free."""

    def __init__(self, client: RouterClient, address: str) -> None:
        self._client = client
        self._address = address
        self._connections = RequestTasks()

    async def start(self) -> None:
        has_restarted = asyncio.Event()
        self.context.task(self._client.sockets.watch_restarts(has_restarted.set), "network container")
        self.context.task(self._serve_each_router(has_restarted), "machine relay")

    async def _serve_each_router(self, has_restarted: asyncio.Event) -> None:
        await has_restarted.wait()
        async with self._connections:
            while True:
                has_restarted.clear()
                with closing(await self._listen()):
                    await has_restarted.wait()

    async def _listen(self) -> asyncio.Server:
        """A router without nftables refuses the rules, which ``podium doctor`` explains."""
        fields = {"address": self._address, "dns_port": DNS_PORT, "port": RELAY_PORT}
        chains = "\n".join(CHAIN.format(hook=hook, **fields) for hook in ("prerouting", "output"))
        commands = f"add {TABLE}\ndelete {TABLE}\n{TABLE} {{\n{chains}\n}}\n"
        delays = iterate_delays(FIRST_RETRY_SECONDS, LAST_RETRY_SECONDS)
        while True:
            with suppress(OSError):  # The keeper of the network container reports why it does not answer.
                await self._client.send_request(LOAD, commands.encode())
                bound = await self._client.sockets.bind(self._address, RELAY_PORT, socket.SOCK_STREAM)
                return abort_late_connections(await asyncio.start_server(self._accept_connection, sock=bound))
            await asyncio.sleep(next(delays))

    def _accept_connection(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if len(self._connections) >= MAX_CONNECTIONS:
            reset_connection(writer)
        else:
            self._connections.start(_relay_connection(reader, writer), "machine-connection")


async def _relay_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer), suppress(OSError):
        original = writer.get_extra_info("socket").getsockopt(socket.SOL_IP, SO_ORIGINAL_DST, SOCKADDR_BYTES)
        try:
            async with asyncio.timeout(CONNECT_SECONDS):
                port = int.from_bytes(original[2:4], "big")
                upstream = await asyncio.open_connection(MACHINE_ADDRESS, port, local_addr=(MACHINE_ADDRESS, 0))
        except OSError:
            reset_connection(writer)
            return
        with closing(upstream[1]):
            await copy_both_directions(reader, writer, *upstream)
