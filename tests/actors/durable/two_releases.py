"""A program for the last release: ``python -m tests.actors.durable.two_releases COMMAND PATH``."""

import asyncio
import sys

from actors import Actor, Ask, Down, Keyed, Secret, System, migration
from tests.actors.durable.till import TILLS, Pay, Till, Total

SECRET = Secret(b"the secret of two releases")


class OldCount(Ask[int], wire_name="source.Count" if __name__ == "__main__" else "unused.Count"):
    """The older program may know the type of a stream as an ask."""


class Anything(Actor):
    runs = 0

    async def receive(self, message):
        self.runs += not isinstance(message, Total)
        return self.runs


class Discarding(Till):
    """Its migrations would drop whatever the release has not refused."""

    def apply(self, event: Pay):
        pass

    @migration(1)
    def convert_fields(self, saved):
        return {}

    @migration(1, events=True)
    def convert_event(self, name, data):
        return []


async def spawn_tills(system, kinds=TILLS):
    return [
        (await system.spawn(Keyed(kind), name=name.__name__)).of("x") for name, kind in zip(TILLS, kinds, strict=True)
    ]


async def pay(path, kinds=TILLS):
    async with System(store=path) as system:
        for till in await spawn_tills(system, kinds):
            try:
                print(await till.ask(Pay(1), 60.0))
            except Down as down:
                print(down.message)


async def serve(path):
    async with System("server", store=f"{path}.db") as system:
        await system.spawn(Till, name="till")
        await system.spawn(Anything, name="anything")
        await system.listen(f"unix://{path}", SECRET)
        print("ready", flush=True)
        await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    commands = {"pay": pay, "migrate": lambda path: pay(path, [Discarding] * 3), "serve": serve}
    asyncio.run(commands[sys.argv[1]](sys.argv[2]))
