"""``python -m tests.network.proxy.nftables.moving_flows``: a UDP client keeps its port while its Service changes.

Prints the endpoint that receives a datagram after each change. It must run in a network namespace of its own. The
rules also apply to programs of the machine, so local sockets can stand for pods.
"""

import asyncio
import select
import socket
import subprocess
import tempfile
from pathlib import Path

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
from orchestrator.network.proxy.entry_rules import DnatPlan
from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.service_ports import Frontend, ServicePort

FRONTEND, CLIENT = Frontend("UDP", "10.96.0.7", 53), "10.1.0.7"
NEAR, FAR = Endpoint("10.1.0.1", 5353), Endpoint("10.1.0.2", 5353)
OTHER_PORT = ServicePort(Frontend("TCP", "10.96.0.1", 443), "default/kubernetes", (FAR,))
"""Its rules make the kernel track flows before the UDP Service has rules."""


def bind_socket(address: str, port: int) -> socket.socket:
    subprocess.run(["ip", "address", "add", address, "dev", "lo"], check=True)
    bound = socket.socket(type=socket.SOCK_DGRAM)
    bound.bind((address, port))
    return bound


async def print_receivers(folder: Path) -> None:
    client = bind_socket(CLIENT, 0)
    servers = {"listener": FRONTEND, "near": NEAR, "far": FAR}
    names = {bind_socket(server.address, server.port): name for name, server in servers.items()}

    async def change(installer: NftablesDnatInstaller, *ports: ServicePort, **pods: list[str]) -> None:
        await installer.install_rules(DnatPlan([OTHER_PORT, *ports]), pods)
        client.sendto(b"query", (FRONTEND.address, FRONTEND.port))
        [receiver] = select.select(list(names), (), (), 10)[0]
        receiver.sendto(*receiver.recvfrom(100))
        print(names[receiver])

    first, restarted = (NftablesDnatInstaller(NftablesTable("flows", folder), BridgeNetfilter()) for _ in range(2))
    local_port = ServicePort(FRONTEND, "default/dns", (FAR,), endpoints_by_node=(("a", (NEAR,)), ("b", (FAR,))))
    await change(first)
    await change(first, ServicePort(FRONTEND, "default/dns", (FAR,)))
    await change(first, local_port)
    await change(first, local_port, a=[CLIENT])
    await change(restarted, ServicePort(FRONTEND, "default/dns", (FAR,)))
    await change(restarted, ServicePort(FRONTEND, "default/dns", (NEAR, FAR)))
    await change(restarted)


if __name__ == "__main__":
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    with tempfile.TemporaryDirectory() as temporary_folder:
        asyncio.run(print_receivers(Path(temporary_folder)))
