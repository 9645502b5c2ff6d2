"""The tools of asyncio show where an actor hangs."""

import asyncio
import subprocess
import sys

import pytest

from actors import Actor, Ask, Durable, Pool, System, temporary
from actors.testing import MemoryStore


class Pay(Ask[None]):
    pass


async def call_the_payment_provider():
    await asyncio.Event().wait()


class Checkout(Actor):
    async def receive(self, message: Pay):
        await call_the_payment_provider()


class StoredCheckout(Checkout):
    total: Durable[int] = 0


class StuckStart(Actor):
    async def start(self):
        await call_the_payment_provider()


def list_stuck_tasks():
    tasks = asyncio.all_tasks()
    return [task.get_name() for task in tasks if "call_the_payment_provider" in asyncio.format_call_graph(task)]


@pytest.mark.parametrize(
    ("arguments", "ask_id"),
    [([Checkout], None), ([StoredCheckout], None), ([StoredCheckout], "a"), ([Pool, Checkout], None)],
)
async def test_the_task_of_a_stuck_handler_has_the_actors_path_and_the_users_frames(arguments, ask_id):
    """SEMANTICS 4.10"""
    async with System(store=MemoryStore(), drain_seconds=0) as system:
        ref = await system.spawn(*arguments, name="order", restart=temporary)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(asyncio.shield(asking := asyncio.create_task(ref.ask(Pay(), id=ask_id))), 1)
        assert [name.partition("/")[0] for name in list_stuck_tasks()] == ["order"]
        asking.cancel()


async def test_a_stuck_start_is_visible_too():
    """SEMANTICS 4.10"""
    async with System() as system:
        spawning = asyncio.create_task(system.spawn(StuckStart, name="order"))
        await asyncio.sleep(1)
        assert list_stuck_tasks() == ["order: start and stop"]
        spawning.cancel()


async def test_an_idle_actor_has_no_task():
    async with System() as system:
        before = asyncio.all_tasks()
        await system.spawn(Checkout)
        assert asyncio.all_tasks() == before


async def hang_until_killed():
    async with System(store=MemoryStore()) as system:
        refs = [await system.spawn(cls, name=f"order-{cls.__name__}") for cls in (Checkout, StoredCheckout)]
        asks = asyncio.gather(*(ref.ask(Pay(), None) for ref in refs))
        await asyncio.wait([asks], timeout=0.1)
        print("stuck", flush=True)
        await asks


@pytest.mark.slow
@pytest.mark.parametrize("command", ["ps", "pstree"])
def test_another_process_sees_the_stuck_handlers(command):
    """SEMANTICS 4.10"""
    program = f"import asyncio, {__name__} as module; asyncio.run(module.hang_until_killed())"
    with subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE) as process:
        try:
            assert process.stdout.readline() == b"stuck\n"
            tool = subprocess.run([sys.executable, "-m", "asyncio", command, str(process.pid)], capture_output=True)
        finally:
            process.kill()
    output = (tool.stdout + tool.stderr).decode()
    if "permission" in output.lower():
        pytest.skip("this user may not read the memory of another process")
    assert "order-Checkout" in output
    assert "order-StoredCheckout" in output
    assert output.count("call_the_payment_provider") == 2
