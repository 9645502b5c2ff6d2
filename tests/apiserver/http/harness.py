"""Starts the HTTP server of an API server, and sends requests to it."""

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any

import aiohttp

from orchestrator.apiserver.config import ServerConfig
from orchestrator.ui.routes import list_ui_routes
from tests.apiserver.harness import ApiServerHarness, start_api_server

TABLE = {"Accept": "application/json;as=Table;v=v1;g=meta.k8s.io"}


@asynccontextmanager
async def open_http_session() -> AsyncIterator[aiohttp.ClientSession]:
    """Open a session with an HTTP server that authorizes every request."""
    async with start_http_server() as (session, _):
        yield session


@asynccontextmanager
async def start_http_server() -> AsyncIterator[tuple[aiohttp.ClientSession, ApiServerHarness]]:
    config = ServerConfig(authorize=False)
    async with (
        start_api_server(config) as api,
        api.serve_http(config, extra_routes=list_ui_routes()) as port,
        aiohttp.ClientSession(f"http://127.0.0.1:{port}") as session,
    ):
        yield session, api


async def fetch(session: aiohttp.ClientSession, path: str, method: str = "GET", **options: Any) -> tuple[int, Any]:
    async with session.request(method, path, **options) as response:
        return response.status, json.loads(await response.read())
