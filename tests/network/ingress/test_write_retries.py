"""A router repeats an update whose writes failed."""

import asyncio

from actors import Actor, System
from orchestrator.client.messages import Enqueue
from orchestrator.health import list_lasting_failures
from orchestrator.network.ingress.router import INGRESS_STATUS
from orchestrator.network.ingress.write_retries import RETRY_SECONDS, WriteRetries


class Router(Actor):
    def __init__(self):
        self.writes, self.error, self.updates = WriteRetries(INGRESS_STATUS), "denied", 0

    async def receive(self, message: Enqueue):
        with self.writes.track_update(self.context):
            self.updates += 1
            if self.error:
                self.writes.record_failure("default/web", self.error)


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
