"""The limits of one Service port. The limits of connections and sessions are lowered to save file descriptors."""

import asyncio
import socket
from contextlib import ExitStack

import pytest

from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.userspace import tcp, udp
from tests.http.limits.clients import ManualTime, RawClients, run_until, settle
from tests.network.proxy.userspace import free_frontend, route_to, run_echo_server, start_dataplane

pytestmark = pytest.mark.real_loop


def open_udp_socket(stack):
    udp_socket = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
    udp_socket.bind(("127.0.0.1", 0))
    return udp_socket


async def test_connections_beyond_the_limit_are_reset(monkeypatch):
    monkeypatch.setattr(tcp, "MAX_CONNECTIONS", 2)
    async with start_dataplane() as dataplane, run_echo_server(b"echo") as endpoint:
        frontend = free_frontend()
        await route_to(dataplane, frontend, endpoint)
        connections = [await asyncio.open_connection(frontend.address, frontend.port) for _ in range(2)]
        with RawClients(frontend.port) as clients:
            refused_client = clients.connect()
            await run_until(lambda: refused_client.is_closed)
        for reader, writer in connections:
            writer.write_eof()
            assert await reader.read() == b"echo"
            writer.close()
        assert dataplane.get_statistics().refused == 1


async def test_udp_sessions_are_limited_in_number_and_idle_time(monkeypatch):
    monkeypatch.setattr(udp, "MAX_SESSIONS", 2)
    time = ManualTime()
    with ExitStack() as stack:
        backend, first, second, third = (open_udp_socket(stack) for _ in range(4))
        async with start_dataplane() as dataplane:
            frontend = free_frontend("UDP")
            await route_to(dataplane, frontend, Endpoint(*backend.getsockname()))

            async def count_sessions_opened(*clients):
                before = dataplane.get_statistics().accepted
                for client in clients:
                    client.sendto(b"a", (frontend.address, frontend.port))
                    await settle()
                return dataplane.get_statistics().accepted - before

            assert await count_sessions_opened(first, second, first, second) == 2
            assert await count_sessions_opened(third, second) == 1
            assert await count_sessions_opened(first) == 1
            await time.advance(udp.IDLE_SECONDS - 1)
            assert await count_sessions_opened(first) == 0
            await time.advance(udp.IDLE_SECONDS + 1)
            assert await count_sessions_opened(first) == 1
