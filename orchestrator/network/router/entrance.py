"""Where the pods of a rootless engine reach the Ingresses.

The nodes have a loopback address there, which a pod translates to an address of the router.
"""

import socket
from collections.abc import Callable

from orchestrator.network.router.client import RouterClient


class RouterEntrance:
    def __init__(self, client: RouterClient) -> None:
        self._client = client

    async def watch_restarts(self, on_started: Callable[[], object]) -> None:
        await self._client.sockets.watch_restarts(on_started)

    async def bind(self, port: int) -> socket.socket | None:
        """A TCP socket at the nodes' address; None until the router has the policies. Raises ``OSError``."""
        if not await self._client.has_policies():
            return None
        addresses = self._client.get_addresses()
        return await self._client.sockets.bind(
            addresses.translate_address(addresses.node_alias), port, socket.SOCK_STREAM
        )
