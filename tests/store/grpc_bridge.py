"""Serves etcd's gRPC methods with grpclib, from a JSON gateway. With Podium's own gateway, a test needs no etcd."""

import asyncio
import socket
from base64 import b64decode, b64encode
from contextlib import asynccontextmanager
from functools import partial
from types import SimpleNamespace

import aiohttp
import orjson
from grpclib.const import Cardinality, Handler, Status
from grpclib.encoding.base import CodecBase
from grpclib.exceptions import GRPCError
from grpclib.server import Server

from orchestrator.store.etcd_backend import messages
from orchestrator.store.etcd_backend.wire import BYTES, TEXT, UINT, Schema, decode_response, encode_message

GATEWAY_PATHS = {
    messages.RANGE: "kv/range",
    messages.TXN: "kv/txn",
    messages.COMPACT: "kv/compaction",
    messages.WATCH: "watch",
    messages.LEASE_GRANT: "lease/grant",
    messages.LEASE_REVOKE: "lease/revoke",
    messages.LEASE_KEEP_ALIVE: "lease/keepalive",
    messages.LEASE_TIME_TO_LIVE: "lease/timetolive",
    messages.LEASE_LEASES: "lease/leases",
    messages.STATUS: "maintenance/status",
    messages.AUTHENTICATE: "auth/authenticate",
}
GATEWAY_URLS = {}
"""The gateway behind each running bridge or proxy."""


class BytesCodec(CodecBase):
    __content_subtype__ = "proto"

    def encode(self, message, message_type):
        return message

    def decode(self, data, message_type):
        return data


class ClosingServer(Server):
    """grpclib leaves the connections open when a server closes."""

    protocols = ()

    def _protocol_factory(self):
        self.protocols += (super()._protocol_factory(),)
        return self.protocols[-1]

    async def wait_closed(self):
        await super().wait_closed()
        for protocol in self.protocols:
            if hasattr(protocol, "connection"):
                protocol.connection.close()
        await asyncio.sleep(0)


def to_json(kind, value):
    if isinstance(value, list):
        return [to_json(kind, item) for item in value]
    if isinstance(kind, Schema):
        return {name: to_json(kind.by_name[name][1], item) for name, item in value.items()}
    return b64encode(value).decode() if kind is BYTES else bool(value) if kind is UINT else str(value)


def from_json(kind, value):
    """Drops the fields that Podium does not use."""
    if isinstance(value, list):
        return [from_json(kind, item) for item in value]
    if isinstance(kind, Schema):
        return {name: from_json(kind.by_name[name][1], item) for name, item in value.items() if name in kind.by_name}
    return b64decode(value) if kind is BYTES else value if kind is TEXT or isinstance(kind, tuple) else int(value)


@asynccontextmanager
async def run_bridge(gateway_url, refused_methods=()):
    """Yield the URL of the bridge. It denies the permission for ``refused_methods``."""

    async def forward(method, stream):
        body = to_json(method.request, decode_response(method.request, await stream.recv_message()))
        if method in refused_methods:
            raise GRPCError(Status.PERMISSION_DENIED, "etcdserver: permission denied")
        try:
            async with session.post(f"{gateway_url}/v3/{GATEWAY_PATHS[method]}", json=body) as response:
                async for document in (orjson.loads(line) async for line in response.content):
                    if "message" in document:
                        raise GRPCError(Status(document["code"]), document["message"])
                    result = from_json(method.response, document.get("result", document))
                    await stream.send_message(encode_message(method.response, result))
        except aiohttp.ClientError as error:
            raise GRPCError(Status.UNAVAILABLE, str(error)) from None

    handlers = {
        method.path: Handler(partial(forward, method), Cardinality.STREAM_STREAM, bytes, bytes)
        for method in GATEWAY_PATHS
    }
    server = ClosingServer([SimpleNamespace(__mapping__=lambda: handlers)], codec=BytesCodec())
    listener = socket.create_server(("127.0.0.1", 0))
    listener.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    url = f"http://127.0.0.1:{listener.getsockname()[1]}"
    async with aiohttp.ClientSession(read_bufsize=16 << 20) as session:
        await server.start(sock=listener)
        GATEWAY_URLS[url] = gateway_url
        try:
            yield url
        finally:
            del GATEWAY_URLS[url]
            server.close()
            await server.wait_closed()
