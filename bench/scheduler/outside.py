"""A client process that creates pods over HTTPS, one POST each: ``python -m bench.scheduler.outside FILE``.

``FILE`` is a kubeconfig. Each line on standard input names a shape, a namespace and a number of pods; a line on
standard output confirms that they are created. The client uses plain HTTP/1.1 on persistent connections, so that it
costs little and the server is measured.
"""

import asyncio
import json
import ssl
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from bench.scheduler.shapes import PODS
from orchestrator.client.kubeconfig import ClusterAccess, load_kubeconfig

CONNECTIONS = 100
"""Concurrent connections: enough that the round trip does not limit the rate (scheduler_perf uses 30 workers)."""
LENGTH = b"content-length:"


def create_tls_context(access: ClusterAccess) -> ssl.SSLContext:
    context = ssl.create_default_context(cadata=access.authority.decode())
    with tempfile.NamedTemporaryFile() as pair:
        pair.write(access.certificate + b"\n" + access.key)
        pair.flush()
        context.load_cert_chain(pair.name)
    return context


class Connection:
    """Sends its requests one after the other."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, host: str) -> None:
        self._reader = reader
        self._writer = writer
        self._host = host

    async def create(self, path: str, body: bytes, waiting: Iterator[int]) -> None:
        head = f"POST {path} HTTP/1.1\r\nHost: {self._host}\r\nContent-Type: application/json\r\n"
        request = f"{head}Content-Length: {len(body)}\r\n\r\n".encode() + body
        for _ in waiting:
            self._writer.write(request)
            status = await self._read_response_status()
            if status != 201:
                raise RuntimeError(f"POST {path}: expected 201, found {status}")

    async def _read_response_status(self) -> int:
        head = await self._reader.readuntil(b"\r\n\r\n")
        lines = head.split(b"\r\n")
        length = next(int(line[len(LENGTH) :]) for line in lines if line[: len(LENGTH)].lower() == LENGTH)
        await self._reader.readexactly(length)
        return int(lines[0].split()[1])

    def close(self) -> None:
        self._writer.close()


async def serve(kubeconfig: Path) -> None:
    access = load_kubeconfig(kubeconfig)
    server = urlsplit(access.server)
    host, port = server.hostname or "", server.port or 443
    context = create_tls_context(access)
    connections = [
        Connection(*await asyncio.open_connection(host, port, ssl=context), f"{host}:{port}")
        for _ in range(CONNECTIONS)
    ]
    print("ready", flush=True)
    while line := await asyncio.to_thread(sys.stdin.readline):
        await _create_pods(connections, json.loads(line))
        print("done", flush=True)
    for connection in connections:
        connection.close()


async def _create_pods(connections: list[Connection], request: dict[str, Any]) -> None:
    pod = {"apiVersion": "v1", "kind": "Pod", **PODS[request["shape"]]}
    path = f"/api/v1/namespaces/{request['namespace']}/pods"
    waiting = iter(range(request["count"]))
    body = json.dumps(pod).encode()
    await asyncio.gather(*(connection.create(path, body, waiting) for connection in connections))


if __name__ == "__main__":
    from orchestrator.cluster.host.loop import create_event_loop

    with asyncio.Runner(loop_factory=create_event_loop) as runner:
        runner.run(serve(Path(sys.argv[1])))
