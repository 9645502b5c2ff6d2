"""Lets virtual time pass at the pace of a command that uses the cluster: for ``podium test`` and ``podium fork``."""

from __future__ import annotations

import asyncio
import time

from orchestrator.embedding.cluster import Cluster
from orchestrator.embedding.https_server import EmbeddedServer
from orchestrator.embedding.verbs import get_runtime
from orchestrator.embedding.virtual_time.clock import VirtualClock
from orchestrator.embedding.virtual_time.pace import TimePacer

PAUSE_SECONDS = 0.01
"""Real time between two steps of virtual time. With the largest step of ``TimePacer`` that is an hour in a second."""


async def advance_time_for_clients(cluster: Cluster) -> None:
    """Let the virtual time of a served cluster jump while a client waits, until cancelled.

    Otherwise it follows real time, so that a script that sleeps or polls by short commands still gets on.
    """
    runtime, clock, pace = get_runtime(cluster), cluster.system.clock, TimePacer()
    assert isinstance(clock, VirtualClock), "real time needs no help"
    while True:
        before = time.monotonic()
        if runtime.http_server is not None:
            runtime.http_server.pace = pace  # A server that was restarted is a new object.
        await asyncio.sleep(PAUSE_SECONDS)
        if runtime.http_server is not None:
            await _advance_clock(clock, runtime.http_server, pace, time.monotonic() - before)


async def _advance_clock(clock: VirtualClock, server: EmbeddedServer, pace: TimePacer, real_seconds: float) -> None:
    def should_jump() -> bool:
        return server.is_awaited() and not clock.resting

    if should_jump():
        await clock.pass_while(max(pace.step(), real_seconds), should_jump)
    else:
        await clock.pass_while(real_seconds, lambda: server.requests > 0 and not pace.is_paused)
