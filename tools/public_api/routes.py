"""Describes Podium's own HTTP routes by sending requests to a cluster that it starts.

The routes of the Kubernetes API and of etcd's gateway are not listed: the conformance tests cover them.
"""

from __future__ import annotations

import asyncio
import base64
import ssl
import tempfile
from pathlib import Path
from typing import Any

import aiohttp
import yaml

from orchestrator import Cluster

ROUTES = (
    "GET /api/v1/nodes/{node}/proxy/configz",
    "GET /api/v1/nodes/{node}/proxy/podium/v1/images",
    "GET /api/v1/nodes/{node}/proxy/podium/v1/usage",
    "GET /podium/v1/at/{moment}/api/v1/namespaces",
    "GET /podium/v1/chain?path={path}",
    "GET /podium/v1/cluster",
    "GET /podium/v1/faults",
    "GET /podium/v1/history?path={path}",
    "GET /podium/v1/map",
    "GET /podium/v1/problems",
    "GET /podium/v1/profile?seconds=0.01",
    "GET /podium/v1/status",
    "GET /podium/v1/timeline",
    "GET /podium/v1/why?path={path}",
    "GET /ui",
    "POST /podium/v1/advance",
    "POST /podium/v1/faults",
    "POST /podium/v1/links",
    "POST /podium/v1/logout",
    "POST /podium/v1/members",
    "POST /ui/session",
)
"""The routes to request. Add a new route here; a route becomes an entry only if the server serves it."""
PARAMETERS = {"node": "node-1", "moment": "0s", "path": "/api/v1/nodes/node-1"}


def describe_routes(routes: tuple[str, ...] = ROUTES) -> list[str]:
    """Describe those of ``routes`` that the API server serves."""
    with tempfile.TemporaryDirectory() as data_dir, asyncio.Runner(loop_factory=asyncio.new_event_loop) as runner:
        return runner.run(_probe_routes(routes, data_dir))


async def _probe_routes(routes: tuple[str, ...], data_dir: str) -> list[str]:
    entries = []
    async with Cluster(serve=True, data_dir=data_dir, history=True) as cluster:
        kubeconfig = yaml.safe_load(cluster.kubeconfig())
        server, user = kubeconfig["clusters"][0]["cluster"], kubeconfig["users"][0]["user"]
        connector = aiohttp.TCPConnector(ssl=_create_tls_context(server, user))
        async with aiohttp.ClientSession(server["server"], connector=connector) as session:
            for route in routes:
                method, path = route.format(**PARAMETERS).split()
                async with session.request(method, path) as response:
                    # A POST has no body, so a route that exists may reject it as invalid.
                    if response.ok or (method == "POST" and response.status in (400, 422)):
                        entries.append(f"route {route}")
    return entries


def _create_tls_context(server: dict[str, Any], user: dict[str, Any]) -> ssl.SSLContext:
    context = ssl.create_default_context(cadata=base64.b64decode(server["certificate-authority-data"]).decode())
    with tempfile.TemporaryDirectory() as directory:
        credentials = Path(directory, "client.pem")
        credentials.write_bytes(
            b"".join(base64.b64decode(user[f"client-{part}-data"]) for part in ("certificate", "key"))
        )
        context.load_cert_chain(credentials)
    return context
