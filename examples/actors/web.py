"""Actors in a FastAPI application: ``uvicorn examples.actors.web:app``, or ``python -m examples.actors.web`` to try it.

The system runs as long as the application. Each visitor's cart is an actor, created by the first request and stopped
after being idle for a while. Concurrent requests for a cart are handled one after the other. The carts are kept in an
SQLite file, so that no item that a visitor was told of is lost, whatever ends the process. Each open
websocket is an actor, too, which shows the cart whenever it changes.
"""

import asyncio
import tempfile
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import httpx
from fastapi import FastAPI, HTTPException, Request, WebSocket, WebSocketDisconnect

from actors import Actor, Ask, Durable, Keyed, Mailbox, Ref, Refused, System, Tell, drop_oldest, temporary, unlimited

IDLE_SECONDS = 600.0
MOST = 5
"""The largest quantity of one thing in a cart."""


class Put(Ask[dict[str, int]]):
    thing: str


class Refresh(Tell):
    """Show the cart on all screens of its visitor."""


class Show(Tell):
    things: dict[str, int]


class Cart(Actor):
    things: Durable[dict[str, int]]

    def __init__(self, visitor: str) -> None:
        self.visitor = visitor

    async def receive(self, message: Put | Refresh) -> dict[str, int]:
        if isinstance(message, Put):
            if self.things.get(message.thing, 0) >= MOST:
                raise Refused("too many", f"at most {MOST} of {message.thing}")
            self.things[message.thing] = self.things.get(message.thing, 0) + 1
        if screens := self.context.system.groups.members(f"screens of {self.visitor}"):
            await self.context.commit()  # Unlike the reply, messages do not wait for the disk.
            for screen in screens:
                await screen.tell(Show(self.things))
        return self.things


class Screen(Actor):
    """Writes to one websocket, so that a slow browser delays nobody else."""

    def __init__(self, socket: WebSocket) -> None:
        self.socket = socket

    async def receive(self, message: Show) -> None:
        with suppress(WebSocketDisconnect):
            await self.socket.send_json(message.things)


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    async with System("shop", store=app.state.file, drain_seconds=10.0, intensity=unlimited) as system:
        app.state.system = system
        app.state.carts = await system.spawn(Keyed(Cart, IDLE_SECONDS), name="carts")
        yield


app = FastAPI(lifespan=lifespan)
app.state.file = "shop.db"


@app.post("/carts/{visitor}/{thing}")
async def put(visitor: str, thing: str, request: Request) -> dict[str, int]:
    carts: Ref[Put] = request.app.state.carts
    try:
        return await carts.of(visitor).ask(Put(thing))
    except Refused as refusal:
        raise HTTPException(409, str(refusal)) from refusal


@app.websocket("/carts/{visitor}")
async def follow(visitor: str, socket: WebSocket) -> None:
    system: System = socket.app.state.system
    await socket.accept()
    screen = await system.spawn(Screen, socket, restart=temporary, mailbox=Mailbox(1, drop_oldest))
    try:
        system.groups.join(f"screens of {visitor}", screen)
        await socket.app.state.carts.of(visitor).tell(Refresh())
        async for _ in socket.iter_text():  # until the browser leaves
            pass
    finally:
        await system.stop_actor(screen)


@asynccontextmanager
async def visit(file: Path | str) -> AsyncIterator[httpx.AsyncClient]:
    """Run the shop with the carts in ``file``, without a server."""
    app.state.file = file
    transport = httpx.ASGITransport(app=app)
    async with (
        app.router.lifespan_context(app),
        httpx.AsyncClient(transport=transport, base_url="http://shop") as client,
    ):
        yield client


async def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        async with visit(Path(folder, "shop.db")) as client:
            replies = await asyncio.gather(*(client.post("/carts/ann/pear") for _ in range(7)))
            other = await client.post("/carts/bob/apple")
    put, refused = ([reply for reply in replies if reply.status_code == code] for code in (200, 409))
    print(f"ann put {len(put)} pears, {len(refused)} were too many; bob has {other.json()}")


if __name__ == "__main__":
    asyncio.run(main())
