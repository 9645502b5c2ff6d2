"""A scenario of the simulation: clients repeat asks with IDs while systems lose the store, each other and their actors.

The invariant is that no ask takes effect twice, that all replies to an ask are the same, and that the reply tells the
truth. Only a handler that commits before its end may leave its outcome unknown.
"""

import asyncio
import random
from contextlib import AsyncExitStack

from actors import Actor, ActorError, Ask, Durable, Keyed, LargeDict, Refused, child, unlimited
from tests.actors.power_cut_scenarios import KEYS
from tests.actors.scene import FAST, Scene
from tests.actors.shared_key_scenario import SYSTEMS, SharedStoreCluster

ASKS = 6
"""Of each of three clients."""


class Enter(Ask[tuple[int, bytes]]):
    """Reply with the number's position, and with padding, so that the replies outgrow the state."""

    number: int
    behaviour: str


class ListNumbers(Ask[list[int]]):
    pass


class Register(Actor):
    numbers: Durable[list[int]]

    def __init__(self, key: str, crashed: set[int]) -> None:
        self.crashed = crashed

    async def receive(self, message: Enter | ListNumbers) -> object:
        if isinstance(message, ListNumbers):
            return self.numbers
        return self.context.later(self._enter(message)) if message.behaviour == "later" else await self._enter(message)

    async def _enter(self, message: Enter) -> tuple[int, bytes]:
        self.numbers.append(message.number)
        position = len(self.numbers) - 1
        if message.behaviour == "commit":
            await self.context.commit()
        await asyncio.sleep(0.02)
        if message.behaviour == "refuse":
            raise Refused("no", detail=position)
        if message.behaviour == "crash" and message.number not in self.crashed:
            self.crashed.add(message.number)
            raise RuntimeError("told to crash")
        return position, bytes(400)


class LargeRegister(Register):
    """Lists its numbers from a mapping, in which a lost or repeated change of an entry would show."""

    positions: Durable[LargeDict[int, list[int]]]

    async def receive(self, message: Enter | ListNumbers) -> object:
        if isinstance(message, ListNumbers):
            entries = sorted((position, number) for number, found in self.positions.items() for position in found)
            return [number for _, number in entries]
        return await super().receive(message)

    async def _enter(self, message: Enter) -> tuple[int, bytes]:
        self.positions.setdefault(message.number, []).append(len(self.numbers))
        return await super()._enter(message)


async def check_asks_take_effect_once(scene: Scene) -> None:
    """Runs for every third seed."""
    if scene.seed % 3 != 1:
        return
    cluster, rng, outcomes = SharedStoreCluster(scene), scene.chance("ids"), {}
    behaviours = ("", "crash", "refuse", *rng.choice(((), ("later", "commit"))))
    spec = Keyed(
        child(LargeRegister if scene.seed % 2 else Register, set(), backoff=FAST), cluster.idle_seconds, unlimited
    )

    async def run_client(first: int) -> None:
        for number in range(first, first + ASKS):
            key, message = rng.choice(KEYS), Enter(number, rng.choice(behaviours))
            repeats = (_ask_until_answered(cluster, key, message, rng) for _ in range(2))
            outcomes[key, message] = await asyncio.gather(*repeats)

    async with AsyncExitStack() as stack:
        for name in SYSTEMS:
            await cluster.start(stack, name)
            await cluster.systems[name].spawn(spec, name="registers")
        await asyncio.gather(cluster.harm(), *(run_client(client * ASKS) for client in range(3)))
        for (key, message), replies in outcomes.items():
            replies.append(await _ask_until_answered(cluster, key, message, rng))
        stored = {key: await _ask_until_answered(cluster, key, ListNumbers(), rng) for key in KEYS}
    objects = scene.ledger.objects
    for (key, message), replies in outcomes.items():
        positions = [position for position, number in enumerate(stored[key]) if number == message.number]
        objects(len(set(replies)) == 1, f"{message} has had the replies {replies}")
        if replies[0] is None:
            objects("later" in behaviours and len(positions) <= 1, f"{message} has no outcome, and is at {positions}")
        else:
            objects(positions == [replies[0]], f"{message} was answered with {replies[0]}, and is at {positions}")


async def _ask_until_answered(cluster: SharedStoreCluster, key: str, message: Ask, rng: random.Random) -> object:
    """The position of an ``Enter``, which is None if its outcome is unknown, or the reply to another message."""
    ask_id = str(message.number) if isinstance(message, Enter) else None
    while True:
        register = cluster.systems[rng.choice(SYSTEMS)].ref("registers").of(key)
        try:
            reply = await register.ask(message, rng.choice((0.01, 0.05, 5.0)), id=ask_id)
        except Refused as refusal:
            if refusal.code in ("no", "outcome unknown"):
                return refusal.detail
            cluster.scene.ledger.objects(refusal.code == "crashed", f"{message} was refused: {refusal}")
        except ActorError:
            await asyncio.sleep(rng.choice((0.0, 0.2)))
        else:
            return reply if ask_id is None else reply[0]
