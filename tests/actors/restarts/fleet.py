"""Systems that share a store in virtual time, each with keyed topics and keyed listeners."""

import asyncio
from collections import defaultdict
from contextlib import AsyncExitStack

from actors import Actor, Keyed, PossibleGap, Secret, Subscribe, System, Tell, Topic, child
from actors.testing import MemoryNetwork, SharedMemoryStore

SECRET = Secret(b"sixteen bytes for a test")


class Say(Tell):
    text: int | str


class Listener(Actor):
    def __init__(self, name, heard):
        self.heard = heard[name]

    async def receive(self, message):
        self.heard.append("gap" if isinstance(message, PossibleGap) else message.text)


class Fleet(AsyncExitStack):
    def __init__(self, topic=Topic, **options):
        super().__init__()
        self.store, self.network = SharedMemoryStore(), MemoryNetwork()
        self.topic, self.options = topic, options
        self.systems, self.heard = {}, defaultdict(list)

    async def __aenter__(self):
        for name in "abc":
            await self.start(name)
        return self

    async def start(self, name):
        system = System(name, store=self.store, network=self.network.host(name), **self.options)
        self.systems[name] = await self.enter_async_context(system)
        await system.listen(f"tcp://{name}:7000", SECRET)
        await system.spawn(Keyed(self.topic), name="rooms")
        await system.spawn(Keyed(child(Listener, self.heard), idle_seconds=100.0), name="users")

    def room(self, name):
        return self.systems[name].ref("rooms").of("lobby")

    async def spawn_listener(self, name):
        return await self.systems[name].spawn(Listener, name, self.heard, name="listener")

    async def subscribe(self, name, **options):
        listener = await self.spawn_listener(name)
        await self.room(name).ask(Subscribe(listener, **options))
        return listener

    async def say(self, name, text):
        await self.room(name).tell(Say(text))
        await asyncio.sleep(1.0)

    def isolate(self, name):
        """To the other systems, this is the death of the system."""
        self.store.cut.add(name)
        self.network.partition([name], self.systems.keys() - {name})

    def heal(self):
        self.store.cut.clear()
        self.network.heal()
