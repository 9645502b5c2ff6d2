"""Actors in an aiohttp application: ``python -m examples.actors.devices`` listens at 127.0.0.1:8080.

Each device has an actor, which collects its readings and uploads them together. ``POST /devices/NAME`` with a number
adds a reading, and ``GET /devices/NAME/next`` waits for the next one.
"""

import asyncio
from collections.abc import AsyncIterator, Callable

from aiohttp import web
from aiohttp.typedefs import Handler

from actors import Actor, Ask, AskTimeout, Down, Exit, Keyed, Ref, System, Tell, child, unlimited

UPLOAD_SECONDS = 10.0
IDLE_SECONDS = 300.0
POLL_SECONDS = 30.0

Upload = Callable[[str, list[float]], object]


class Reading(Tell):
    value: float


class Next(Ask[float]):
    pass


class Flush(Tell):
    pass


class Device(Actor):
    def __init__(self, name: str, upload: Upload) -> None:
        self.name, self.upload = name, upload
        self.readings: list[float] = []
        self.polls: set[asyncio.Future[float]] = set()

    async def start(self) -> None:
        self.context.send_every(UPLOAD_SECONDS, Flush(), activity=False)  # It does not keep the actor alive.

    async def receive(self, message: Reading | Next | Flush) -> object:
        match message:
            case Reading(value):
                self.readings.append(value)
                for poll in self.polls:
                    if not poll.done():
                        poll.set_result(value)
            case Next():
                poll = asyncio.get_running_loop().create_future()
                self.polls.add(poll)
                poll.add_done_callback(self.polls.discard)
                return self.context.later(poll, while_asked=True)
            case Flush():
                self._flush()
        return None

    async def stop(self, exit: Exit) -> None:
        self._flush()

    def _flush(self) -> None:
        if self.readings:
            self.upload(self.name, self.readings)
            self.readings = []


DEVICES: web.AppKey[Ref[Reading | Next]] = web.AppKey("devices")


async def start(system: System, upload: Upload) -> Ref[Reading | Next]:
    return await system.spawn(Keyed(child(Device, upload), IDLE_SECONDS), name="devices")


@web.middleware
async def errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except AskTimeout as error:
        raise web.HTTPGatewayTimeout(text=str(error)) from None
    except Down as error:
        raise web.HTTPServiceUnavailable(text=str(error)) from None


def number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise web.HTTPBadRequest(text="expected a number") from None


async def add(request: web.Request) -> web.Response:
    await request.app[DEVICES].of(request.match_info["name"]).tell(Reading(number(await request.text())))
    return web.Response(status=202)


async def wait(request: web.Request) -> web.Response:
    seconds = min(POLL_SECONDS, number(request.query.get("seconds", "inf")))
    return web.json_response(await request.app[DEVICES].of(request.match_info["name"]).ask(Next(), seconds))


def application(upload: Upload) -> web.Application:
    async def actors(app: web.Application) -> AsyncIterator[None]:
        async with System("devices", drain_seconds=10.0, intensity=unlimited) as system:
            app[DEVICES] = await start(system, upload)
            yield

    app = web.Application(middlewares=[errors])
    app.cleanup_ctx.append(actors)
    app.add_routes([web.post("/devices/{name}", add), web.get("/devices/{name}/next", wait)])
    return app


if __name__ == "__main__":
    # With ``handler_cancellation`` a client that leaves cancels its ask, and thus its long poll.
    web.run_app(application(print), host="127.0.0.1", port=8080, handler_cancellation=True)
