"""Sends the cases to Podium: an API server over HTTPS with its store, without controllers."""

import asyncio
import base64
import json
import threading
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from actors import System
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.flags import build_server_settings
from orchestrator.apiserver.http.server import HttpServer
from orchestrator.apiserver.server import ApiServer
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.host.ports import find_free_port
from orchestrator.cluster.keys import Pki, load_or_create_pki
from orchestrator.store.log.interface import StoreLog
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.log.sqlite_log import SqliteLog
from orchestrator.store.store import Store
from tests.oracle.cases import setup
from tests.oracle.groups import GROUPS
from tests.oracle.record import ApiServerClient


async def _run_api_server(
    pki: Pki, log: StoreLog, port: int, ready: threading.Event, stop: asyncio.Event, config: ServerConfig
) -> None:
    async with System("oracle") as system:
        store = await system.spawn(lambda: Store(log), name="store")
        api = await system.spawn(
            lambda: ApiServer(store, config, tokens=pki.tokens, client_ca=pki.ca_certificate), name="apiserver"
        )
        await system.spawn(
            lambda: HttpServer(api, config, host="127.0.0.1", port=port, tls=pki.tls), name="http-server"
        )
        ready.set()
        await stop.wait()


@contextmanager
def serve_podium(
    directory: Path, *, on_disk: bool = False, flags: dict[str, str] | None = None
) -> Iterator[ApiServerClient]:
    """A server on a thread of its own, and a client that is its administrator."""
    port = find_free_port()
    url = f"https://127.0.0.1:{port}"
    config = ClusterConfig(data_dir=directory, listen=("127.0.0.1", port), runtime="simulated", apiserver=flags or {})
    pki = load_or_create_pki(config, url, time.time())
    loop, ready, stop = asyncio.new_event_loop(), threading.Event(), asyncio.Event()
    log = SqliteLog(directory / "log.sqlite") if on_disk else MemoryLog()
    server_config = ServerConfig(service_cidr="10.96.0.0/12", **build_server_settings(flags or {}))
    thread = threading.Thread(
        target=loop.run_until_complete, args=(_run_api_server(pki, log, port, ready, stop, server_config),), daemon=True
    )
    thread.start()
    assert ready.wait(30), "the server did not start"
    server = ApiServerClient(url, token="")
    user = json.loads(pki.kubeconfig)["users"][0]["user"]
    for name, field in (("admin.crt", "client-certificate-data"), ("admin.key", "client-key-data")):
        (directory / name).write_bytes(base64.b64decode(user[field]))
    server.context.load_cert_chain(directory / "admin.crt", directory / "admin.key")
    try:
        yield server
    finally:
        server.close()
        loop.call_soon_threadsafe(stop.set)
        thread.join(30)
        loop.close()


def collect_responses(
    directory: Path, flags: dict[str, str] | None = None, groups: Iterable[str] = GROUPS
) -> dict[str, dict[str, Any]]:
    """The summary of every response, by group and case."""
    with serve_podium(directory, flags=flags) as server:
        for case in setup():
            server.send(case)
        return {group: {case.name: server.send(case) for case in GROUPS[group]()} for group in groups}
