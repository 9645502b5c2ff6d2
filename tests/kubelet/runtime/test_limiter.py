import asyncio

import pytest

from orchestrator.kubelet.runtime.docker.limiter import ConcurrencyLimiter


async def measure_waits(limiter: ConcurrencyLimiter, *durations: float) -> list[float]:
    loop = asyncio.get_running_loop()
    began = loop.time()

    async def operate(seconds: float) -> float:
        async with limiter.hold_slot():
            waited = loop.time() - began
            await asyncio.sleep(seconds)
        return waited

    return await asyncio.gather(*map(operate, durations))


async def test_operations_take_turns() -> None:
    assert await measure_waits(ConcurrencyLimiter(2, 5), 1, 1, 1) == pytest.approx([0, 0, 1])


async def test_hanging_operations_delay_others_only_briefly_and_free_their_place_once() -> None:
    limiter = ConcurrencyLimiter(2, 5)
    for _ in range(2):
        assert await measure_waits(limiter, 100, 100, 100) == pytest.approx([0, 0, 5])
