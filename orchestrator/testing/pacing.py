"""Lets virtual time pass at the pace of a command that uses the cluster: for ``podium test`` and ``podium fork``."""

from __future__ import annotations

import asyncio
import time

from orchestrator.embedding.clock import VirtualClock
from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.pace import Pace
from orchestrator.embedding.served_door import ServedDoor

PAUSE_SECONDS = 0.01
"""Real time between two steps of virtual time. With the largest step of ``Pace`` that is an hour in a second."""


async def let_time_pass(cluster: Cluster) -> None:
    """Let the virtual time of a served cluster jump while a client waits, until cancelled.

    Otherwise it follows real time, so that a script that sleeps or polls by short commands still gets on.
    """
    clock, pace = cluster.system.clock, Pace()
    assert isinstance(clock, VirtualClock), "real time needs no help"
    while True:
        before = time.monotonic()
        if cluster.door is not None:
            cluster.door.pace = pace  # A door that was restarted is a new object.
        await asyncio.sleep(PAUSE_SECONDS)
        if cluster.door is not None:
            await _step(clock, cluster.door, pace, time.monotonic() - before)


async def _step(clock: VirtualClock, door: ServedDoor, pace: Pace, real_seconds: float) -> None:
    def jumps() -> bool:
        return door.is_awaited() and not clock.resting

    if jumps():
        await clock.pass_while(max(pace.step(), real_seconds), jumps)
    else:
        await clock.pass_while(real_seconds, lambda: door.requests > 0 and not pace.held)
