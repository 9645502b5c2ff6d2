"""An actor that spawns a child while its system stops other actors."""

import asyncio

from actors import Actor, System, SystemClosed, Tell


class Spawn(Tell):
    pass


class LateParent(Actor):
    def __init__(self, refusals):
        self.refusals = refusals

    async def start(self):
        self.context.send_after(0.5, Spawn())

    async def receive(self, message):
        try:
            await self.context.spawn(SlowNeighbour)
        except SystemClosed as refusal:
            self.refusals.append(refusal)
            raise


class SlowNeighbour(Actor):
    async def stop(self, exit):
        await asyncio.sleep(1)


async def test_a_refused_spawn_during_a_stop_is_no_crash():
    """SEMANTICS 7.1"""
    refusals = []
    async with System() as system:
        await system.spawn(LateParent, refusals)
        await system.spawn(SlowNeighbour)
    assert (len(refusals), system.statistics().crashes) == (1, 0)
