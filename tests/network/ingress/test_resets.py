"""Requests whose endpoint resets the connection, as a pod does when it is killed."""

import asyncio
import socket
import struct

import aiohttp
import pytest
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from orchestrator.network.ingress.forwarder import Forwarder
from orchestrator.network.proxy.candidates import Endpoint

pytestmark = pytest.mark.real_loop


async def reset_connection(reader, writer):
    await reader.readuntil(b"\r\n\r\n")
    writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    writer.transport.abort()


async def respond(request):
    return web.Response(text="hello")


@pytest.mark.parametrize(("method", "status"), [("GET", 200), ("POST", 502)])
async def test_only_a_safe_request_goes_to_the_next_endpoint_after_a_reset(method, status):
    forwarder = Forwarder()
    async with await asyncio.start_server(reset_connection, "127.0.0.1", 0) as dying, RawTestServer(respond) as healthy:
        endpoints = [Endpoint("127.0.0.1", port) for port in (dying.sockets[0].getsockname()[1], healthy.port)]

        async def forward(request):
            return await forwarder.forward(request, iter(endpoints))

        async with RawTestServer(forward) as router, aiohttp.request(method, router.make_url("/")) as response:
            assert response.status == status
        await forwarder.close()
