"""A FastAPI service with pydantic models and reminders, which runs as several processes on one etcd.

    ETCD=http://127.0.0.1:2379 SECRET=sixteen-random-bytes uvicorn examples.actors.reservations:app --workers 2

Each show is an actor that holds reservations. A reservation expires unless it is paid in time. Any process accepts any
request, and if a process is killed, the others continue with its shows and their reminders.
"""

import os
import uuid
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Literal

from fastapi import FastAPI, Request
from fastapi.responses import JSONResponse
from pydantic import BaseModel, Field

from actors import Actor, ActorError, Ask, Durable, Keyed, Ref, Refused, Secret, System, Tell, unlimited
from actors.durable.etcd import EtcdStore


class Order(BaseModel):
    seats: int = Field(gt=0)
    hold_seconds: float = Field(default=600.0, gt=0, le=86_400)


class Reservation(BaseModel):
    seats: int
    status: Literal["held", "paid", "expired"] = "held"


class Reserve(Ask[Reservation], wire_name="reservations.Reserve"):
    id: str
    order: Order


class Pay(Ask[Reservation], wire_name="reservations.Pay"):
    id: str


class Expire(Tell, wire_name="reservations.Expire"):
    id: str


class ListReservations(Ask[dict[str, Reservation]], wire_name="reservations.ListReservations"):
    pass


class Show(Actor):
    reservations: Durable[dict[str, Reservation]]

    def __init__(self, name: str) -> None:
        self.name = name

    async def receive(self, message: Reserve | Pay | Expire | ListReservations) -> object:
        match message:
            case Reserve(id, order):
                if id not in self.reservations:  # A client repeats a request whose response was lost.
                    self.reservations[id] = Reservation(seats=order.seats)
                    self.context.remind(id, order.hold_seconds, Expire(id))
                return self.reservations[id]
            case Pay(id):
                if id not in self.reservations or self.reservations[id].status == "expired":
                    raise Refused("not held", f"{self.name} holds no reservation {id}")
                self.reservations[id].status = "paid"
                self.context.cancel_reminder(id)
                return self.reservations[id]
            case Expire(id):
                self.reservations[id].status = "expired"
                return None
            case ListReservations():
                return self.reservations


@asynccontextmanager
async def lifespan(app: FastAPI) -> AsyncIterator[None]:
    store = EtcdStore(os.environ["ETCD"], "reservations", lease_seconds=int(os.environ.get("LEASE_SECONDS", "10")))
    async with System(f"web-{uuid.uuid4().hex}", store=store, drain_seconds=10.0, intensity=unlimited) as system:
        await system.listen("tcp://127.0.0.1:0", Secret(os.environ["SECRET"].encode()))
        app.state.shows = await system.spawn(Keyed(Show, idle_seconds=5.0), name="shows")
        yield


app = FastAPI(lifespan=lifespan)


def get_show(name: str) -> Ref[Reserve | Pay | ListReservations]:
    shows: Ref[Reserve | Pay | ListReservations] = app.state.shows
    return shows.of(name)


@app.exception_handler(ActorError)
async def report_error(request: Request, error: ActorError) -> JSONResponse:
    return JSONResponse({"detail": str(error)}, 409 if isinstance(error, Refused) else 503)


@app.put("/shows/{show}/reservations/{id}")
async def reserve(show: str, id: str, order: Order) -> Reservation:
    return await get_show(show).ask(Reserve(id, order))


@app.post("/shows/{show}/reservations/{id}/payment")
async def pay(show: str, id: str) -> Reservation:
    return await get_show(show).ask(Pay(id))


@app.get("/shows/{show}/reservations")
async def list_reservations(show: str) -> dict[str, Reservation]:
    return await get_show(show).ask(ListReservations())
