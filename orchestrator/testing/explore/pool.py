"""The search's side of the ``worker`` processes."""

import asyncio
import sys
from contextlib import suppress

import msgspec

from orchestrator.testing.explore.errors import ExploreError
from orchestrator.testing.explore.playing.run import RunRequest
from orchestrator.testing.explore.records import RunResult
from orchestrator.testing.explore.scenario import Scenario

MAX_LINE_BYTES = 2**30


class WorkerPool:
    """Starts a worker whenever a run finds none idle."""

    def __init__(self, scenario: Scenario) -> None:
        self._scenario = scenario
        self._workers: list[asyncio.subprocess.Process] = []
        self._idle_workers: list[asyncio.subprocess.Process] = []

    async def make_run(self, request: RunRequest) -> RunResult:
        while not self._idle_workers:
            await self.start_worker()
        worker = self._idle_workers.pop()
        result = await _ask_worker(worker, request, RunResult)
        self._idle_workers.append(worker)
        return result

    async def start_worker(self) -> bool:
        """Returns whether its runs have their own network. In its own session, it does not get the user's Ctrl-C."""
        command, pipe = (sys.executable, "-P", "-m", f"{__package__}.worker"), asyncio.subprocess.PIPE
        worker = await asyncio.create_subprocess_exec(
            *command, stdin=pipe, stdout=pipe, limit=MAX_LINE_BYTES, start_new_session=True
        )
        self._workers.append(worker)
        is_isolated = await _ask_worker(worker, self._scenario, bool)
        self._idle_workers.append(worker)
        return is_isolated

    async def stop(self) -> None:
        for worker in self._workers:
            assert worker.stdin is not None
            worker.stdin.close()
        for worker in self._workers:
            with suppress(ConnectionError):
                await worker.communicate()


async def _ask_worker[T](worker: asyncio.subprocess.Process, message: object, reply_type: type[T]) -> T:
    assert worker.stdin is not None
    assert worker.stdout is not None
    worker.stdin.write(msgspec.json.encode(message) + b"\n")
    line = await worker.stdout.readline()
    if not line.endswith(b"\n"):
        raise ExploreError(f"a worker process has ended with {await worker.wait()}")
    return msgspec.json.decode(line, type=reply_type)
