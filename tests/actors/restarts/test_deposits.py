"""Three uvicorn workers on PostgreSQL take deposits from clients that retry, through kills and a rolling deploy."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
from collections import defaultdict
from contextlib import contextmanager, suppress

import aiohttp
import pytest

from tests.actors.durable import postgres
from tests.actors.durable.postgres import url  # noqa: F401
from tests.actors.remoting.processes import is_running
from tests.e2e.binaries import needs_program
from tests.support.polling import wait_until

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.slow,
    pytest.mark.real_loop,
    needs_program("initdb", postgres.find_binary),
]

DEPOSITS = 10_000
ACCOUNTS = 5
CLIENTS = 32
WAIT_SECONDS = 600.0


@contextmanager
def run_uvicorn(database):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        options = ["--fd", str(listener.fileno()), "--workers", "3", "--timeout-worker-healthcheck", "120"]
        server = subprocess.Popen(
            [sys.executable, "-m", "uvicorn", "tests.actors.restarts.deposits:app", "--no-access-log", *options],
            env=os.environ | {"DATABASE_URL": database},
            pass_fds=[listener.fileno()],
            start_new_session=True,
        )
        try:
            yield server, f"http://127.0.0.1:{listener.getsockname()[1]}"
        finally:
            os.killpg(server.pid, signal.SIGKILL)
            server.wait()


class Clients:
    """They keep repeating a deposit above ``limit``, so that the load lasts until the last fault."""

    def __init__(self, session):
        self.session, self.numbers, self.limit = session, iter(range(1, DEPOSITS + 1)), DEPOSITS
        self.balances, self.workers, self.done, self.retries = defaultdict(dict), {}, 0, 0

    async def post(self, account, **query):
        while True:
            with suppress(aiohttp.ClientError):
                async with self.session.post(f"/{account}", params=query) as response:
                    if response.status != 503:
                        assert response.status == 200, await response.text()
                        balance, worker = await response.json()
                        self.workers[worker] = self.done
                        return balance
            self.retries += 1
            await asyncio.sleep(0.05)

    async def deposit(self):
        for number in self.numbers:
            account = number % ACCOUNTS
            balance = self.balances[account][number] = await self.post(account, amount=number, id=number)
            while number > self.limit:
                assert await self.post(account, amount=number, id=number) == balance
            self.done += 1

    async def wait_for_deposits(self, count):
        await wait_until(lambda: self.done >= count, timeout_seconds=WAIT_SECONDS)


async def disturb(server, clients):
    for count in (1000, 2500, 4000):
        await clients.wait_for_deposits(count)
        os.kill(max(filter(is_running, clients.workers), key=clients.workers.get), signal.SIGKILL)
    await clients.wait_for_deposits(6000)
    old_workers = list(clients.workers)
    server.send_signal(signal.SIGHUP)
    await wait_until(lambda: not any(map(is_running, old_workers)), timeout_seconds=WAIT_SECONDS)
    clients.limit = DEPOSITS


async def test_the_sum_of_ten_thousand_retried_deposits_is_exact(url):  # noqa: F811
    """SEMANTICS 22.24"""
    with run_uvicorn(url) as (server, address):
        async with aiohttp.ClientSession(address, connector=aiohttp.TCPConnector(force_close=True)) as session:
            clients = Clients(session)
            clients.limit = DEPOSITS - 1000
            await asyncio.gather(disturb(server, clients), *(clients.deposit() for _ in range(CLIENTS)))
            totals = [await clients.post(account) for account in range(ACCOUNTS)]
    print(f"{clients.retries} retries, {len(clients.workers)} processes, totals {totals}")
    assert sum(totals) == DEPOSITS * (DEPOSITS + 1) // 2
    for balances in clients.balances.values():  # Each reply is the balance after its own deposit.
        order = sorted(balances, key=balances.get)
        assert [balances[number] - number for number in order] == [0, *map(balances.get, order[:-1])]
    assert clients.retries > 0
