"""Lets virtual time pass at the pace of HTTPS clients: ``clock="auto"``, ``podium test`` and ``podium fork``."""

import asyncio

from orchestrator.embedding.https_server import EmbeddedServer
from orchestrator.embedding.injection.faulty_cluster import FaultyCluster
from orchestrator.embedding.virtual_time.clock import VirtualClock
from orchestrator.embedding.virtual_time.pace import TimePacer

PAUSE_SECONDS = 0.01
"""Real time between two steps of virtual time. With the largest step of ``TimePacer`` that is an hour in a second."""


async def advance_time_for_clients(runtime: FaultyCluster) -> None:
    """Let the virtual time of a served cluster jump while a client waits, until cancelled.

    Otherwise it follows real time, so that a script that sleeps or polls by short commands still gets on. After a
    fault it stands still until the polling clients have asked again.
    """
    loop, clock, pace = asyncio.get_running_loop(), runtime.system.clock, TimePacer()
    assert isinstance(clock, VirtualClock), "real time needs no help"
    while True:
        before = loop.time()
        if runtime.http_server is not None:
            runtime.http_server.pace = pace  # A server that was restarted is a new object.
        await asyncio.tasks.sleep(PAUSE_SECONDS)
        if runtime.http_server is not None:
            await _advance_clock(runtime, clock, runtime.http_server, pace, loop.time() - before)


async def _advance_clock(
    runtime: FaultyCluster, clock: VirtualClock, server: EmbeddedServer, pace: TimePacer, real_seconds: float
) -> None:
    def is_held() -> bool:
        return pace.is_poll_awaited(asyncio.get_running_loop().time())

    def should_jump() -> bool:
        return server.is_awaited() and not clock.resting and not runtime.is_stream_awaited() and not is_held()

    if should_jump():
        await clock.pass_while(max(pace.step(), real_seconds), should_jump)
    else:
        await clock.pass_while(real_seconds, lambda: server.requests > 0 and not pace.is_paused and not is_held())
