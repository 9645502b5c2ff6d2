"""Opens HTTP sessions with an API server."""

from contextlib import asynccontextmanager

import aiohttp

from orchestrator.api.features.gates import list_default_gates
from orchestrator.api.features.selection import Features
from orchestrator.apiserver.config import ServerConfig
from tests.apiserver.harness import start_api_server


@asynccontextmanager
async def open_session(runtime, *gates):
    features = Features(gates=list_default_gates() | set(gates))
    config = ServerConfig(authorize=False, admission=("Priority",), features=features, node_runtime=runtime)
    async with (
        start_api_server(config) as api,
        api.serve_http(config) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}", raise_for_status=True) as session,
    ):
        yield session
