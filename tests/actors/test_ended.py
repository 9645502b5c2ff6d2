"""How an application learns that an actor has ended for good."""

import asyncio

import pytest

from actors import Backoff, Escalated, Exit, Ref, System, temporary, transient
from tests.actors.cast import Add, Counter, Crash
from tests.actors.remoting.nodes import two_nodes

QUICK = Backoff(0.01, 0.01)


async def test_the_end_of_an_actor_can_be_awaited_across_its_restarts() -> None:
    """SEMANTICS 9.7"""
    async with System() as system:
        ref = await system.spawn(Counter, name="one", restart=transient, backoff=QUICK)
        end = asyncio.create_task(ref.ended())
        await ref.tell(Crash())
        await asyncio.sleep(1.0)
        assert not end.done()
        await system.stop_actor(ref)
        assert await end == Exit("shutdown")
        assert (await ref.ended()).reason == "missing"
        once = await system.spawn(Counter, restart=temporary)
        end = asyncio.create_task(once.ended())
        await asyncio.sleep(0.0)
        await once.tell(Crash("no"))
        assert await end == Exit("crashed", "RuntimeError: no")


async def test_the_end_of_an_actor_on_another_node_can_be_awaited() -> None:
    """SEMANTICS 9.7"""
    async with two_nodes() as (a, b):
        ref = await b.spawn(Counter, name="one", backoff=QUICK)
        end = asyncio.create_task(a.ref("one", "b").ended())
        await asyncio.sleep(0.1)
        await ref.tell(Crash())
        await asyncio.sleep(1.0)
        assert not end.done()
        await b.stop_actor(ref)
        assert await end == Exit("shutdown")


async def crash_for_good(system: System) -> Ref[Crash]:
    ref: Ref[Crash] = await system.spawn(Counter, name="faulty", backoff=QUICK)
    for _ in range(7):
        await ref.tell(Crash("again"))
    return ref


async def run_application(replacement_error: type[BaseException] | None = None) -> None:
    """Run an application that waits for ever, and turns its cancellation into another error or none."""
    async with System() as system:
        await crash_for_good(system)
        try:
            await asyncio.get_running_loop().create_future()
        except asyncio.CancelledError:
            if replacement_error is not None:
                raise replacement_error from None


async def test_an_application_learns_that_an_actor_was_given_up() -> None:
    """SEMANTICS 6.13"""
    with pytest.raises(
        Escalated, match=r"faulty was given up: more than 5 restarts in 10 s, set by intensity, .* again"
    ):
        await run_application(asyncio.CancelledError)
    task = asyncio.current_task()
    assert task is not None
    assert task.cancelling() == 0
    with pytest.raises(Escalated):
        await run_application()
    with pytest.raises(KeyError):
        await run_application(KeyError)


async def test_an_application_may_handle_that_an_actor_was_given_up() -> None:
    """SEMANTICS 6.13"""
    lost: list[str] = []
    async with System(given_up=lambda ref, exit: lost.append(f"{ref.path}: {exit.reason}")) as system:
        await crash_for_good(system)
        await asyncio.sleep(60.0)
        assert lost == ["faulty: intensity"]
    async with System() as system:
        ref = await crash_for_good(system)
        assert (await ref.ended()).reason == "intensity"
        await (await system.spawn(Counter)).tell(Add(1))
