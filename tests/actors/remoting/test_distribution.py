"""The actors of a ``Keyed``, a ``Pool`` and ``Jobs`` in worker processes."""

import asyncio
import os
import signal
from pathlib import Path

import pytest

from actors import (
    Actor,
    Ask,
    Backoff,
    Durable,
    JobRules,
    Jobs,
    Keyed,
    Pool,
    PoolSize,
    Refused,
    StartFailed,
    System,
    Tell,
    child,
    submit,
)
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
NODES = ["one", "two"]


class Count(Ask[tuple[int, int]]):
    """Replies with the process ID and the count."""

    delay_seconds: float = 0.0


class Bump(Tell):
    pass


class Tally(Actor):
    count: Durable[int] = 0

    def __init__(self, key: str, *, step: int) -> None:
        self.step = step

    async def receive(self, message: Count | Bump) -> tuple[int, int] | None:
        self.count += self.step
        if isinstance(message, Bump):
            return None
        if message.delay_seconds:
            self.context.send_after(message.delay_seconds, Bump())
        return os.getpid(), self.count


class Work(Ask[int]):
    action: str = ""


class Worker(Actor):
    async def receive(self, message: Work) -> int:
        if message.action == "crash":
            raise RuntimeError("as told")
        if message.action == "hang":
            self.context.progress(os.getpid())
            async with self.context.while_asked():
                await asyncio.Event().wait()
        return os.getpid()


async def test_keys_are_distributed_and_keep_their_state(tmp_path: Path) -> None:
    """SEMANTICS 15.22"""
    async with System("boss", store=tmp_path / "state.db") as system:
        for node in NODES:
            await system.spawn_node(node)
        tallies = await system.spawn(Keyed(child(Tally, step=2), idle_seconds=0.2), name="tallies", node=NODES)
        replies = [await tallies.of(key).ask(Count(), timeout=None) for key in range(8)]
        assert len({pid for pid, _ in replies} - {os.getpid()}) == 2
        await tallies.of(0).ask(Count(delay_seconds=0.7), timeout=None)
        await wait_until(lambda: not any(path.startswith("tallies/") for path in system.cells))
        assert await tallies.of(0).ask(Count(), timeout=None) == (replies[0][0], 8), "the timer kept the key active"
        os.kill(replies[0][0], signal.SIGKILL)
        await wait_until(lambda: system.restarts > 0)
        assert [(await tallies.of(key).ask(Count(), timeout=None))[1] for key in range(8)] == [10] + [4] * 7


async def test_workers_are_distributed_and_replaced() -> None:
    """SEMANTICS 15.22"""
    async with System("boss") as system:
        for node in NODES:
            await system.spawn_node(node)
        pool = await system.spawn(Pool, child(Worker, node=NODES), PoolSize(2, 2))
        pids = await asyncio.gather(*(pool.ask(Work(), timeout=None) for _ in range(2)))
        assert len(set(pids) - {os.getpid()}) == 2
        actions = ["crash", "", "crash", "", "", ""]
        replies = await asyncio.gather(*(pool.ask(Work(action), None) for action in actions), return_exceptions=True)
        assert [isinstance(reply, Refused) for reply in replies] == [bool(action) for action in actions]

        rules = JobRules(backoff=Backoff(0.01))
        jobs = await system.spawn(Jobs, child(Worker, node=NODES), PoolSize(1, 1), rules)
        job = await submit(jobs, Work("hang"))

        async def read_progress(attempt: int) -> int | None:
            status = await job.status()
            return status.progress if status.attempts == attempt else None

        os.kill(await wait_until(lambda: read_progress(1)), signal.SIGKILL)
        await wait_until(lambda: read_progress(2))
        assert await job.cancel()
        assert await jobs.ask(Work(), timeout=None) != os.getpid()


async def test_a_factory_that_no_process_can_import_fails_the_spawn() -> None:
    """SEMANTICS 15.22"""
    async with System("boss") as system:
        with pytest.raises(StartFailed, match="can be imported by its name"):
            await system.spawn(Keyed(lambda key: Worker()), node="one")
