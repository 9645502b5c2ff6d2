"""The responder gets only requests that aiohttp would have parsed as the earlier request with another path."""

import asyncio
import re
from contextlib import asynccontextmanager
from random import Random

import pytest
from aiohttp import web

from orchestrator.http.limits.listener import bind_sockets
from orchestrator.http.limits.timeouts import IDLE_SECONDS
from orchestrator.http.repeat_server import RepeatConnection, RepeatWebServer
from tests.http.limits.clients import ManualTime, RawClients, run_until, settle

pytestmark = pytest.mark.real_loop


def format_get(path, header="X: 1"):
    return f"GET {path} HTTP/1.1\r\nHost: a\r\n{header}\r\n\r\n".encode()


def format_post(body):
    return b"POST /post HTTP/1.1\r\nHost: a\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)


class Handlers:
    """Both handlers describe the request. Only the responder's description is followed by an exclamation mark."""

    def __init__(self):
        self.release = asyncio.Event()

    async def handle(self, request):
        await request.read()
        if request.path == "/wait":
            await self.release.wait()
        return web.Response(text=f"<{request.path_qs} {request.headers.get('X')}>")

    def build_responder(self, request):
        def respond(path):
            body = f"<{path}{request.path_qs.removeprefix(request.path)} {request.headers.get('X')}>!".encode()
            return None if path == "/wait" else b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(body), body)

        return respond


@asynccontextmanager
async def serve(*, responds=True):
    handlers = Handlers()
    server = RepeatWebServer(handlers.handle, handlers.build_responder if responds else lambda request: None)
    with RawClients(server.listen(await bind_sockets(host="127.0.0.1", port=0)).port) as clients:
        client = clients.connect()
        await settle()
        yield client, handlers
    await settle()
    await server.close(1)


def list_bodies(client):
    return re.findall(r"<(.*?>!?)", client.read().decode())


def draw_packets(random):
    """Requests, which may be split or joined so that a part of one request looks like a whole GET."""
    get = format_get(
        random.choice(["/a", "/b", "/b", "/a?q", "/a%20b", "/a/../b"]), random.choice(["X: 1"] * 4 + ["X: 2"])
    )
    cut, post = random.randrange(1, len(get)), format_post(format_get("/a"))
    hidden = b"GET /hidden HTTP/1.1\r\nY: "
    return random.choice(
        [
            *[[get]] * 6,
            [get + get],
            [get[:cut], get[cut:]],
            [post],
            [post.removesuffix(format_get("/a")), format_get("/a")],
            [get + hidden, format_get("/a")],
            [post + hidden, format_get("/a")],
            [format_get("/a", "Content-Length: 3"), b"abc"],
        ]
    )


async def test_generated_packets_get_the_responses_of_aiohttp():
    random, results = Random(1), []
    packets = [packet for _ in range(120) for packet in draw_packets(random)]
    for responds in (False, True):
        async with serve(responds=responds) as (client, _):
            for packet in packets:
                await client.send(packet)
            results.append(list_bodies(client))
    assert [body.removesuffix("!") for body in results[1]] == results[0]
    assert len(results[0]) > 120
    assert sum(body.endswith("!") for body in results[1]) > 5


async def test_a_write_between_two_requests_keeps_the_responder():
    async with serve() as (client, _):
        for packet in (format_get("/a"), format_post(b"text"), format_get("/b")):
            await client.send(packet)
        assert list_bodies(client) == ["/a 1>", "/post None>", "/b 1>!"]


async def test_a_request_that_arrives_right_after_a_response_reaches_the_responder(monkeypatch):
    def receive_next_request(connection, *args):
        monkeypatch.undo()
        connection.log_access(*args)
        connection.data_received(format_get("/b"))

    async with serve() as (client, _):
        monkeypatch.setattr(RepeatConnection, "log_access", receive_next_request)
        for path in ("/a", "/c"):
            await client.send(format_get(path))
        assert list_bodies(client) == ["/a 1>", "/b 1>!", "/c 1>!"]


async def test_a_request_does_not_overtake_an_earlier_request():
    async with serve() as (client, handlers):
        for path in ("/a", "/wait", "/b"):
            await client.send(format_get(path))
        assert list_bodies(client) == ["/a 1>"]
        handlers.release.set()
        await run_until(lambda: list_bodies(client) == ["/a 1>", "/wait 1>", "/b 1>"])


async def test_a_connection_stays_open_while_it_is_used_and_closes_when_idle():
    time = ManualTime()
    async with serve() as (client, _):
        for _ in range(40):  # longer than aiohttp's own limit of an hour
            await client.send(format_get("/a"))
            await time.advance(IDLE_SECONDS - 1)
        assert list_bodies(client) == ["/a 1>", *["/a 1>!"] * 39]
        assert not client.is_closed
        await time.advance(2)
        assert client.is_closed
