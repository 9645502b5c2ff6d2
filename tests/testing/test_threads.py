"""The loop of an async test without a seed runs threads, and virtual time waits for them."""

import asyncio
import math
import threading

import anyio
import anyio.from_thread
import httpx
import pytest
from fastapi import Depends, FastAPI

from actors.testing import Deadlock, NotSimulated, run
from orchestrator import Cluster, Unmet
from orchestrator.testing.loops import threads
from orchestrator.testing.loops.threads import ThreadTolerantLoop

WAYS = {
    "asyncio": asyncio.to_thread,
    "anyio": anyio.to_thread.run_sync,
    "own limiter": lambda function: anyio.to_thread.run_sync(function, limiter=anyio.CapacityLimiter(1)),
}


def run_without_seed(main):
    with asyncio.Runner(loop_factory=lambda: ThreadTolerantLoop(1)) as runner:
        return runner.run(main)


@pytest.mark.parametrize("way", WAYS)
def test_virtual_time_stands_still_while_a_thread_works(way, monkeypatch):
    monkeypatch.setattr(threads, "THREAD_SECONDS", 300)

    async def main():
        async with asyncio.timeout(1):
            return [await WAYS[way](lambda: sum(range(100_000))) for _ in range(5)], asyncio.get_running_loop().time()

    assert run_without_seed(main()) == ([4999950000] * 5, 0)


@pytest.mark.parametrize("way", WAYS)
def test_virtual_time_goes_on_for_a_thread_that_waits_for_it(way, monkeypatch):
    monkeypatch.setattr(threads, "THREAD_SECONDS", 0.01)

    async def main():
        is_due = threading.Event()
        asyncio.get_running_loop().call_later(3600, is_due.set)
        await WAYS[way](is_due.wait)
        return asyncio.get_running_loop().time()

    assert run_without_seed(main()) == 3600


def test_a_task_that_polls_in_a_thread_does_not_stop_virtual_time(monkeypatch):
    monkeypatch.setattr(threads, "THREAD_SECONDS", 0.01)

    async def main():
        timer = asyncio.create_task(asyncio.sleep(3600))
        while not timer.done():
            await asyncio.to_thread(threading.Event().wait, 0.002)

    run_without_seed(main())


def test_virtual_time_does_not_wait_for_the_threads_of_another_loop(monkeypatch):
    monkeypatch.setattr(threads, "THREAD_SECONDS", math.inf)
    has_started, may_end = threading.Event(), threading.Event()
    with anyio.from_thread.start_blocking_portal() as portal:
        portal.start_task_soon(anyio.to_thread.run_sync, lambda: has_started.set() or may_end.wait())
        has_started.wait()
        assert run_without_seed(asyncio.sleep(3600, "done")) == "done"
        may_end.set()


def test_a_def_endpoint_with_a_dependency_calls_the_cluster():
    app = FastAPI()

    def name_namespace():
        yield "default"

    @app.get("/")
    def read_phase(name: str = Depends(name_namespace)):
        return anyio.from_thread.run(app.state.cluster.get, f"namespace/{name}").status.phase

    async def main():
        client = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://app")
        async with Cluster(nodes=0) as app.state.cluster, client:
            return (await client.get("/")).json()

    assert run_without_seed(main()) == "Active"


def test_a_deadlock_without_threads_is_still_reported():
    with pytest.raises(Deadlock):
        run_without_seed(asyncio.Event().wait())


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")
def test_with_a_seed_a_thread_of_anyio_is_refused_instead_of_a_deadlock():
    is_refused = threading.Event()
    with pytest.raises(NotSimulated, match="no threads"):
        run(anyio.to_thread.run_sync(is_refused.wait, abandon_on_cancel=True), seed=1)
    is_refused.set()


def test_a_failed_wait_names_the_line_at_which_a_thread_still_runs(monkeypatch):
    monkeypatch.setattr(threads, "THREAD_SECONDS", 0)
    has_started, may_end = threading.Event(), threading.Event()

    def handle():
        has_started.set() or may_end.wait()

    async def main():
        async with Cluster(nodes=0) as cluster:
            handler = asyncio.get_running_loop().run_in_executor(None, handle)
            has_started.wait()
            try:
                await cluster.wait("configmap/result", "exists", timeout=1)
            finally:
                may_end.set()
                await handler

    with pytest.raises(Unmet, match=rf"still running at {__file__}:{handle.__code__.co_firstlineno + 1}\b"):
        run_without_seed(main())
