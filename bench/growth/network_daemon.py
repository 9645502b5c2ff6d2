"""A daemon that installs rules in the kernel, and the checks of their effect. Only for axes with ``needs_root``."""

import asyncio
import socket
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from pathlib import Path
from typing import NamedTuple

import aiohttp
from aiohttp import web

from bench.growth.network_objects import ADDRESSES, BACKEND_PORT, NAMESPACE, get_address, get_host_and_path
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.client import Client
from orchestrator.client.errors import TransportError
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import SERVICEACCOUNTS, SERVICES
from orchestrator.client.kubeconfig import load_kubeconfig

TIMEOUT_SECONDS = 120.0
FIRST_POLL_SECONDS, MAX_POLL_SECONDS = 0.02, 0.5
PREPARE_NETWORK = f"""
    mount -t sysfs sysfs /sys
    mount -t tmpfs tmpfs /run
    ip link add endpoints type bridge
    ip address add {ADDRESSES[1]}/{ADDRESSES.prefixlen} dev endpoints
    ip link set endpoints up
    ip route add local {ADDRESSES} dev lo
"""
"""Hides other daemons, gives the pods a bridge, and lets one server answer at the addresses of all endpoints."""


async def poll[T](read: Callable[[], Awaitable[T]]) -> T:
    """Wait until ``read`` succeeds and returns a true value."""
    seconds = FIRST_POLL_SECONDS
    async with asyncio.timeout(TIMEOUT_SECONDS):
        while True:
            await asyncio.sleep(seconds)
            with suppress(OSError, aiohttp.ClientError, StatusError, TransportError):
                if result := await read():
                    return result
            seconds = min(2 * seconds, MAX_POLL_SECONDS)


class NetworkDaemon(NamedTuple):
    pid: int
    client: Client
    session: aiohttp.ClientSession

    async def get_cluster_ip(self, name: str, namespace: str = NAMESPACE) -> str:
        return str((await self.client.get(SERVICES, name, namespace))["spec"]["clusterIP"])

    async def wait_for_endpoint(self, cluster_ip: str, endpoint: int) -> None:
        async def is_reached() -> bool:
            async with self.session.get(f"http://{cluster_ip}/", headers={"Connection": "close"}) as response:
                return await response.text() == get_address(endpoint)

        await poll(is_reached)

    async def request_route(self, router_address: str, number: int) -> bool:
        """Returns whether a backend has answered."""
        host, path = get_host_and_path(number)
        async with self.session.get(f"http://{router_address}{path}", headers={"Host": host}) as response:
            await response.read()
            return response.status == 200


@asynccontextmanager
async def start_network_daemon() -> AsyncIterator[NetworkDaemon]:
    if "endpoints" not in dict(socket.if_nameindex()).values():
        await asyncio.to_thread(subprocess.run, ["sh", "-ec", PREPARE_NETWORK], check=True)
    async with AsyncExitStack() as stack:
        backend = web.ServerRunner(web.Server(_report_own_address))
        await backend.setup()
        stack.push_async_callback(backend.cleanup)
        await web.TCPSite(backend, port=BACKEND_PORT).start()
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        options = ("--runtime", "process", "--listen", "127.0.0.1:0", "--data-dir", folder)
        process = await asyncio.create_subprocess_exec(
            sys.executable,
            "-m",
            "orchestrator.cli.main",
            "up",
            *options,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        stack.push_async_callback(process.wait)
        stack.callback(process.terminate)
        kubeconfig = Path(folder) / "kubeconfig"
        await poll(lambda: asyncio.to_thread(lambda: kubeconfig.exists() or process.returncode is not None))
        assert process.returncode is None, f"the daemon has ended with the status {process.returncode}"
        transport = HttpTransport(load_kubeconfig(kubeconfig))
        stack.push_async_callback(transport.close)
        client = Client(transport)
        await poll(lambda: client.get(SERVICEACCOUNTS, "default", NAMESPACE))
        yield NetworkDaemon(process.pid, client, await stack.enter_async_context(aiohttp.ClientSession()))


async def _report_own_address(request: web.BaseRequest) -> web.Response:
    return web.Response(text=request.get_extra_info("sockname")[0])


async def wait_for_element(table_prefix: str, lookup: str, text: str) -> None:
    """Wait until the listing of a map in one of the daemon's tables has this text."""

    async def run_nft(*arguments: str) -> str:
        process = await asyncio.create_subprocess_exec(
            "nft", *arguments, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL
        )
        return (await process.communicate())[0].decode()

    async def has_text() -> bool:
        tables = [word for word in (await run_nft("list", "tables")).split() if word.startswith(table_prefix)]
        return bool(tables) and text in await run_nft("list", "map", "inet", tables[0], lookup)

    await poll(has_text)
