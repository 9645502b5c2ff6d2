"""The sampler charges CPU time to the running actor, and leaves no timer behind."""

import asyncio
import gc
import signal
import time

import pytest

from actors import Actor, Refused, System
from orchestrator.cluster.profiling.sampler import ActorSampler, record_profile


def burn_cpu():
    deadline = time.thread_time() + 0.08
    while time.thread_time() < deadline:
        sum(range(10_000))


class Burner(Actor):
    async def start(self):
        burn_cpu()

    async def receive(self, message):
        pass


async def test_the_same_function_is_charged_to_each_actor_that_runs_it():
    sampler = ActorSampler()
    async with System() as system:
        with sampler.sample():
            for name in ("scheduler", "watch-1", "watch-2"):
                await system.spawn(Burner, name=name)
            gc.collect(0)
    profile = sampler.build_profile("podium")
    burning = [stack for stack in profile.stacks if "burn_cpu" in (profile.frames[index][0] for index in stack.frames)]
    assert {stack.actor for stack in burning} == {"scheduler", "watch-*"}
    assert "(garbage collector)" in {stack.actor for stack in profile.stacks}


async def test_a_second_profile_is_refused_until_the_first_is_cancelled():
    callbacks = list(gc.callbacks)
    first = asyncio.create_task(record_profile("podium", 60))
    await asyncio.sleep(1)
    with pytest.raises(Refused, match="another profile"):
        await record_profile("podium", 1)
    first.cancel()
    await asyncio.wait([first])
    assert (signal.getitimer(signal.ITIMER_PROF), gc.callbacks) == ((0, 0), callbacks)
    assert (await record_profile("podium", 1)).process == "podium"
