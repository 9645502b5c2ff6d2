"""A web server with limits, and an HTTP/2 client for it."""

import asyncio
from contextlib import asynccontextmanager

from aiohttp import web
from h2.connection import H2Connection
from h2.events import ResponseReceived, StreamReset

from orchestrator.http.server import DualProtocolServer
from tests.http.limits.clients import ManualTime, run_until
from tests.http.limits.transports import listen_for_clients


async def handle_request(request):
    if request.path == "/wait":
        await asyncio.Event().wait()
    if request.path == "/refuse":
        return web.Response(status=403)
    if request.path == "/endless":
        response = web.StreamResponse()
        await response.prepare(request)
        while True:
            await response.write(bytes(1 << 20))
    if request.path == "/socket":
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        await socket.receive()
        return socket
    return web.Response(body=b"".join([chunk async for chunk in request.content.iter_any()]))


@asynccontextmanager
async def start_server(table=None):
    time, server = ManualTime(), DualProtocolServer(handle_request)
    if table is not None:
        server.connection_table = table
    with await listen_for_clients(server) as clients:
        yield time, server, clients
    await run_until(lambda: len(server.connection_table) == 0)
    await server.close(0.1)


class Http2Caller:
    def __init__(self, client):
        self.client, self.frames, self.resets = client, H2Connection(), []
        self.statuses = {}
        self.frames.initiate_connection()

    def open_stream(self, path, content_type="text/plain", *, end=False, headers=()):
        number = self.frames.get_next_available_stream_id()
        fields = {":method": "POST", ":scheme": "http", ":authority": "a", ":path": path, "content-type": content_type}
        self.frames.send_headers(number, [*fields.items(), *headers], end_stream=end)
        return number

    async def exchange_frames(self):
        """Send and receive the pending frames, and return the error codes of all streams that were reset."""
        await self.client.send(self.frames.data_to_send())
        return self.receive_frames()

    def receive_frames(self):
        events = self.frames.receive_data(bytes(self.client.read()))
        self.client.received.clear()
        self.resets += [event.error_code for event in events if isinstance(event, StreamReset)]
        responses = (event for event in events if isinstance(event, ResponseReceived))
        self.statuses |= {event.stream_id: int(event.headers[0][1]) for event in responses}
        return self.resets
