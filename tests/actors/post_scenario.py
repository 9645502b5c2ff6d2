"""A scenario of the simulation: accounts post money to each other while their systems lose the store and each other.

The store also splits commits, repeats them, and fails after a part of one. The invariant is that each balance is the
sum of the acknowledged transfers, that credits keep their order, and that nothing of the library stays in the store.
"""

import asyncio
from collections import Counter
from contextlib import AsyncExitStack

from actors import ActorError, Keyed, StoreFailed, child, unlimited
from actors.testing.store import MemorySession
from tests.actors.durable.posts.bank import ACCOUNTS, REFUSED_AMOUNT, SLOW_AMOUNT, Audit, Transfer
from tests.actors.durable.posts.stored import list_traces
from tests.actors.power_cut_scenarios import KEYS
from tests.actors.scene import FAST, Scene
from tests.actors.shared_key_scenario import SYSTEMS, SharedStoreCluster

NAMES = [f"{kind}/{key}" for kind in ACCOUNTS for key in KEYS]
TRANSFERS = 8
"""Of each of three clients."""
REST_SECONDS = 90.0


class UnreliableSession(MemorySession):
    """Only the change of one key is atomic."""

    async def commit(self, changes):
        chance = self._store.chance
        if not self._store.is_unreliable or chance.random() > 0.15:
            return await super().commit(changes)
        cut = chance.randrange(len(changes) + 1)
        await super().commit(changes[:cut])
        if chance.random() < 0.4:
            raise StoreFailed("in memory", "the connection is lost")
        return await super().commit(changes[chance.choice((0, cut)) :])


async def check_posts_take_effect_once(scene: Scene) -> None:
    """Runs for every third seed."""
    if scene.seed % 3 != 2:
        return
    cluster, rng, expected = SharedStoreCluster(scene), scene.chance("transfers"), Counter()
    store = cluster.store
    store.session, store.is_unreliable = lambda node: UnreliableSession(store, node), True

    async def ask(name, message, ask_id=None):
        while True:
            try:
                return await cluster.systems[rng.choice(SYSTEMS)].ref(name).ask(message, id=ask_id)
            except ActorError:
                await asyncio.sleep(0.2)

    async def run_client(client):
        source = rng.choice(NAMES)
        for number in range(TRANSFERS):
            transfer = Transfer(
                rng.choice(NAMES[:3]), rng.choice((1, 100, REFUSED_AMOUNT, SLOW_AMOUNT)), rng.choice((0, 0, 0, 1.5, 25))
            )
            await ask(source, transfer, f"{client}-{number}")
            if transfer.amount != REFUSED_AMOUNT:
                expected[source] -= transfer.amount
                expected[transfer.to] += transfer.amount
            await asyncio.sleep(rng.choice((0.0, 0.0, 0.02, 1.0)))

    async with AsyncExitStack() as stack:
        for name in SYSTEMS:
            await cluster.start(stack, name)
            for kind, account in ACCOUNTS.items():
                keyed = Keyed(child(account, backoff=FAST), cluster.idle_seconds, unlimited)
                await cluster.systems[name].spawn(keyed, name=kind)
        await asyncio.gather(cluster.harm(), *map(run_client, range(3)))
        store.is_unreliable = False
        await asyncio.sleep(REST_SECONDS)
        traces = list_traces(store.states)
        audits = {name: await ask(name, Audit()) for name in NAMES}
    objects = scene.ledger.objects
    objects(audits == {name: (expected[name], 0) for name in NAMES}, f"expected {expected}, found {audits}")
    objects(not traces, f"the store still has {traces}")
