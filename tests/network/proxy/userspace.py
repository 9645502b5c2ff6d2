"""A userspace dataplane, and echo servers as its backends."""

import asyncio
import random
import socket
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.plan import plan_dataplane
from orchestrator.network.proxy.service_ports import Frontend, ServicePort
from orchestrator.network.proxy.userspace.dataplane import UserspaceDataplane


def free_port(kind: socket.SocketKind = socket.SOCK_STREAM) -> int:
    with socket.socket(socket.AF_INET, kind) as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


def free_frontend(protocol: str = "TCP") -> Frontend:
    kind = socket.SOCK_STREAM if protocol == "TCP" else socket.SOCK_DGRAM
    return Frontend(protocol, "127.0.0.1", free_port(kind))


async def route_to(dataplane: UserspaceDataplane, frontend: Frontend, *endpoints: Endpoint) -> list[str]:
    return await apply_ports(dataplane, [ServicePort(frontend, "default/web", endpoints)])


async def apply_ports(dataplane: UserspaceDataplane, service_ports: Iterable[ServicePort]) -> list[str]:
    failures = await dataplane.apply(
        plan_dataplane(
            {service_port.frontend: service_port for service_port in service_ports}, dataplane.list_open_ports()
        )
    )
    return [failure.reason for failure in failures]


@asynccontextmanager
async def start_dataplane() -> AsyncIterator[UserspaceDataplane]:
    dataplane = UserspaceDataplane(random.Random(1), asyncio.get_running_loop().time)
    try:
        yield dataplane
    finally:
        await dataplane.close()
        await asyncio.sleep(0)


@asynccontextmanager
async def run_echo_server(prefix: bytes) -> AsyncIterator[Endpoint]:
    """Reads each connection to its end and answers with ``prefix`` and the received data."""

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(prefix + await reader.read())
        await writer.drain()
        writer.close()

    server = await asyncio.start_server(serve, "127.0.0.1", 0)
    try:
        yield Endpoint("127.0.0.1", server.sockets[0].getsockname()[1])
    finally:
        server.close()
