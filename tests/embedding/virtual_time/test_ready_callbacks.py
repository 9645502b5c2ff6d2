"""Iterations of the event loop without polling: the order is the same, and other tasks are not delayed."""

import asyncio
import selectors

import pytest

from actors.testing.loop import DeterministicLoop
from orchestrator.embedding.virtual_time.ready_callbacks import MAX_ITERATIONS, get_ready_queue, run_ready_callbacks

pytestmark = pytest.mark.real_loop


class CountingSelector(selectors.DefaultSelector):
    asked = 0

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self.asked += 1
        return super().select(timeout)


async def run_ready() -> int:
    loop = asyncio.get_running_loop()
    ready = get_ready_queue(loop)
    assert ready is not None
    return await run_ready_callbacks(loop, ready)


async def record_steps(name: str, steps: int, order: list[str]) -> None:
    for step in range(steps):
        order.append(f"{name}{step}")
        await asyncio.sleep(0)


async def test_tasks_run_in_the_same_order_as_on_the_loop() -> None:
    order: list[str] = []
    tasks = [asyncio.ensure_future(record_steps(name, 3, order)) for name in "ab"]
    await run_ready()
    assert order == ["a0", "b0", "a1", "b1", "a2", "b2"]
    assert all(task.done() for task in tasks)


async def test_callbacks_that_the_loop_has_counted_run_exactly_once() -> None:
    """The iterations start in the middle of one of the loop's own, with other callbacks before and after them."""
    loop = asyncio.get_running_loop()
    order: list[int] = []
    for number in range(5):
        loop.call_soon(order.append, number)
    under_way = asyncio.ensure_future(run_ready())
    await asyncio.sleep(0)  # the callback that runs the iterations is scheduled now, and these come after it
    for number in range(5, 10):
        loop.call_soon(order.append, number)
    cancelled = loop.call_soon(order.append, -1)
    cancelled.cancel()
    await under_way
    assert order == list(range(10))


async def test_the_selector_is_polled_once_for_many_iterations() -> None:
    def count_polls() -> int:
        selector = CountingSelector()
        loop = asyncio.SelectorEventLoop(selector)

        async def main() -> int:
            order: list[str] = []
            task = asyncio.ensure_future(record_steps("a", 50, order))
            before = selector.asked
            await run_ready()
            assert task.done()
            return selector.asked - before

        try:
            return loop.run_until_complete(main())
        finally:
            loop.close()

    assert await asyncio.to_thread(count_polls) <= 3


async def test_an_endless_callback_does_not_prevent_polling() -> None:
    stop = asyncio.Event()
    count = 0

    async def spin() -> None:
        nonlocal count
        while not stop.is_set():
            count += 1
            await asyncio.sleep(0)

    spinning = asyncio.ensure_future(spin())
    assert await run_ready() == MAX_ITERATIONS
    assert count <= MAX_ITERATIONS + 2
    stop.set()
    await spinning


async def test_the_error_of_a_callback_goes_to_the_handler_of_the_loop() -> None:
    loop = asyncio.get_running_loop()
    errors: list[str] = []
    loop.set_exception_handler(lambda loop, context: errors.append(str(context["exception"])))
    order: list[int] = []
    loop.call_soon(lambda: 1 / 0)
    loop.call_soon(order.append, 1)
    await run_ready()
    loop.set_exception_handler(None)
    assert (errors, order) == (["division by zero"], [1])


def test_other_loops_and_debug_mode_run_normally() -> None:
    loop = asyncio.new_event_loop()
    assert get_ready_queue(loop) is not None
    loop.set_debug(True)
    assert get_ready_queue(loop) is None
    loop.close()
    deterministic = DeterministicLoop(7)
    assert get_ready_queue(deterministic) is None
    deterministic.close()
