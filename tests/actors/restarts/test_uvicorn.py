"""Three uvicorn workers on a real PostgreSQL serve streams and asks of five seconds through rolling deploys."""

import asyncio
import itertools
import os
import random
import socket
import subprocess
import sys
from collections import Counter, defaultdict
from contextlib import AsyncExitStack

import aiohttp
import pytest

from tests.actors.durable import postgres
from tests.actors.durable.postgres import url  # noqa: F401
from tests.actors.encoding.release_trees import CURRENT_TREE, trees  # noqa: F401
from tests.e2e.binaries import needs_program

pytest.importorskip("asyncpg")

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.real_loop,
    pytest.mark.slow,
    needs_program("initdb", postgres.find_binary),
]
KINDS = ("stream", "later", "handler")


class Service(AsyncExitStack):
    """The workers, a load balancer, and its clients."""

    def __init__(self, database_url, schema):
        super().__init__()
        self.environment = {**os.environ, "DATABASE_URL": database_url, "SCHEMA": schema}
        self.workers = {}
        self.numbers = itertools.count()
        self.outcomes = defaultdict(Counter)
        self.booked = defaultdict(set)
        self.is_closing = False
        self.deploys = 0
        self.failing_deploys = set()

    async def start_worker(self, tree):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            command = [sys.executable, "-m", "uvicorn", "tests.actors.restarts.web:app", "--log-level", "warning"]
            process = await asyncio.to_thread(
                subprocess.Popen,
                [*command, "--fd", str(listener.fileno())],
                cwd=tree,
                env={**self.environment, "PYTHONPATH": f"{tree}{os.pathsep}{CURRENT_TREE}"},
                pass_fds=[listener.fileno()],
            )
            address = f"http://127.0.0.1:{listener.getsockname()[1]}"
        self.callback(process.wait)
        self.callback(process.kill)
        await self.fetch("entries/probe", address)
        return address, process

    async def fetch(self, path, address=None):
        async with aiohttp.request("GET", f"{address or random.choice(list(self.workers))}/{path}") as response:
            return await response.json()

    async def send(self, kind, key):
        outcome = await self.fetch(f"{kind}/{key}/{(number := next(self.numbers))}")
        self.outcomes[key.rstrip("0123")][outcome] += 1
        if outcome != "complete":
            self.failing_deploys.add(self.deploys)
        elif kind != "stream":
            self.booked[key].add(number)

    async def send_with_pauses(self, kind, key):
        while not self.is_closing:
            await self.send(kind, key)
            await asyncio.sleep(random.uniform(0.2, 1.0))

    async def send_overlapping(self, kind, key):
        async with asyncio.TaskGroup() as group:
            while not self.is_closing:
                group.create_task(self.send(kind, key))
                await asyncio.sleep(4.5 if kind == "handler" else 2.0)

    async def deploy(self, versions, *, has_busy_keys):
        """Start three workers of the first version, and replace them one by one with those of each further version."""
        self.workers.update(await asyncio.gather(*(self.start_worker(versions[0]) for _ in range(3))))
        async with asyncio.TaskGroup() as clients:
            for kind in KINDS:
                for number in range(4):
                    clients.create_task(self.send_with_pauses(kind, f"paused-{kind}{number}"))
                if has_busy_keys:
                    clients.create_task(self.send_overlapping(kind, f"busy-{kind}"))
            for tree in versions[1:]:
                successors = await asyncio.gather(*(self.start_worker(tree) for _ in range(3)))
                self.deploys += 1
                for address, process in successors:
                    old = self.workers.pop(next(iter(self.workers)))
                    self.workers[address] = process
                    await asyncio.sleep(1.0)  # The old worker reads the requests that are under way.
                    old.terminate()
                    await asyncio.to_thread(old.wait)
            self.is_closing = True
        print({key: dict(outcomes) for key, outcomes in sorted(self.outcomes.items())})
        for key, booked in self.booked.items():
            stored = await self.fetch(f"entries/{key}")
            assert len(stored) == len(set(stored))
            assert booked <= set(stored)

    def list_failing_keys(self):
        return [key for key, outcomes in self.outcomes.items() if outcomes.keys() != {"complete"}]


async def test_three_rolling_deploys_cut_only_later_replies_that_overlap_without_a_pause(url):  # noqa: F811
    """SEMANTICS 24.10"""
    async with Service(url, "deploys") as service:
        await service.deploy([CURRENT_TREE] * 4, has_busy_keys=True)
        assert service.list_failing_keys() in ([], ["busy-later"])


async def test_an_upgrade_and_a_rollback_lose_and_repeat_no_ask(url, trees):  # noqa: F811
    async with Service(url, "versions") as service:
        await service.deploy([trees["release"], trees["current"], trees["release"]], has_busy_keys=False)
        assert service.failing_deploys <= {1}, "only the workers of the release may cut their work"
        assert all(outcomes.keys() <= {"complete", "Down"} for outcomes in service.outcomes.values())
