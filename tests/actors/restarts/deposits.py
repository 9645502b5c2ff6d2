"""A service that takes deposits, for uvicorn with several workers."""

import os
import uuid
from contextlib import asynccontextmanager

from fastapi import FastAPI, HTTPException

from actors import AskTimeout, Down, Keyed, Secret, System, unlimited
from actors.durable.postgres import PostgresStore
from tests.actors.durable.till import Pay, Till, Total


@asynccontextmanager
async def lifespan(app):
    store = PostgresStore(os.environ["DATABASE_URL"])
    async with System(f"web-{uuid.uuid4()}", store=store, drain_seconds=10.0, intensity=unlimited) as system:
        await system.listen("tcp://127.0.0.1:0", Secret(b"the workers of a service"))
        app.state.tills = await system.spawn(Keyed(Till), name="tills")
        yield


app = FastAPI(lifespan=lifespan)


@app.post("/{account}")
async def deposit(account: str, amount: int = 0, id: str | None = None) -> tuple[int, int]:
    """Returns the balance and the worker's process ID."""
    try:
        return await app.state.tills.of(account).ask(Pay(amount) if id else Total(), id=id), os.getpid()
    except (AskTimeout, Down) as error:
        raise HTTPException(503, str(error)) from error
