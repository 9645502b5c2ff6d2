"""The tasks of objects that are not actors."""

import asyncio

import pytest
from structlog.testing import capture_logs

from actors import Actor, System
from actors.patterns.tasks import BackgroundTasks, RequestTasks


async def fail_after(seconds, error):
    await asyncio.sleep(seconds)
    raise error


def list_crashed_tasks(logs):
    return [entry["task"] for entry in logs if entry["event"] == "a task crashed"]


class Scanner:
    """An object that outlives its actor. Its first scan fails."""

    def __init__(self):
        self.tasks = BackgroundTasks()
        self.starts = 0

    def open(self):
        self.starts += 1
        self.tasks.start(fail_after(1.0, OSError("gone")) if self.starts == 1 else asyncio.Event().wait(), "scan")


class Owner(Actor):
    def __init__(self, scanner):
        self._scanner = scanner

    async def start(self):
        self._scanner.open()


async def test_the_exception_of_a_background_task_restarts_the_actor_that_started_the_task():
    """SEMANTICS 5.10"""
    scanner = Scanner()
    async with System() as system:
        owner = await system.spawn(Owner, scanner)
        await asyncio.sleep(5.0)
        assert (system.statistics().crashes, scanner.starts, len(scanner.tasks)) == (1, 2, 1)
        await system.stop_actor(owner)
        assert len(scanner.tasks) == 0


async def test_the_exception_of_a_background_task_without_an_actor_is_logged():
    """SEMANTICS 5.10"""
    scanner = Scanner()
    with capture_logs() as logs:
        scanner.open()
        await asyncio.sleep(5.0)
    assert list_crashed_tasks(logs) == ["scan"]
    scanner.open()
    await scanner.tasks.close()
    assert len(scanner.tasks) == 0


async def test_the_unexpected_exception_of_a_request_task_is_logged_and_its_actor_continues():
    """SEMANTICS 5.11"""

    class Server(Actor):
        async def start(self):
            self.connections = RequestTasks(OSError)
            self.connections.start(fail_after(1.0, ConnectionResetError()), "reset by the peer")
            self.connections.start(fail_after(1.0, KeyError("bug")), "faulty")

    async with System() as system:
        with capture_logs() as logs:
            await system.spawn(Server)
            await asyncio.sleep(5.0)
        assert list_crashed_tasks(logs) == ["faulty"]
        assert system.statistics().crashes == 0


async def test_a_block_ends_its_request_tasks_and_raises_the_first_exception_unwrapped():
    tasks = RequestTasks(OSError)
    endless = tasks.start(asyncio.Event().wait(), "endless")
    tasks.start(fail_after(1.0, OSError("lost")), "failing")
    with pytest.raises(OSError, match="lost"):
        async with tasks:
            (await tasks.wait_for_first()).pop().result()
    assert endless.cancelled()
