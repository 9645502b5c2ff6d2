"""Removes the containers that an earlier daemon had created but not started. A failure does not stop the node."""

import asyncio
import contextlib
from collections.abc import Awaitable, Callable, Mapping

from actors.delays import iterate_delays
from actors.patterns.tasks import BackgroundTasks
from orchestrator.health import BackgroundWork
from orchestrator.kubelet.runtime.errors import NoSuchContainer, RuntimeFailure

WAIT_SECONDS = 10.0
"""How long a node waits for the removals. A runtime refuses them until it has finished a start that is in progress."""
FIRST_DELAY_SECONDS, LAST_DELAY_SECONDS = 0.25, 16.0
"""The delay before the failed removals are repeated doubles each time."""

LEFTOVER_REMOVAL = BackgroundWork(
    "leftover-removal",
    "a container of an earlier start is not removed",
    "remove it with the container engine's own command",
    min_seconds=5,
    expiry_seconds=600,
)


async def remove_leftovers(
    names: Mapping[str, str], remove_if_unstarted: Callable[[str], Awaitable[None]], tasks: BackgroundTasks
) -> None:
    """Remove containers in the order of ``names``, which has their names by ID.

    Returns after ``WAIT_SECONDS`` at most. The remaining removals are repeated in one of ``tasks``.
    """
    remaining, finished = dict(names), asyncio.Event()

    async def remove_with_retries() -> None:
        for delay in iterate_delays(FIRST_DELAY_SECONDS, LAST_DELAY_SECONDS):
            for container_id, name in list(remaining.items()):
                try:
                    with contextlib.suppress(NoSuchContainer):
                        await remove_if_unstarted(container_id)
                except RuntimeFailure as failure:
                    LEFTOVER_REMOVAL.report_failure(failure.message, subject=name)
                else:
                    LEFTOVER_REMOVAL.report_success(subject=name)
                    del remaining[container_id]
            if not remaining:
                finished.set()
                return
            await asyncio.sleep(delay)

    if remaining:
        tasks.start(remove_with_retries(), "leftover containers")
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(finished.wait(), WAIT_SECONDS)
