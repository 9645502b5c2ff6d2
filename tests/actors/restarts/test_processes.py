"""Processes that share a real PostgreSQL are restarted with SIGTERM while they are under load."""

import asyncio
import os
import subprocess
import sys
from collections import defaultdict
from contextlib import ExitStack

import pytest

from actors import Keyed, System
from tests.actors.durable import postgres
from tests.actors.durable.postgres import url  # noqa: F401
from tests.actors.encoding.release_trees import CURRENT_TREE, trees  # noqa: F401
from tests.actors.restarts.accounts import KEYS, Account, ListEntries, check_entries
from tests.e2e.binaries import needs_program
from tests.support.polling import wait_until

pytest.importorskip("asyncpg")
from actors.durable.postgres import PostgresStore

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.real_loop,
    pytest.mark.slow,
    needs_program("initdb", postgres.find_binary),
]
RESTARTS = 20
NUMBERS = 1_000_000
"""The messages that one process can send."""
WAIT_SECONDS = 120.0


class Server:
    def __init__(self, command, tree, output):
        self.output = output
        environment = {**os.environ, "PYTHONPATH": f"{tree}{os.pathsep}{CURRENT_TREE}"}
        with output.open("wb") as file:
            self.process = subprocess.Popen(command, cwd=tree, env=environment, stdout=file)

    def read_lines(self, kind):
        lines = [line.split() for line in self.output.read_text().splitlines(keepends=True) if line.endswith("\n")]
        return [line[1:] for line in lines if line[0] == kind]

    async def wait_for_answers(self):
        count = len(self.read_lines("answered")) + 30
        await wait_until(lambda: len(self.read_lines("answered")) >= count, timeout_seconds=WAIT_SECONDS)

    async def terminate(self):
        self.process.terminate()
        assert await asyncio.to_thread(self.process.wait) == 0

    def kill(self):
        self.process.kill()
        self.process.wait()


class Deployment(ExitStack):
    def __init__(self, database_url, schema, folder):
        super().__init__()
        self.url, self.schema, self.folder = database_url, schema, folder
        self.servers = []

    async def start(self, name, tree=CURRENT_TREE):
        number = len(self.servers)
        arguments = [self.url, self.schema, name, str(number * NUMBERS + 1)]
        command = [sys.executable, "-m", "tests.actors.restarts.server", *arguments]
        self.servers.append(server := Server(command, tree, self.folder / str(number)))
        self.callback(server.kill)
        await server.wait_for_answers()
        return server

    def collect_numbers(self, *kinds):
        numbers = defaultdict(list)
        for key, number in (line for server in self.servers for kind in kinds for line in server.read_lines(kind)):
            numbers[key].append(int(number))
        return numbers

    async def load_entries(self):
        async with System("reader", store=PostgresStore(self.url, self.schema)) as system:
            accounts = await system.spawn(Keyed(Account), name="accounts")
            return {key: await accounts.of(key).ask(ListEntries(), WAIT_SECONDS) for key in KEYS}


async def test_twenty_restarts_by_sigterm_fail_no_ask_and_lose_no_tell(url, tmp_path):  # noqa: F811
    """SEMANTICS 24.6"""
    with Deployment(url, "rolling", tmp_path) as deployment:
        running = {name: await deployment.start(name) for name in "abc"}
        for name in ("abc" * RESTARTS)[:RESTARTS]:
            await running[name].terminate()
            running[name] = await deployment.start(name)
        for server in running.values():
            await server.terminate()
        assert [line for server in deployment.servers for line in server.read_lines("failed")] == []
        stored = await deployment.load_entries()
        check_entries(deployment.collect_numbers("told", "answered"), stored)
        print(f"{sum(map(len, stored.values()))} messages")


@pytest.mark.parametrize(("first", "second"), [("release", "current"), ("current", "release")])
async def test_systems_of_both_versions_forward_asks_and_take_over_keys(url, trees, tmp_path, first, second):  # noqa: F811
    with Deployment(url, tmp_path.name, tmp_path) as deployment:
        holder = await deployment.start("a", trees[first])
        successor = await deployment.start("b", trees[second])
        assert "a" in {node for _, node in successor.read_lines("holder")}
        await holder.terminate()
        await successor.wait_for_answers()
        await successor.terminate()
        assert successor.read_lines("holder")[-1][1] == "b"
        stored = await deployment.load_entries()
        for key, answered in deployment.collect_numbers("answered").items():
            assert len(stored[key]) == len(set(stored[key]))
            assert set(answered) <= set(stored[key])
