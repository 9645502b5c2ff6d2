"""The bank of ``bench.actors.transfers`` on Podium's actors: ``podium_bank.py FILE_OR_URL``."""

import asyncio
import sys
from typing import Any

from aiohttp import web

from actors import Actor, Ask, Durable, Keyed, System, Tell


class Credit(Tell):
    amount: int


class Transfer(Ask[int]):
    to: str


class Balance(Ask[int]):
    pass


class Account(Actor):
    balance: Durable[int] = 0

    def __init__(self, owner: str) -> None:
        self.owner = owner

    async def receive(self, message: Credit | Transfer | Balance) -> int:
        match message:
            case Credit(amount):
                self.balance += amount
            case Transfer(to):
                self.balance -= 1
                self.context.post(self.context.system.ref("accounts").of(to), Credit(1))
        return self.balance


async def serve(store: Any) -> None:
    if store.startswith("postgresql:"):
        from actors.durable.postgres import PostgresStore

        store = PostgresStore(store)
    async with System(store=store) as system:
        accounts = await system.spawn(Keyed(Account), name="accounts")

        async def handle(request: web.Request) -> web.Response:
            message = Balance() if request.match_info["operation"] == "get" else Transfer(await request.json())
            return web.json_response(await accounts.of(request.match_info["account"]).ask(message, 60.0))

        application = web.Application()
        application.router.add_post("/Account/{account}/{operation}", handle)
        await (runner := web.AppRunner(application, access_log=None)).setup()
        await web.TCPSite(runner, "127.0.0.1", 8080).start()
        await system.until_signal()


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1]))
