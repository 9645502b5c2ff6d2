"""The daemon's side of ``program``."""

import asyncio
import errno
from collections.abc import Callable
from importlib.resources import files
from ipaddress import IPv4Network
from pathlib import Path
from threading import Lock

from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.network.proxy.nftables.loader import COMMAND_SECONDS
from orchestrator.network.proxy.nftables.worker import DRY_RUN, HEADER_BYTES
from orchestrator.network.router.program import LOAD
from orchestrator.network.routes.sockets import ContainerSockets

OWN_RULES = """table ip podium-router {{
    chain egress {{
        type nat hook postrouting priority 110;
        ip saddr {pods} ip daddr != {network} masquerade
    }}
}}"""
"""The machine would deliver the replies to a pod's own address directly, past the connection tracking of policies."""
POLICIES_MARKER = "table ip podium-has-policies"
"""An empty table that is loaded together with the policies."""


def build_program(pods: IPv4Network) -> tuple[str, dict[str, str]]:
    """The source of the container's program, and its environment."""
    package = files("orchestrator.network")
    return package.joinpath("router/program.py").read_text(), {
        "SOCKET_SERVER": package.joinpath("routes/socket_server.py").read_text(),
        "WORKER": package.joinpath("proxy/nftables/worker.py").read_text(),
        "RULES": OWN_RULES.format(pods=pods, network=pods.supernet()),
    }


class RouterClient:
    """``folder`` has the router's state."""

    def __init__(self, sockets: ContainerSockets, folder: Path, get_addresses: Callable[[], RouterAddresses]) -> None:
        self.sockets = sockets
        self.folder = folder
        self.get_addresses = get_addresses
        self._lock = Lock()
        """Keeps a request from overtaking an earlier request whose task was cancelled."""

    async def send_request(self, verb: bytes, body: bytes) -> bytes:
        """Raises ``OSError``."""
        return await asyncio.to_thread(self._exchange, verb, body)

    async def has_policies(self) -> bool:
        """Whether the enforcer has loaded its rules into the current router. Raises ``OSError``."""
        return not await self.send_request(LOAD, f"{DRY_RUN}delete {POLICIES_MARKER}\n".encode())

    def _exchange(self, verb: bytes, body: bytes) -> bytes:
        with self._lock, self.sockets.connect_to_server() as server:
            server.settimeout(COMMAND_SECONDS)
            server.sendall(verb + len(body).to_bytes(HEADER_BYTES, "big") + body)
            with server.makefile("rb") as stream:
                reply = stream.read()
        if len(reply) != HEADER_BYTES + int.from_bytes(reply[:HEADER_BYTES], "big"):
            raise OSError(errno.ECONNRESET, "the network container has ended the request")
        return reply[HEADER_BYTES:]


def is_router_down(error: OSError) -> bool:
    """Whether a request has failed because no router runs. The next router gets all rules anew."""
    return isinstance(error.__cause__, FileNotFoundError | ConnectionRefusedError)
