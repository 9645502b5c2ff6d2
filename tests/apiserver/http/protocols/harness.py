"""An API server with clients of one protocol. Virtual time passes only while no data moves."""

import asyncio
import gc
import json
import socket
from collections import Counter
from contextlib import asynccontextmanager, contextmanager
from types import FrameType

from aiohttp import web

from tests.apiserver.harness import config_map
from tests.apiserver.http.protocols.clients import Client
from tests.apiserver.http.secured_server import start_secured_server
from tests.http.limits.clients import settle

PROTOCOLS = ("http1", "http2")
TICK_SECONDS = 0.1
HARMLESS_MODULE = "orchestrator.http.limits.connections"
"""A transport of asyncio keeps its closed socket in a cycle."""
LARGE_BUFFER_BYTES = 30_000
QUIET_STEPS = 12
"""The steps without traffic, each with two iterations of the event loop, after which time passes."""


class Scene:
    def __init__(self, server, protocol):
        self.server, self._protocol, self.clients = server, protocol, []

    async def __aenter__(self):
        return self

    async def __aexit__(self, *exit):
        for client in self.clients:
            client.disconnect()
        await settle()

    async def add_user(self, name, role="cluster-admin"):
        """The client of a new user. The server has identified its connection."""
        client = self.add_client(await self.server.create_user(name, role))
        await self.finish(client.open("/livez"))
        return client

    def add_client(self, token):
        self.clients.append(Client(self._protocol, self.server.clients.port, token))
        return self.clients[-1]

    async def store_megabytes(self, count):
        for number in range(count):
            await self.server.api.create("configmaps", config_map(f"large-{number}", text="x" * 1_000_000))

    async def run_until(self, condition, seconds=200):
        """Run until ``condition()`` holds, which must happen within ``seconds``."""
        assert await self.run(seconds, condition), "the condition never held"

    async def run(self, seconds, condition=lambda: False):
        loop, quiet_steps = asyncio.get_running_loop(), 0
        end = loop.time() + seconds
        while not condition():
            if loop.time() >= end:
                return False
            has_moved = sum(client.step(loop.time()) for client in self.clients)
            quiet_steps = 0 if has_moved else quiet_steps + 1
            await asyncio.sleep(0)
            await asyncio.sleep(0)
            if quiet_steps >= QUIET_STEPS:
                quiet_steps = 0
                self.server.time.skip(TICK_SECONDS)
        return True

    async def finish(self, *calls):
        """Wait for the calls. Returns the status of each, or how it ended without a whole response."""
        await self.run_until(lambda: all(call.outcome for call in calls))
        return [call.status if call.outcome == "complete" else call.outcome for call in calls]


@asynccontextmanager
async def start_scene(protocol, send_buffer=None):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if send_buffer is not None:
            listener.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, send_buffer)
        async with (
            start_secured_server(has_threads=False, listener=listener) as server,
            Scene(server, protocol) as scene,
        ):
            yield scene


def encode_config_map(name, size):
    return json.dumps(config_map(name, text="x" * size)).encode()


@contextmanager
def disable_garbage_collector():
    gc.collect()
    gc.disable()
    try:
        yield
    finally:
        gc.enable()


def count_leftovers():
    """The requests and responses that exist, and what only the garbage collector can free of the server."""
    leftovers = Counter(
        type(obj).__name__ for obj in gc.get_objects() if issubclass(type(obj), web.BaseRequest | web.StreamResponse)
    )
    gc.set_debug(gc.DEBUG_SAVEALL)
    try:
        gc.collect()
        buffers = (obj for obj in gc.get_referents(*gc.garbage) if type(obj) in (bytes, bytearray, str))
        leftovers["large buffer"] = sum(len(buffer) >= LARGE_BUFFER_BYTES for buffer in buffers)
        return leftovers + Counter(filter(None, map(_name_server_object, gc.garbage)))
    finally:
        gc.set_debug(0)
        gc.garbage.clear()


def _name_server_object(obj):
    if type(obj) is FrameType:
        return obj.f_code.co_qualname if "/orchestrator/" in obj.f_code.co_filename else None
    module = str(type(obj).__module__)
    is_of_server = module.startswith(("orchestrator.http", "aiohttp")) and module != HARMLESS_MODULE
    return type(obj).__name__ if is_of_server else None
