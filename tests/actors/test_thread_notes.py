"""The status of a cancelled job speaks of a thread only while that thread runs."""

import asyncio
import threading

import anyio.to_thread
import pytest

from actors.jobs.handler import was_waiting_for_thread

pytestmark = pytest.mark.real_loop


async def use_executor_then_wait(reached):
    await asyncio.get_running_loop().run_in_executor(None, int)
    reached.set()
    await asyncio.wait([asyncio.Future()])


async def test_a_wait_after_a_finished_thread_is_no_wait_for_a_thread():
    """SEMANTICS 23.6"""
    reached = asyncio.Event()
    task = asyncio.create_task(use_executor_then_wait(reached))
    await reached.wait()
    task.cancel()
    with pytest.raises(asyncio.CancelledError) as raised:
        await task
    assert not was_waiting_for_thread(raised.value)


@pytest.mark.parametrize("abandon_on_cancel", [True, False])
async def test_a_thread_of_anyio_counts_only_if_it_outlasts_the_cancellation(abandon_on_cancel):
    """SEMANTICS 23.6"""
    loop, reached, release = asyncio.get_running_loop(), asyncio.Event(), threading.Event()

    def block():
        loop.call_soon_threadsafe(reached.set)
        release.wait()

    task = asyncio.create_task(anyio.to_thread.run_sync(block, abandon_on_cancel=abandon_on_cancel))
    await reached.wait()
    task.cancel()
    for _ in range(5):
        await asyncio.sleep(0)
    has_left_the_thread = task.done()  # Without abandon_on_cancel, this depends on the version of anyio.
    release.set()
    with pytest.raises(asyncio.CancelledError) as raised:
        await task
    assert has_left_the_thread or not abandon_on_cancel
    assert was_waiting_for_thread(raised.value) is has_left_the_thread
