import asyncio

import aiohttp
import pytest
from aiohttp import web

from orchestrator.http.server import DualProtocolServer

pytestmark = pytest.mark.real_loop


@pytest.mark.parametrize("has_begun", [False, True])
async def test_a_client_that_leaves_before_the_end_of_the_response_is_no_error(
    caplog: pytest.LogCaptureFixture, has_begun: bool
) -> None:
    answered = asyncio.Event()

    async def handle(request: web.BaseRequest) -> web.StreamResponse:
        response = web.StreamResponse()
        if has_begun:
            await response.prepare(request)
        assert request.transport is not None
        request.transport.abort()  # as when a write fails: the handler is cancelled only in the next turn of the loop
        answered.set()
        await response.prepare(request)
        await response.write(b"late")
        return response

    runner = web.ServerRunner(DualProtocolServer(handle), shutdown_timeout=0.1)
    await runner.setup()
    await web.TCPSite(runner, "127.0.0.1", 0).start()
    async with aiohttp.ClientSession() as session:
        with pytest.raises(aiohttp.ClientError):
            async with session.get(f"http://127.0.0.1:{runner.addresses[0][1]}/") as response:
                await response.read()
    await answered.wait()
    await runner.cleanup()
    assert caplog.messages == []
