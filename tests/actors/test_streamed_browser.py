"""The guide's endpoint streams to an HTTP client, and a client that disconnects closes the actor's iterator."""

import asyncio
import re
import socket
import sys
import types
from pathlib import Path

import aiohttp
import pytest
import uvicorn

from actors import Keyed
from tests.support.polling import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.real_loop]

GUIDE = Path(__file__).parents[2] / "docs/guides/actors-in-services.md"


async def test_a_browser_gets_each_word_at_once_and_its_disconnect_ends_the_stream(monkeypatch):
    """SEMANTICS 8.14"""
    service = types.ModuleType("chats_of_the_guide")
    monkeypatch.setitem(sys.modules, service.__name__, service)
    for block in re.findall(r"```python\n(.*?)```", GUIDE.read_text(), re.DOTALL)[:2]:
        exec(block.partition("\nasync with ")[0], vars(service))
    server, state = uvicorn.Server(uvicorn.Config(service.app, log_config=None, ws="none")), service.app.state
    with socket.create_server(("127.0.0.1", 0)) as listener:
        address = f"http://127.0.0.1:{listener.getsockname()[1]}/chats/ann"
        serving = asyncio.create_task(server.serve([listener]))
        try:
            await wait_until(lambda: server.started)
            state.chats = await state.system.spawn(Keyed(service.Chat), name="chats")
            async with aiohttp.ClientSession() as browser, browser.get(address, params={"prompt": "a " * 3000}) as page:
                assert await page.content.readuntil(b"\n\n") == b'data: "ann"\n\n'
                assert state.system.statistics_of(state.chats.of("ann")).tasks == 1
            await wait_until(lambda: not state.system.statistics_of(state.chats.of("ann")).tasks)
        finally:
            server.should_exit = True
            await serving
