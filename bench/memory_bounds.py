"""Measures how much a daemon's memory grows under heavy clients: ``python -m bench.memory_bounds [WORKLOAD ...]``.

Each workload gets a new daemon. The figures are the growth of its peak resident memory. Needs Linux.
"""

import asyncio
import base64
import json
import os
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Any

import aiohttp
import yaml
from multidict import CIMultiDict
from yarl import URL

from bench.memory import read_memory_bytes
from orchestrator.http.http2.client import Http2Client

NAMESPACE = "/api/v1/namespaces/default"
MAPS = f"{NAMESPACE}/configmaps"
USERS, READERS, READ_SECONDS, BYTES_PER_SECOND = 12, 96, 40, 200_000
PATCHES = 5000
SOURCE = """
import http.server, os, sys
print(*["x" * 999] * 9000, sep="\\n", flush=True)
body = os.urandom(30_000_000)
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        self.wfile.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n")
        self.wfile.write(body)
http.server.ThreadingHTTPServer.request_queue_size = 128
http.server.ThreadingHTTPServer((os.environ["ADDRESS"], int(sys.argv[1])), Handler).serve_forever()
"""


class Daemon:
    def __init__(self, folder: Path, runtime: str) -> None:
        self.data, self._runtime = folder / "data", runtime
        self._environment = os.environ | {"HOME": str(folder), "KUBECONFIG": str(self.data / "kubeconfig")}

    def run_podium(self, *arguments: str) -> None:
        command = [str(Path(sys.executable).with_name("podium")), *arguments, "--data-dir", str(self.data)]
        subprocess.run(command, env=self._environment, check=True, capture_output=True)

    def start(self) -> None:
        self.run_podium("up", "--detach", "--listen", "127.0.0.1:0", "--runtime", self._runtime)
        config = yaml.safe_load((self.data / "kubeconfig").read_text())
        cluster, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
        self.url, self.pid = URL(cluster["server"]), json.loads((self.data / "process.json").read_text())[0]
        self.authority = base64.b64decode(cluster["certificate-authority-data"]).decode()
        self._admin, path = ssl.create_default_context(cadata=self.authority), self.data.with_name("client.pem")
        path.write_bytes(b"".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key")))
        self._admin.load_cert_chain(path)

    def read_mebibytes(self, field: str = "VmHWM") -> int:
        return read_memory_bytes(self.pid, field) >> 20

    async def send(self, method: str, path: str, body: Any = None) -> Any:
        headers = {"Content-Type": "application/merge-patch+json" if method == "PATCH" else "application/json"}
        url, connector = self.url.join(URL(path)), aiohttp.TCPConnector(ssl=self._admin)
        async with (
            aiohttp.ClientSession(connector=connector, raise_for_status=True) as session,
            session.request(method, url, json=body, headers=headers) as response,
        ):
            return await response.json()

    @asynccontextmanager
    async def open_stream(self, path: str, token: str, protocol: str) -> AsyncIterator[tuple[int, Any]]:
        """The status and the chunks of a response, on a connection of its own."""
        tls = ssl.create_default_context(cadata=self.authority)
        headers = CIMultiDict({"Authorization": f"Bearer {token}", "Host": self.url.raw_authority})
        if protocol == "http1":
            async with (
                aiohttp.ClientSession(self.url, skip_auto_headers=["Accept-Encoding"]) as session,
                session.get(path, headers=headers, ssl=tls) as response,
            ):
                yield response.status, response.content.iter_chunked(65536)
            return
        tls.set_alpn_protocols(["h2"])
        client = Http2Client(READ_SECONDS, 0, tls)
        try:
            connection = await client.get_connection("127.0.0.1", self.url.port or 0)
            async with await connection.request("GET", path, headers, b"") as stream:
                yield stream.status, stream.content
        finally:
            await client.close()


async def create_tokens(daemon: Daemon) -> list[str]:
    role = {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "cluster-admin"}
    binding = {"metadata": {"name": "all"}, "subjects": [{"kind": "Group", "name": "system:serviceaccounts"}]}
    await daemon.send("POST", "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings", binding | {"roleRef": role})
    tokens = []
    for number in range(USERS):
        await daemon.send("POST", f"{NAMESPACE}/serviceaccounts", {"metadata": {"name": f"user-{number}"}})
        reply = await daemon.send("POST", f"{NAMESPACE}/serviceaccounts/user-{number}/token", {"spec": {}})
        tokens.append(reply["status"]["token"])
    return tokens


async def read_slowly(daemon: Daemon, paths: list[str], protocol: str) -> str:
    tokens, outcomes = await create_tokens(daemon), ["waiting"] * READERS

    async def read(number: int) -> None:
        try:
            async with daemon.open_stream(paths[number % len(paths)], tokens[number % USERS], protocol) as opened:
                outcomes[number] = str(opened[0])
                async for chunk in opened[1]:
                    await asyncio.sleep(len(chunk) / BYTES_PER_SECOND)
        except OSError, aiohttp.ClientError:
            outcomes[number] = "closed"

    before, slowest, end = daemon.read_mebibytes("VmRSS"), 0.0, time.monotonic() + READ_SECONDS
    readers = [asyncio.create_task(read(number)) for number in range(READERS)]
    while time.monotonic() < end:
        await asyncio.sleep(1)
        began = time.monotonic()
        async with daemon.open_stream("/api/v1/nodes", tokens[0], protocol) as (status, _):
            assert status == 200
        slowest = max(slowest, time.monotonic() - began)
    result = f"+{daemon.read_mebibytes() - before} MiB, {dict(Counter(outcomes))}, small list in {slowest:.1f} s"
    for reader in readers:
        reader.cancel()
    await asyncio.wait(readers)
    return result


async def measure_lists(queries: list[str], daemon: Daemon, protocol: str) -> str:
    """Lists of 30 MB that do not compress."""
    for number in range(40):
        data = {"a": base64.b64encode(os.urandom(562_500)).decode()}
        await daemon.send("POST", MAPS, {"metadata": {"name": f"map-{number}"}, "data": data})
    return await read_slowly(daemon, [MAPS + query for query in queries], protocol)


async def measure_relays(path: str, daemon: Daemon, protocol: str) -> str:
    """A process that has written a log of 9 MB, and serves a file of 30 MB."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    address = {"name": "ADDRESS", "valueFrom": {"fieldRef": {"fieldPath": "status.podIP"}}}
    container = {"name": "c", "image": "podium/sh", "command": ["python3", "-c", SOURCE, str(port)], "env": [address]}
    spec = {"containers": [container | {"readinessProbe": {"tcpSocket": {"port": port}, "periodSeconds": 1}}]}
    pod = await daemon.send("POST", f"{NAMESPACE}/pods", {"metadata": {"name": "source"}, "spec": spec})
    async with asyncio.timeout(120):
        while not any(status["ready"] for status in pod["status"].get("containerStatuses", ())):
            await asyncio.sleep(1)
            pod = await daemon.send("GET", f"{NAMESPACE}/pods/source")
    return await read_slowly(daemon, [f"{NAMESPACE}/pods/{path.format(port=port)}"], protocol)


async def measure_patches(daemon: Daemon) -> str:
    await daemon.send("POST", MAPS, {"metadata": {"name": "state"}, "data": {"a": os.urandom(450_000).hex()}})
    before = daemon.read_mebibytes("VmRSS")
    for number in range(PATCHES):
        await daemon.send("PATCH", f"{MAPS}/state", {"data": {"n": str(number)}})
    peak = daemon.read_mebibytes() - before
    daemon.run_podium("down")
    daemon.start()
    await asyncio.sleep(5)
    gaps = sum(path.read_text().count("missing in the recorded history") for path in daemon.data.glob("*.log"))
    return f"+{peak} MiB, and +{daemon.read_mebibytes() - before} MiB after a restart, {gaps} gaps in the recording"


READS = {
    "lists": partial(measure_lists, [""]),
    "watches": partial(measure_lists, ["?watch=true"]),
    "indented": partial(measure_lists, ["?pretty=true"]),
    "logs": partial(measure_relays, "source/log"),
    "proxies": partial(measure_relays, "source:{port}/proxy/file"),
}
WORKLOADS: dict[str, Callable[[Daemon], Coroutine[Any, Any, str]]] = {
    "patches": measure_patches,
    **{f"{name}-{each}": partial(run, protocol=each) for name, run in READS.items() for each in ("http1", "http2")},
}


def main() -> None:
    for name in sys.argv[1:] or WORKLOADS:
        with tempfile.TemporaryDirectory() as folder:
            daemon = Daemon(Path(folder), "process" if name.startswith(("logs", "proxies")) else "simulated")
            daemon.start()
            try:
                print(f"{name:15} {asyncio.run(WORKLOADS[name](daemon))}", flush=True)
            finally:
                daemon.run_podium("down", "--grace-period", "1")


if __name__ == "__main__":
    main()
