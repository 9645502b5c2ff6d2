"""The WebSocket example of the guide, on three uvicorn processes with PostgreSQL."""

import asyncio
import os
import re
import signal
import socket
import subprocess
import sys
from contextlib import AsyncExitStack
from pathlib import Path

import aiohttp
import pytest

from tests.actors.durable import postgres
from tests.actors.durable.postgres import url  # noqa: F401
from tests.e2e.binaries import needs_program

pytestmark = [pytest.mark.slow, pytest.mark.real_loop, needs_program("initdb", postgres.find_binary)]

GUIDE = Path(__file__).parents[3] / "docs/guides/actors-in-services.md"


class Worker:
    """A server with one browser. Each server has its own port, so that the test decides which one it uses."""

    async def start(self, stack, session, folder, database):
        environment = os.environ | {"DATABASE_URL": database, "SECRET": "sixteen-random-bytes"}
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.url = f"http://127.0.0.1:{listener.getsockname()[1]}/polls/lunch"
            command = [sys.executable, "-m", "uvicorn", "polls:app", "--fd", str(listener.fileno())]
            self.process = await asyncio.to_thread(
                subprocess.Popen, command, cwd=folder, env=environment, pass_fds=[listener.fileno()]
            )
        stack.callback(self.process.wait)
        stack.callback(self.process.kill)
        self.browser = await session.ws_connect(self.url)
        self.first_count = await self.browser.receive_json()
        return self


async def test_every_browser_sees_every_vote_through_a_rolling_restart_and_a_kill(url, tmp_path):  # noqa: F811
    section = GUIDE.read_text().partition("### WebSockets and several workers")[2]
    (tmp_path / "polls.py").write_text(re.search(r"```python\n(.*?)```", section, re.DOTALL)[1])
    async with AsyncExitStack() as stack, aiohttp.ClientSession() as session:
        workers, votes = [await Worker().start(stack, session, tmp_path, url) for _ in range(3)], 0
        for ending in (signal.SIGKILL, signal.SIGTERM, signal.SIGTERM, signal.SIGTERM):  # The first holds both keys.
            leaving = workers.pop(0)
            leaving.process.send_signal(ending)
            await leaving.browser.receive()
            await asyncio.to_thread(leaving.process.wait)
            workers.append(await Worker().start(stack, session, tmp_path, url))
            assert workers[-1].first_count == votes
            for worker in workers:
                votes += 1
                async with session.post(worker.url) as response:
                    assert await response.json() == votes
                assert [await other.browser.receive_json(timeout=60.0) for other in workers] == [votes] * 3
        for worker in workers:
            await worker.browser.close()
