"""One uvicorn worker of a rolling deploy. This module must also run with the last release."""

import os
import uuid
from contextlib import asynccontextmanager

from fastapi import FastAPI

from actors import ActorError, Keyed, Secret, System
from actors.durable.postgres import PostgresStore
from tests.actors.restarts.accounts import Book, ListEntries
from tests.actors.restarts.talkers import Talker, listen

WORK_SECONDS = 5
DRAIN_SECONDS = 15.0
TIMEOUT_SECONDS = 60.0


@asynccontextmanager
async def lifespan(app):
    store = PostgresStore(os.environ["DATABASE_URL"], os.environ["SCHEMA"], lease_seconds=60.0)
    async with System(f"web-{uuid.uuid4()}", store=store, drain_seconds=DRAIN_SECONDS) as system:
        await system.listen("tcp://127.0.0.1:0", Secret(b"the systems of a rolling restart"))
        app.state.accounts = await system.spawn(Keyed(Talker), name="accounts")
        yield


app = FastAPI(lifespan=lifespan)


@app.get("/entries/{key}")
async def list_entries(key: str):
    return await app.state.accounts.of(key).ask(ListEntries(), TIMEOUT_SECONDS)


@app.get("/{kind}/{key}/{number}")
async def work(kind: str, key: str, number: int):
    account = app.state.accounts.of(key)
    try:
        if kind == "stream":
            assert len(await listen(account, WORK_SECONDS, timeout=TIMEOUT_SECONDS)) == WORK_SECONDS
        else:
            await account.ask(Book(number, WORK_SECONDS, later=kind == "later"), TIMEOUT_SECONDS)
    except ActorError as error:
        return type(error).__name__
    return "complete"
