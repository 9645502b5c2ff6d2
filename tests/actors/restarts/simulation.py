"""Seeded rolling restarts of three systems under load.

The systems share a store, and packets take 0 to 50 ms. No ask may fail within its default timeout, and every ask and
tell must be handled exactly once. A system finishes the requests of its own clients before it stops, as a web server
does, while the other systems keep sending. Each seed also runs the scenario of ``rooms``.
"""

import asyncio
import itertools
import logging
import random
from collections import defaultdict
from contextlib import AsyncExitStack

from actors import ActorError, Keyed, Secret, System
from actors.testing import MemoryNetwork, SharedMemoryStore, run
from tests.actors.restarts.accounts import KEYS, Account, Book, ListEntries, Note, check_entries
from tests.actors.restarts.rooms import restart_rooms

SECRET = Secret(b"the systems of a rolling restart")
HOSTS = ("a", "b", "c")
CLIENTS = 3
ROUNDS = 2
MAX_DELAY_SECONDS = 0.05
MAX_STOP_SECONDS = 4.0
"""No step of a stop may end by its deadline."""


class UnevenStore(SharedMemoryStore):
    def __init__(self, chance):
        super().__init__()
        self.chance = chance
        self.longest = chance.choice((0.001, 0.01, MAX_DELAY_SECONDS))

    def delay(self):
        return self.chance.uniform(0.0, self.longest)


class Deployment:
    def __init__(self, seed):
        self.chance = chance = random.Random(f"restarts/{seed}")
        self.store = UnevenStore(chance)
        self.network = MemoryNetwork(seed, delay=(0.0, chance.choice((0.0, 0.005, 0.02, MAX_DELAY_SECONDS))))
        self.drain_seconds = chance.choice((0.0, 0.0, 0.3))
        self.keeps_names = chance.random() < 0.5
        self.numbers = itertools.count(1)
        self.sent = defaultdict(list)
        self.failures = []
        self.servers = {}

    async def start(self, host):
        number, stack = next(self.numbers), AsyncExitStack()
        name = host if self.keeps_names else f"{host}{number}"
        network = self.network.host(host)
        system = System(name, seed=number, store=self.store, network=network, drain_seconds=self.drain_seconds)
        await stack.enter_async_context(system)
        await system.listen(f"tcp://{host}:1", SECRET)
        await asyncio.sleep(self.chance.choice((0.0, 0.1)))
        accounts = await system.spawn(Keyed(Account), name="accounts")
        closing = asyncio.Event()
        clients = asyncio.gather(*(self.run_client(accounts, closing) for _ in range(CLIENTS)))
        self.servers[host] = stack, accounts, closing, clients

    async def stop_clients(self, host):
        _, _, closing, clients = self.servers[host]
        closing.set()
        await clients

    async def stop(self, host):
        await self.stop_clients(host)
        loop = asyncio.get_running_loop()
        started_at = loop.time()
        await self.servers.pop(host)[0].aclose()
        if loop.time() - started_at > MAX_STOP_SECONDS:
            self.failures.append(f"the stop of {host} took {loop.time() - started_at:.1f} s")

    async def run_client(self, accounts, closing):
        chance = self.chance
        while not closing.is_set():
            key = chance.choice(KEYS)
            if chance.random() < 0.3:
                self.sent[key].append(number := next(self.numbers))
                await accounts.of(key).tell(Note(number))
            self.sent[key].append(number := next(self.numbers))
            # Only higher keys are asked, so that the asks form no cycle.
            also = chance.choice([*KEYS[KEYS.index(key) + 1 :], *[""] * 16])
            self.sent[also].append(-number)
            try:
                book = Book(number, chance.choice((0.0, 0.02, 0.05)), chance.random() < 0.2, also)
                assert await accounts.of(key).ask(book) == number, "an answer to another ask"
            except ActorError as error:
                self.failures.append(f"{type(error).__name__}: {error}")
            await asyncio.sleep(chance.uniform(0.0, 0.05))


async def restart_under_load(seed):
    deployment = Deployment(seed)
    for host in HOSTS:
        await deployment.start(host)
    for host in HOSTS * ROUNDS:
        await asyncio.sleep(deployment.chance.uniform(0.0, 0.5))
        await deployment.stop(host)
        await asyncio.sleep(deployment.chance.choice((0.0, 0.2)))
        await deployment.start(host)
    for host in HOSTS:
        await deployment.stop_clients(host)
    await asyncio.sleep(1.0)
    accounts = deployment.servers["a"][1]
    stored = {key: await accounts.of(key).ask(ListEntries()) for key in KEYS}
    await asyncio.gather(*map(deployment.stop, HOSTS))
    assert not deployment.failures, f"{len(deployment.failures)} failures, the first: {deployment.failures[0]}"
    check_entries(deployment.sent, stored)
    return sum(map(len, stored.values()))


def prepare_process():
    logging.disable(logging.CRITICAL)


def run_seed(seed):
    return {
        "handled messages": run(restart_under_load(seed), seed=seed),
        "publications": run(restart_rooms(seed), seed=seed),
    }
