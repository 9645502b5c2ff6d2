"""A router writes in the background, and repeats an update whose writes failed."""

import asyncio
from functools import partial

from actors import Actor, System
from orchestrator.client.messages import Enqueue
from orchestrator.health import list_lasting_failures
from orchestrator.network.ingress.router import INGRESS_STATUS
from orchestrator.network.ingress.write_queue import RETRY_SECONDS, WriteQueue


class Router(Actor):
    def __init__(self):
        self.writes, self.error, self.updates = WriteQueue(INGRESS_STATUS), "denied", 0

        self.write_seconds, self.written = 0, []

    async def receive(self, message: Enqueue):
        with self.writes.track_update(self.context) as writes:
            self.updates += 1
            writes["default/web"] = partial(self.write, self.updates)

    async def write(self, update):
        await asyncio.sleep(self.write_seconds)
        if self.error:
            self.writes.record_failure("default/web", self.error)
        self.written.append(update)


async def test_updates_do_not_wait_for_a_slow_write_and_only_the_latest_is_written_next():
    router = Router()
    router.error, router.write_seconds = "", 60
    async with System() as system:
        ref = await system.spawn(lambda: router)
        for _ in range(5):
            await ref.tell(Enqueue("ingresses", ["all"], [[1]], 1))
            await asyncio.sleep(1)
        assert (router.updates, router.written) == (5, [])
        await asyncio.sleep(300)
        assert router.written == [1, 5]


async def test_failed_writes_are_repeated_and_reported_until_they_succeed():
    router = Router()
    async with System() as system:
        ref = await system.spawn(lambda: router)
        for _ in range(2):
            await ref.tell(Enqueue("ingresses", ["all"], [[1]], 1))
        await asyncio.sleep(3.5 * RETRY_SECONDS)
        assert [failure.cause for failure in list_lasting_failures(system)] == ["default/web: denied"]
        router.error = ""
        await asyncio.sleep(10 * RETRY_SECONDS)
        assert (list_lasting_failures(system), router.updates) == ([], 6)
