"""The bound on concurrent stop signals."""

from __future__ import annotations

import asyncio

import pytest

from orchestrator.kubelet.runtime.docker.address import Address
from orchestrator.kubelet.runtime.docker.engine import MAX_STOPS, STOP_SECONDS, Engine


async def beginnings(engine: Engine, *durations: float) -> list[float]:
    loop = asyncio.get_running_loop()
    began = loop.time()

    async def stop(seconds: float) -> float:
        async with engine.stopping():
            waited = loop.time() - began
            await asyncio.sleep(seconds)
        return waited

    return await asyncio.gather(*map(stop, durations))


@pytest.fixture
def engine() -> Engine:
    return Engine(Address("unix:///nowhere"))


async def test_stop_signals_take_turns(engine: Engine) -> None:
    assert await beginnings(engine, *[0.1] * (MAX_STOPS + 1)) == pytest.approx([0] * MAX_STOPS + [0.1])


async def test_hanging_containers_delay_others_only_briefly_and_free_their_place_once(engine: Engine) -> None:
    for _ in range(2):
        assert await beginnings(engine, *[100] * (MAX_STOPS + 1)) == pytest.approx([0] * MAX_STOPS + [STOP_SECONDS])
