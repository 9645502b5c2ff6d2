"""Systems that share a store and the keyed actor ``accounts``, in virtual time."""

import asyncio
from contextlib import AsyncExitStack, asynccontextmanager

from actors import Keyed, System
from actors.testing import MemoryNetwork, SharedMemoryStore
from tests.actors.restarts.accounts import Account, Locate
from tests.actors.restarts.simulation import SECRET


class Systems:
    def __init__(self, stack, actor, options):
        self.stack, self.actor, self.options = stack, actor, options
        self.store, self.network = SharedMemoryStore(), MemoryNetwork(delay=(0.01, 0.05))

    async def start(self, name):
        system = System(name, store=self.store, network=self.network.host(name), **self.options)
        await self.stack.enter_async_context(system)
        await system.listen(f"tcp://{name}:1", SECRET)
        await system.spawn(Keyed(self.actor), name="accounts")
        return system


@asynccontextmanager
async def start_pair(actor=Account, **options):
    """Yields ``Systems``, a system that holds the keys ann and bob, and a system that has forwarded asks to them."""
    async with AsyncExitStack() as stack:
        systems = Systems(stack, actor, options)
        old, new = await systems.start("old"), await systems.start("new")
        for system in (old, new):
            for key in ("ann", "bob"):
                assert await find(system, key).ask(Locate()) == "old"
        yield systems, old, new


def find(system, key="ann"):
    return system.ref("accounts").of(key)


def start_ask(system, message, key="ann", timeout=5.0):
    return asyncio.create_task(find(system, key).ask(message, timeout))


async def measure_stop(system):
    started_at = system.clock.monotonic()
    await system.stop()
    return system.clock.monotonic() - started_at
