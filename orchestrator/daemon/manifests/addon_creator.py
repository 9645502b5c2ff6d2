"""Creates objects that a daemon adds to its cluster at the start."""

import asyncio
from collections.abc import Awaitable, Callable

from actors import Actor
from orchestrator.apimachinery.status_error import StatusError
from orchestrator.client.errors import TransportError
from orchestrator.health import BackgroundWork

RETRY_SECONDS = 10.0


class AddonCreator(Actor):
    """Calls ``create``, and retries while it is refused, as by a webhook whose pod has not started yet.

    ``attempted`` is set after the first attempt.
    """

    def __init__(self, create: Callable[[], Awaitable[None]], work: BackgroundWork, attempted: asyncio.Event) -> None:
        self._create = create
        self._work = work
        self._attempted = attempted

    async def start(self) -> None:
        self.context.task(self._create_with_retries(), "create")

    async def _create_with_retries(self) -> None:
        while True:
            try:
                await self._create()
            except (StatusError, TransportError) as error:
                self._work.report_failure(error)
            else:
                self._work.report_success()
                return
            finally:
                self._attempted.set()
            await self.context.clock.sleep(RETRY_SECONDS)
