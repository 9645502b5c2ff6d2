"""An API server that proxies requests to a pod's backend."""

import asyncio
import ssl
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

import aiohttp
from aiohttp import web

from orchestrator.apiserver.admission.plugins import Plugin
from orchestrator.apiserver.config import ServerConfig
from orchestrator.apiserver.streaming.links import MAX_HTML_BYTES
from tests.apiserver.harness import ApiServerHarness, pod, start_api_server
from tests.apiserver.kubelet import StreamKubelet

PODS = "/api/v1/namespaces/default/pods"
LOOPBACK = "127.0.0.1"
LARGE = b'<a href="/echo">' + b" " * MAX_HTML_BYTES


class Backend:
    """An HTTP server in place of a pod's; ``seen`` has the requests that reached it."""

    def __init__(self) -> None:
        self.seen: list[web.BaseRequest] = []
        self.gone = asyncio.Event()

    async def handle(self, request: web.BaseRequest) -> web.StreamResponse:
        self.seen.append(request)
        match request.path:
            case "/echo":
                return web.Response(status=201, body=await request.read(), headers={"X-Method": request.method})
            case "/moved":
                return web.Response(status=302, headers={"Location": "/echo"})
            case "/page":
                return web.Response(text='<a href="/echo">', content_type="text/html")
            case "/large":
                return web.Response(body=LARGE, content_type="text/html")
            case "/stream":
                return await self._echo_chunks(request)
            case "/socket":
                return await self._echo_websocket(request)
            case "/raw":
                return await self._upgrade_to_raw_protocol(request)
            case "/broken":
                return await self._send_truncated_body(request)
        return web.Response(text=f"{request.method} {request.raw_path}")

    async def _echo_chunks(self, request: web.BaseRequest) -> web.StreamResponse:
        """Echo each chunk of the request at once."""
        response = web.StreamResponse()
        await response.prepare(request)
        try:
            async for chunk in request.content.iter_any():
                await response.write(chunk.upper())
            await asyncio.sleep(0 if request.query.get("ends") else 60)
        finally:
            self.gone.set()
        return response

    async def _echo_websocket(self, request: web.BaseRequest) -> web.StreamResponse:
        websocket = web.WebSocketResponse(protocols=("chat",))
        await websocket.prepare(request)
        await websocket.send_str("hello")
        async for message in websocket:
            await websocket.send_bytes(message.data)
        self.gone.set()
        return websocket

    async def _upgrade_to_raw_protocol(self, request: web.BaseRequest) -> web.StreamResponse:
        """Switch to a protocol that sends first and then echoes one line."""
        assert request.transport is not None
        reader = asyncio.StreamReader()
        protocol = asyncio.StreamReaderProtocol(reader)
        request.transport.set_protocol(protocol)
        protocol.connection_made(request.transport)
        request.transport.write(
            b"HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: own/1\r\n\r\nhi\n"
        )
        request.transport.write((await reader.readline()).upper())
        request.transport.close()
        raise ConnectionResetError

    async def _send_truncated_body(self, request: web.BaseRequest) -> web.StreamResponse:
        response = web.StreamResponse(headers={"Content-Length": "10"})
        await response.prepare(request)
        await response.write(b"half")
        assert request.transport is not None
        request.transport.close()
        return response


class PodProxyHarness(NamedTuple):
    session: aiohttp.ClientSession
    api: ApiServerHarness
    backend: Backend
    port: int

    async def text(self, path: str, method: str = "GET", **options: Any) -> tuple[int, str]:
        async with self.session.request(method, path, **options) as response:
            return response.status, await response.text()

    async def refusal(self, path: str) -> tuple[int, str]:
        async with self.session.get(path) as response:
            return response.status, (await response.json())["message"]


@asynccontextmanager
async def run_backend(backend: Backend, tls: ssl.SSLContext | None = None) -> AsyncIterator[int]:
    runner = web.ServerRunner(web.Server(backend.handle, handler_cancellation=True), shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, LOOPBACK, 0, ssl_context=tls).start()
    try:
        yield runner.addresses[0][1]
    finally:
        await runner.cleanup()


@asynccontextmanager
async def start_pod_proxy(
    *plugins: Plugin, authorize: bool = False, tls: ssl.SSLContext | None = None
) -> AsyncIterator[PodProxyHarness]:
    """A cluster with a node of this machine and the running pod ``web``, whose port is that of the backend."""
    backend, config = Backend(), ServerConfig(authorize=authorize)
    async with (
        run_backend(backend, tls) as port,
        start_api_server(config, nodes=lambda name: kubelet, plugins=plugins) as api,
        api.serve_http(config) as api_port,
    ):
        kubelet = await api.system.spawn(StreamKubelet)
        await add_node(api, "here", LOOPBACK)
        await add_pod(api, "web", port)
        async with aiohttp.ClientSession(f"http://{LOOPBACK}:{api_port}") as session:
            yield PodProxyHarness(session, api, backend, port)


async def add_node(api: ApiServerHarness, name: str, address: str, runtime: str = "process://1") -> None:
    status = {
        "addresses": [{"type": "InternalIP", "address": address}],
        "conditions": [{"type": "Ready", "status": "True"}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": 10250}},
        "nodeInfo": {"containerRuntimeVersion": runtime},
    }
    await api.create("nodes", {"metadata": {"name": name}})
    assert (await api.patch("nodes", name, {"status": status}, subresource="status")).code == 200


async def add_pod(api: ApiServerHarness, name: str, port: int, node: str = "here", address: str = LOOPBACK) -> None:
    container = {"name": "c", "image": "nginx", "ports": [{"containerPort": port}]}
    assert (await api.create("pods", pod(name, nodeName=node, containers=[container]))).code == 201
    status = {"phase": "Running", "podIP": address, "podIPs": [{"ip": address}]} if address else {"phase": "Pending"}
    assert (await api.patch("pods", name, {"status": status}, subresource="status")).code == 200
