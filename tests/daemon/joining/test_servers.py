"""The API servers to which a joined node fails over."""

import asyncio

import pytest
from aiohttp import web

from actors import Actor, System
from orchestrator.apiserver.bootstrap.endpoints import ServerAddress, build_api_endpoints
from orchestrator.client.https import HttpTransport
from orchestrator.client.kinds import PODS
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.protocol import Request, Verb
from orchestrator.client.requests import list_
from orchestrator.daemon.joining.servers import MAX_DISCOVERED, list_server_urls, merge_server_urls
from orchestrator.store.protocol import WatchEnded, WatchFrame
from tests.controllers.views import view
from tests.support.polling import wait_until


def test_a_node_on_another_machine_learns_all_servers_except_those_on_the_loopback():
    servers = [ServerAddress(6443, "10.0.0.1"), ServerAddress(7443, "fd00::2"), ServerAddress(6443, "127.0.0.1")]
    slices = [view(obj) for obj in build_api_endpoints(servers)[1:]]
    assert list_server_urls(slices, on_loopback=False) == ["https://10.0.0.1:6443", "https://[fd00::2]:7443"]


def test_former_servers_are_remembered_after_the_live_servers_up_to_a_limit():
    former_urls = [f"https://former-{number}" for number in range(MAX_DISCOVERED)]
    assert merge_server_urls(["https://live"], former_urls) == ("https://live", *former_urls[:-1])


class FrameRecorder(Actor):
    def __init__(self, frames):
        self._frames = frames

    async def receive(self, message: WatchFrame) -> None:
        self._frames.append(message)


async def serve_without_majority(request):
    """Keeps watches open and silent, and refuses all other requests."""
    if "watch" not in request.query:
        return web.json_response({"kind": "Status", "code": 503}, status=503)
    await web.StreamResponse().prepare(request)
    return await asyncio.Future()


@pytest.mark.real_loop
async def test_the_watches_at_a_server_end_when_the_node_turns_to_another():
    runner = web.ServerRunner(web.Server(serve_without_majority, handler_cancellation=True))
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    url, frames, listing = f"http://127.0.0.1:{runner.addresses[0][1]}", [], list_(PODS, "")
    transport = HttpTransport(ClusterAccess(url))
    try:
        async with System() as system:
            await transport.watch(
                Request(Verb.WATCH, listing.target), await system.spawn(FrameRecorder, frames), "pods"
            )
            transport.replace_fallback_servers([url, f"{url}/other"])
            assert (await transport.request(listing)).code == 503
            assert transport.access.server == f"{url}/other"
            await wait_until(lambda: any(isinstance(frame, WatchEnded) for frame in frames))
    finally:
        await transport.close()
        await runner.cleanup()
