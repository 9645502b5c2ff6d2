"""Requests that start in the connection's callback behave like requests that start in a task."""

import asyncio
import re
from contextlib import asynccontextmanager
from contextvars import ContextVar

import pytest
from aiohttp import web

from orchestrator.http.eager_server import EagerWebServer
from orchestrator.http.limits.listener import bind_sockets
from orchestrator.http.limits.timeouts import IDLE_SECONDS
from tests.http.limits.clients import ManualTime, RawClients, run_until, settle

pytestmark = pytest.mark.real_loop
PATH = ContextVar("path", default="")


class Handler:
    def __init__(self):
        self.release, self.cancelled = asyncio.Event(), []

    async def __call__(self, request):
        assert PATH.get() == "", "each request has its own context"
        PATH.set(request.path)
        if request.path == "/wait":
            try:
                async with asyncio.timeout(60):
                    await self.release.wait()
            except asyncio.CancelledError:
                self.cancelled.append(request.path)
                raise
        elif request.path == "/yield":
            await asyncio.sleep(0)
        elif request.path == "/fail":
            raise web.HTTPConflict(text="</fail>")
        response = web.Response(text=f"<{PATH.get()}>")
        if request.path == "/close":
            response.force_close()
        return response


@asynccontextmanager
async def connect_to_server():
    time, handler = ManualTime(), Handler()
    server = EagerWebServer(handler, lambda request: request.path != "/task")
    with RawClients(server.listen(await bind_sockets(host="127.0.0.1", port=0)).port) as clients:
        client = clients.connect()
        await settle()
        yield client, handler, time
    await settle()
    await server.close(1)


def format_get(path):
    return f"GET {path} HTTP/1.1\r\nHost: a\r\n\r\n".encode()


def list_bodies(client):
    return re.findall(r"<(.*?)>", client.read().decode())


@pytest.mark.parametrize("pipelined", [False, True])
async def test_responses_keep_the_order_of_their_requests(pipelined):
    paths = ["/a", "/yield", "/task", "/fail", "/b", "/wait", "/c", "/d"]
    async with connect_to_server() as (client, handler, _):
        requests = list(map(format_get, paths))
        for data in [b"".join(requests)] if pipelined else requests:
            await client.send(data)
        assert list_bodies(client) == paths[:5]
        handler.release.set()
        await run_until(lambda: list_bodies(client) == paths)


async def test_a_disconnect_cancels_a_handler_that_waits():
    async with connect_to_server() as (client, handler, _):
        await client.send(format_get("/wait"))
        client.close()
        await run_until(lambda: handler.cancelled == ["/wait"])


async def test_a_timeout_that_began_in_the_callback_expires():
    async with connect_to_server() as (client, _, time):
        await client.send(format_get("/wait"))
        await time.advance(61)
        assert await client.read_status() == 504


async def test_a_response_can_close_its_connection():
    async with connect_to_server() as (client, _, _):
        await client.send(format_get("/close"))
        assert list_bodies(client) == ["/close"]
        assert client.is_closed


async def test_a_connection_stays_open_while_it_is_used_and_closes_when_idle():
    async with connect_to_server() as (client, _, time):
        for _ in range(40):  # longer than aiohttp's own limit of an hour
            await client.send(format_get("/a"))
            await time.advance(IDLE_SECONDS - 1)
        assert len(list_bodies(client)) == 40
        assert not client.is_closed
        await time.advance(2)
        assert client.is_closed
