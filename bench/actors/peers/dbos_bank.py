"""The bank of ``bench.actors.transfers`` as a workflow of DBOS with two transactions: ``dbos_bank.py URL``."""

import asyncio
import sys

from aiohttp import web
from dbos import DBOS, AsyncSQLAlchemyDatasource
from sqlalchemy import text

CREATE = text("CREATE TABLE accounts (name text PRIMARY KEY, balance bigint)")
ADD = text(
    "INSERT INTO accounts VALUES (:name, :amount)"
    " ON CONFLICT (name) DO UPDATE SET balance = accounts.balance + :amount RETURNING balance"
)
READ = text("SELECT balance FROM accounts WHERE name = :name")


async def serve(url: str) -> None:
    url = url.replace("@/", "@localhost/")  # DBOS requires a host. The socket's folder in the query takes precedence.
    DBOS(config={"name": "bank", "system_database_url": url, "log_level": "ERROR"})
    source = await AsyncSQLAlchemyDatasource.create(url, {"pool_size": 32})
    async with source.engine.begin() as connection:
        await connection.execute(CREATE)

    @source.transaction(isolation_level="READ COMMITTED")
    async def add(name: str, amount: int) -> int:
        return int(await source.sql_session().scalar(ADD, {"name": name, "amount": amount}))

    @DBOS.workflow()
    async def transfer(name: str, to: str) -> int:
        balance: int = await add(name, -1)
        await add(to, 1)
        return balance

    async def handle(request: web.Request) -> web.Response:
        name = request.match_info["account"]
        if request.match_info["operation"] == "transfer":
            return web.json_response(await transfer(name, await request.json()))
        async with source.engine.connect() as connection:
            return web.json_response(await connection.scalar(READ, {"name": name}) or 0)

    DBOS.launch()
    application = web.Application()
    application.router.add_post("/Account/{account}/{operation}", handle)
    await (runner := web.AppRunner(application, access_log=None)).setup()
    await web.TCPSite(runner, "127.0.0.1", 8080).start()
    await asyncio.Event().wait()


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[1]))
