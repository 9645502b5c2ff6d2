"""``podium port-forward``: forward local ports to a pod, with one WebSocket per connection.

As for kubectl, the WebSocket carries SPDY, because only that protocol can tell the pod that a client has finished.
"""

import argparse
import asyncio
import sys
from contextlib import suppress
from typing import Any, NamedTuple

from actors.patterns.tasks import RequestTasks
from actors.remoting.late_connections import abort_late_connections
from orchestrator.apimachinery.addresses import format_url_host
from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote import arguments as words
from orchestrator.cli.remote import pods as of_pods
from orchestrator.cli.remote import session as sessions
from orchestrator.cli.remote.resource import DiscoveredResource
from orchestrator.cli.remote.session import CommandSession
from orchestrator.http.spdy import (
    PORT_FORWARD_TUNNEL,
    DataReceived,
    PingReceived,
    SpdyConnection,
    StreamReset,
    build_port_stream_headers,
)

Object = dict[str, Any]
ERROR, DATA = 1, 3
"""The numbers of a connection's two streams."""
CHUNK_BYTES = 64 * 1024


class PortMapping(NamedTuple):
    local: int
    """0 selects a free port."""
    remote: int


def arguments(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("what", help="web-1 · deploy/web · svc/web")
    parser.add_argument("ports", nargs="+", help="8080:80 · 80 · :80 (a free local port)")
    parser.add_argument("--address", default="127.0.0.1", help="local address to listen on (default 127.0.0.1)")
    sessions.add_cluster_arguments(parser)


def run(options: argparse.Namespace) -> int:
    with CommandSession.from_options(options) as session:
        resource, name = words.select_one_object(session, [options.what], default="pods")
        target = session.get(resource, name)
        pod = of_pods.select_pod(session, resource, name)
        forwards = [parse_port_mapping(text, resource, target, pod) for text in options.ports]
        path = session.find_resource("pods").build_path(
            pod["metadata"]["namespace"], pod["metadata"]["name"], "portforward"
        )
        asyncio.run(serve_forwards(session, path, forwards, options.address))
    return 0


def parse_port_mapping(text: str, resource: DiscoveredResource, target: Object, pod: Object) -> PortMapping:
    """Parse ``8080:80``. Resolves a Service's port or a port name to the pod's port number. Raises ``CommandError``."""
    local, colon, remote = text.rpartition(":")
    if not colon:
        local = remote if remote.isdigit() else "0"
    number = resolve_pod_port(remote, resource, target, pod)
    if number is None or not (local or "0").isdigit():
        raise CommandError(f"expected LOCAL:REMOTE such as 8080:80, found {text!r}", code=2)
    return PortMapping(int(local or 0), number)


def resolve_pod_port(remote: str, resource: DiscoveredResource, target: Object, pod: Object) -> int | None:
    if resource.resource == "services":
        for port in target["spec"].get("ports") or ():
            if remote in (str(port["port"]), port.get("name")):
                remote = str(port.get("targetPort", port["port"]))
                break
        else:
            raise CommandError(f"{resource.format_name(target['metadata']['name'])} has no port {remote}")
    if remote.isdigit():
        return int(remote)
    for container in pod["spec"]["containers"]:
        for port in container.get("ports") or ():
            if port.get("name") == remote:
                return int(port["containerPort"])
    return None


async def serve_forwards(session: CommandSession, path: str, forwards: list[PortMapping], address: str) -> None:
    servers = []
    for entry in forwards:
        servers.append(await start_listener(session, path, entry, address))
    try:
        await asyncio.gather(*(server.serve_forever() for server in servers))
    finally:
        for server in servers:
            server.close()


async def start_listener(session: CommandSession, path: str, entry: PortMapping, address: str) -> asyncio.Server:
    async def on_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        print(f"Handling connection for {port}", flush=True)
        try:
            await forward_connection(session, path, entry.remote, reader, writer)
        except CommandError as error:
            print(error, file=sys.stderr, flush=True)
        except ConnectionError:
            pass
        finally:
            writer.close()

    try:
        server = abort_late_connections(await asyncio.start_server(on_connection, address, entry.local))
    except OSError as error:
        raise CommandError(
            f"cannot listen on {format_url_host(address)}:{entry.local}: {error.strerror}; choose another port"
        ) from error
    port = server.sockets[0].getsockname()[1]
    print(f"Forwarding from {format_url_host(address)}:{port} -> {entry.remote}", flush=True)
    return server


async def forward_connection(
    session: CommandSession, path: str, port: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
) -> None:
    """Forward one connection until the pod closes it."""
    from orchestrator.cli.remote.sockets import open_websocket

    query, spdy = [("ports", str(port))], SpdyConnection()
    async with (
        open_websocket(session.connection, path, query, (PORT_FORWARD_TUNNEL,)) as socket,
        RequestTasks(OSError) as tasks,
    ):
        for stream, headers in zip((ERROR, DATA), build_port_stream_headers(port), strict=True):
            await socket.send_bytes(spdy.syn_stream_frame(stream, headers))
        tasks.start(send_to_pod(socket, spdy, reader), f"to {port}")
        await receive_from_pod(socket, spdy, writer, port)


async def send_to_pod(socket: Any, spdy: SpdyConnection, reader: asyncio.StreamReader) -> None:
    """Forward local data and its end to the pod, which can then still answer."""
    with suppress(ConnectionError):
        while chunk := await reader.read(CHUNK_BYTES):
            await socket.send_bytes(spdy.data_frame(DATA, chunk))
    await socket.send_bytes(spdy.data_frame(DATA, b"", last=True))


async def receive_from_pod(socket: Any, spdy: SpdyConnection, writer: asyncio.StreamWriter, port: int) -> None:
    """Forward the pod's data until both streams have ended. A server may report an error after the end of the data."""
    open_streams = {ERROR, DATA}
    async for message in socket:
        if isinstance(message.data, Exception):
            raise CommandError(f"port {port}: {message.data}")
        for event in spdy.receive(message.data):
            match event:
                case DataReceived() if event.stream == DATA:
                    writer.write(event.data)
                    await writer.drain()
                case DataReceived() if event.data:
                    raise CommandError(f"port {port}: {event.data.decode(errors='replace').strip()}")
                case PingReceived():
                    await socket.send_bytes(event.frame)
            if isinstance(event, StreamReset) or (isinstance(event, DataReceived) and event.ended):
                open_streams.discard(event.stream)
        if DATA not in open_streams:
            writer.close()
        if not open_streams:
            return
