"""The guide's endpoint streams to an HTTP client, and a client that disconnects closes the actor's iterator."""

import asyncio
import gc
import re
import socket
import sys
import types
from contextlib import asynccontextmanager
from pathlib import Path

import aiohttp
import pytest
import uvicorn

from actors import Keyed
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

GUIDE = Path(__file__).parents[2] / "docs/guides/actors-in-services.md"


@pytest.fixture(autouse=True)
def keep_the_store_in_a_temporary_directory(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


async def pass_on(request, call_next):
    return await call_next(request)


@asynccontextmanager
async def serve_guide(monkeypatch, has_middleware):
    """Yields the application's state, and the address of a chat. No garbage collection closes an iterator."""
    service = types.ModuleType("chats_of_the_guide")
    monkeypatch.setitem(sys.modules, service.__name__, service)
    for block in re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)[:2]:
        exec(block.partition("\nasync with ")[0], vars(service))
    if has_middleware:
        service.app.middleware("http")(pass_on)
    server, state = uvicorn.Server(uvicorn.Config(service.app, log_config=None, ws="none")), service.app.state
    with socket.create_server(("127.0.0.1", 0)) as listener:
        serving = asyncio.create_task(server.serve([listener]))
        gc.disable()
        try:
            await wait_until(lambda: server.started)
            state.chats = await state.system.spawn(Keyed(service.Chat), name="chats")
            yield state, f"http://127.0.0.1:{listener.getsockname()[1]}/chats/ann"
        finally:
            gc.enable()
            server.should_exit = True
            await serving


@pytest.mark.parametrize("has_middleware", [False, True])
async def test_a_browser_gets_each_word_at_once_and_its_disconnect_ends_the_stream(monkeypatch, has_middleware):
    """SEMANTICS 8.14"""
    async with serve_guide(monkeypatch, has_middleware) as (state, address):
        async with aiohttp.ClientSession() as browser, browser.get(address, params={"prompt": "a " * 3000}) as page:
            assert await page.content.readuntil(b"\n\n") == b'data: "ann"\n\n'
            assert state.system.statistics_of(state.chats.of("ann")).tasks == 1
        await wait_until(lambda: not state.system.statistics_of(state.chats.of("ann")).tasks)


@pytest.mark.parametrize("has_middleware", [False, True])
async def test_the_status_tells_whether_the_stream_has_opened(monkeypatch, has_middleware):
    async with serve_guide(monkeypatch, has_middleware) as (state, address), aiohttp.ClientSession() as browser:

        async def fetch(prompt):
            async with browser.get(address, params={"prompt": prompt}) as page:
                return page.status, await page.text()

        assert await fetch("hi") == (200, 'data: "ann"\n\ndata: "said"\n\ndata: "hi"\n\n')
        assert await fetch("") == (422, '{"detail":"empty"}')
        await state.system.stop_actor(state.chats)
        assert (await fetch("hi"))[0] == 503
