"""Keyed rooms with topics and keyed members, on systems with different roles, and a seeded scenario for them.

The scenario joins, publishes, erases, idles and replaces systems. Each member must hear exactly what is published in
its rooms, nothing erased may return, and an idle deployment may start no actor, because none has a reminder.
"""

import asyncio
import itertools
import random
from collections import defaultdict
from contextlib import AsyncExitStack

from actors import Actor, Ask, Durable, Keyed, Subscribe, Subscriptions, System, Topic, child
from actors.testing import MemoryNetwork, SharedMemoryStore
from tests.actors.restarts.fleet import SECRET, Say

IDLE_SECONDS = 30.0
ROLES = {"web": ("rooms",), "mail": ("rooms", "members"), "relay": ("members",)}
ROOMS = ("eager", "eager too", "late")
"""A room whose name begins with "late" spawns its topic only when it needs the topic."""
MEMBERS = ("ann", "bob", "cy")


class Join(Ask[None]):
    subscription: Subscribe


class Count(Ask[int]):
    pass


class Erase(Ask[None]):
    how: str = "handler"


class Erasable(Actor):
    visits: Durable[int] = 0
    erases_in_stop = False

    def __init__(self, key, deployment):
        self.key, self.deployment = key, deployment
        deployment.starts.append(key)

    async def receive(self, message):
        if not isinstance(message, Erase):
            self.visits += 1
            return await self.handle(message)
        if message.how == "handler":
            self.context.erase()
        elif message.how == "task":
            self.context.task(self._erase(), "erase")
        else:
            self.erases_in_stop = True
            self.context.stop()
        return None

    async def _erase(self):
        self.context.erase()

    async def stop(self, exit):
        if self.erases_in_stop:
            self.context.erase()


class Member(Erasable):
    async def handle(self, message):
        if isinstance(message, Say):
            self.deployment.heard[self.key].append(message.text)


class Room(Erasable):
    topic = None

    async def start(self):
        if not self.key.startswith("late"):
            self.topic = await self.context.spawn(Topic, name="topic")

    async def handle(self, message):
        self.topic = self.topic or await self.context.spawn(Topic, name="topic")
        if isinstance(message, Count):
            return len(await self.topic.ask(Subscriptions()))
        return await self.topic.ask(message.subscription if isinstance(message, Join) else message)


class Deployment(AsyncExitStack):
    """Systems by their role. A system that replaces another has a new name."""

    def __init__(self, store=None, network=None):
        super().__init__()
        self.store, self.network = store or SharedMemoryStore(), network or MemoryNetwork()
        self.systems, self.starts, self.heard = {}, [], defaultdict(list)
        self._numbers = itertools.count()

    async def start(self, role):
        number = next(self._numbers)
        system = System(name := f"{role}{number}", seed=number, store=self.store, network=self.network.host(name))
        self.systems[role] = await self.enter_async_context(system)
        await system.listen(f"tcp://{name}:1", SECRET)
        for path in ROLES[role]:
            spec = child(Room if path == "rooms" else Member, self)
            await system.spawn(Keyed(spec, idle_seconds=IDLE_SECONDS), name=path)

    async def replace(self, role):
        await self.systems.pop(role).stop()
        await self.start(role)

    def find(self, role, key):
        return self.systems[role].ref("members" if key in MEMBERS else "rooms").of(key)

    async def join(self, role, room, member, **options):
        await self.find(role, room).ask(Join(Subscribe(self.find("mail", member), **options)), 60.0)

    async def list_starts(self, seconds):
        self.starts.clear()
        await asyncio.sleep(seconds)
        return list(self.starts)


async def restart_rooms(seed):
    chance = random.Random(f"rooms/{seed}")
    store, longest = SharedMemoryStore(), chance.choice((0.0, 0.01, 0.05))
    store.delay = lambda: chance.uniform(0.0, longest)
    members, expected, erased = defaultdict(set), defaultdict(list), set()
    async with Deployment(store, MemoryNetwork(seed, delay=(0.0, chance.choice((0.0, 0.02))))) as deployment:
        for role in ROLES:
            await deployment.start(role)
        for number in range(40):
            action = chance.choices(("join", "say", "erase", "replace", "idle"), (4, 4, 2, 2, 1))[0]
            room, member, role = chance.choice(ROOMS), chance.choice(MEMBERS), chance.choice(("web", "mail"))
            deployment.starts.clear()
            if action == "join":
                await deployment.find("mail", member).ask(Join(Subscribe(deployment.find("mail", member))), 60.0)
                await deployment.join("mail", room, member)
                members[room].add(member)
                erased -= {room, member}
            elif action == "say":
                await deployment.find(role, room).ask(Say(number), 60.0)
                erased.discard(room)
                for listener in members[room]:
                    expected[listener].append(number)
            elif action == "erase":
                key = chance.choice((room, member))
                await deployment.find("mail", key).ask(Erase(), 60.0)
                deployment.starts.clear()
                erased.add(key)
                members.pop(key, None)
                for listeners in members.values():
                    listeners.discard(key)
            elif action == "replace":
                await deployment.replace(chance.choice(list(ROLES)))
            await asyncio.sleep(chance.uniform(12.0, 15.0) if action != "idle" else 3 * IDLE_SECONDS)
            context = f"step {number}, {action}"
            assert not erased.intersection(deployment.starts), (
                f"{context}: {erased} erased, {deployment.starts} started"
            )
            assert deployment.heard == expected, f"{context}: expected {dict(expected)}, heard {dict(deployment.heard)}"
            if action == "idle":
                assert await deployment.list_starts(10 * IDLE_SECONDS) == [], f"{context}: {deployment.starts} started"
    return sum(map(len, expected.values()))
