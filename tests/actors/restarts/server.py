"""One process of a real rolling restart: ``python -m tests.actors.restarts.server URL SCHEMA NAME FIRST_NUMBER``.

Its clients send messages until SIGTERM, and print a line for each. This module must also run with the last release.
"""

import asyncio
import itertools
import random
import sys

from actors import ActorError, Keyed, Secret, System
from actors.durable.postgres import PostgresStore
from tests.actors.restarts.accounts import KEYS, Account, Book, Locate, Note

SECRET = Secret(b"the systems of a rolling restart")
CLIENTS = 4
ASK_SECONDS = 60.0
LEASE_SECONDS = 300.0
"""Longer than an ask, so that the asks for a key fail if a stop does not release it."""


async def run_client(accounts, numbers, closing):
    while not closing.is_set():
        key = random.choice(KEYS)
        account = accounts.of(key)
        try:
            await account.tell(Note(number := next(numbers)))
            print("told", key, number, flush=True)
            number = await account.ask(Book(next(numbers), random.choice((0.0, 0.01))), ASK_SECONDS)
            print("answered", key, number, flush=True)
            print("holder", key, await account.ask(Locate(), ASK_SECONDS), flush=True)
        except ActorError as error:
            print("failed", key, error, flush=True)


async def serve(url, schema, name, first_number):
    async with System(name, store=PostgresStore(url, schema, lease_seconds=LEASE_SECONDS)) as system:
        await system.listen("tcp://127.0.0.1:0", SECRET)
        accounts = await system.spawn(Keyed(Account), name="accounts")
        numbers, closing = itertools.count(int(first_number)), asyncio.Event()
        clients = asyncio.gather(*(run_client(accounts, numbers, closing) for _ in range(CLIENTS)))
        await system.until_signal()
        closing.set()
        await clients


if __name__ == "__main__":
    asyncio.run(serve(*sys.argv[1:]))
