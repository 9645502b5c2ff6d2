"""Background work waits while the event loop lags."""

import asyncio

from orchestrator.apiserver.http.warming.idleness import IDLE_PROBES, PROBE_SECONDS, IdlePacer

IDLE_SECONDS = IDLE_PROBES * PROBE_SECONDS


class LaggingTime:
    """Virtual time in which every wait takes ``lag`` seconds too long."""

    def __init__(self):
        self.lag = self._lost = 0.0

    def read(self):
        self._lost += self.lag
        return asyncio.get_running_loop().time() + self._lost


async def measure(awaitable):
    start = asyncio.get_running_loop().time()
    await awaitable
    return round(asyncio.get_running_loop().time() - start, 6)


async def take_turn(pacer):
    async with pacer.take_turn():
        pass


async def test_a_turn_begins_only_after_the_lag_has_ended():
    time = LaggingTime()
    time.lag = 0.01
    turn = asyncio.create_task(take_turn(IdlePacer(time.read)))
    await asyncio.sleep(60)
    assert not turn.done()
    time.lag = 0.0
    assert IDLE_SECONDS - PROBE_SECONDS <= await measure(turn) <= IDLE_SECONDS + PROBE_SECONDS


async def test_work_continues_on_an_empty_loop_pauses_for_a_request_and_stops_for_a_burst():
    time = LaggingTime()
    pacer = IdlePacer(time.read)
    assert await measure(pacer.give_way()) == 0
    time.lag = 0.001
    assert await measure(pacer.give_way()) == 0.02
    time.lag = 0.01
    asyncio.get_running_loop().call_later(30, setattr, time, "lag", 0.0)
    assert await measure(pacer.give_way()) > 30


async def test_tasks_take_turns():
    pacer = IdlePacer(LaggingTime().read)
    assert await measure(asyncio.gather(take_turn(pacer), take_turn(pacer))) == 2 * IDLE_SECONDS
