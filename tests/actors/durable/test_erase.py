"""Erasing is a change of the state: it is stored or discarded like any other change."""

from __future__ import annotations

import asyncio
from contextlib import suppress

import pytest

from actors import Actor, ActorError, Ask, Down, Durable, Exit, Keyed, Refused, System, Tell, child
from actors.testing import MemoryStore


class Add(Ask[int]):
    pass


class Close(Ask[None]):
    how: str


class Expire(Tell):
    pass


class Cart(Actor):
    items: Durable[int] = 0
    erases_in_stop = False

    def __init__(self, owner: str, failures: list[Exception]) -> None:
        self.failures = failures

    async def receive(self, message: Add | Close | Expire) -> object:
        match message:
            case Add():
                self.items += 1
                return self.items
            case Close("handler") | Expire():
                await self._close()
            case Close("commit"):
                self.context.erase()
                await self.context.commit()
                await self._close()
            case Close("later"):
                return self.context.later(self._close())
            case Close("task"):
                self.context.task(self._close(), "close")
            case Close("reminder"):
                self.context.remind("expire", 10.0, Expire())
            case Close("stop"):
                self.erases_in_stop = True
                self.context.stop()
        return None

    async def _close(self) -> None:
        self.context.erase()
        if self.failures:
            raise self.failures.pop()

    async def stop(self, exit: Exit) -> None:
        if self.erases_in_stop:
            self.context.erase()


async def spawn_cart(system: System, failures: list[Exception]):
    cart = (await system.spawn(Keyed(child(Cart, failures)), name="carts")).of("ann")
    assert await cart.ask(Add()) == 1
    return cart


@pytest.mark.parametrize("how", ["handler", "later", "task", "reminder", "stop"])
async def test_the_state_can_be_erased_from_any_code_of_the_actor(how: str) -> None:
    """SEMANTICS 22.8"""
    store = MemoryStore(0.01)
    async with System(store=store) as system:
        cart = await spawn_cart(system, [])
        with suppress(Down):  # The end of the instance cancels a later reply.
            await cart.ask(Close(how))
        await asyncio.sleep(30.0)
        assert await store.scan("") == []


@pytest.mark.parametrize(
    ("how", "failure", "items"),
    [
        ("handler", RuntimeError("the payment failed"), 2),
        ("later", RuntimeError("the payment failed"), 2),
        ("commit", RuntimeError("the payment failed"), 1),
        ("handler", Refused("expired"), 1),
    ],
)
async def test_a_crash_discards_an_erasure_that_is_not_saved(how: str, failure: Exception, items: int) -> None:
    """SEMANTICS 22.3, 22.8"""
    async with System(store=MemoryStore(0.01)) as system:
        cart = await spawn_cart(system, [failure])
        with pytest.raises(ActorError):
            await cart.ask(Close(how))
        assert await cart.ask(Add()) == items


async def test_a_reminder_that_crashes_after_erasing_is_repeated() -> None:
    """SEMANTICS 22.8, 25.4"""
    store, failures = MemoryStore(0.01), [RuntimeError("the archive is down")] * 3
    async with System(store=store) as system:
        await (await spawn_cart(system, failures)).ask(Close("reminder"))
        await asyncio.sleep(120.0)
        assert (failures, await store.scan("")) == ([], [])


class Quitter(Actor):
    async def receive(self, message: Close) -> None:
        if message.how == "itself":
            self.context.stop()
        await asyncio.sleep(2.0)
        raise RuntimeError("the payment failed")


@pytest.mark.parametrize("how", ["itself", "by the system"])
async def test_a_crash_is_reported_although_the_actor_is_already_stopping(how: str) -> None:
    """SEMANTICS 5.1"""
    async with System() as system:
        reply = asyncio.ensure_future((await system.spawn(Quitter)).ask(Close(how)))
        await asyncio.sleep(1.0)
    with pytest.raises(Down, match=r"crashed.*the payment failed"):
        await reply
    assert system.statistics().crashes == 1
