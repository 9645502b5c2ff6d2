"""An actor for each key."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from actors import Actor, Ask, Backoff, Down, Exit, Intensity, Keyed, System, child
from tests.actors.remoting.nodes import two_nodes

SAVE_SECONDS = 0.5
IDLE_SECONDS = 10.0


class Add(Ask[int]):
    amount: int
    crash: bool = False


class Cart(Actor):
    """Loads its total at the start and takes half a second to save it."""

    def __init__(self, key: str, saved: dict[str, int]) -> None:
        self.key = key
        self.saved = saved

    async def start(self) -> None:
        assert not self.saved.get(f"{self.key} is open"), "two actors have the same key"
        self.saved[f"{self.key} is open"] = 1
        await self.context.clock.sleep(0.1)
        self.total = self.saved.get(self.key, 0)

    async def receive(self, message: Add) -> int:
        if message.crash:
            raise RuntimeError("told to crash")
        self.total += message.amount
        return self.total

    async def stop(self, exit: Exit) -> None:
        total = self.total
        await self.context.clock.sleep(SAVE_SECONDS)
        self.saved[self.key] = total
        self.saved[f"{self.key} is open"] = 0


def keyed_carts(saved: dict[str, int], **options: Any) -> Keyed:
    return Keyed(child(Cart, saved, backoff=Backoff(0.01, 0.01)), IDLE_SECONDS, **options)


async def test_the_first_message_creates_the_actor_of_a_key() -> None:
    """SEMANTICS 21.1"""
    async with System() as system:
        shop = await system.spawn(keyed_carts({}), name="shop")
        assert sorted(await asyncio.gather(*(shop.of("ann").ask(Add(1)) for _ in range(3)))) == [1, 2, 3]
        assert await shop.of("a/b%2F").ask(Add(5)) == 5
        assert await system.ref("shop/ann").ask(Add(1)) == 4
        assert await shop.of(7).ask(Add(1)) == 1
        assert sorted(system.cells) == ["shop", "shop/7", "shop/a%2Fb%252F", "shop/ann"]
        with pytest.raises(ValueError, match="expected a key"):
            shop.of("")


async def test_an_idle_actor_ends_and_the_next_message_creates_another() -> None:
    """SEMANTICS 21.2"""
    saved: dict[str, int] = {}
    async with System() as system:
        shop = await system.spawn(keyed_carts(saved), name="shop")
        ann = shop.of("ann")
        for _ in range(5):
            await ann.ask(Add(1))
            await asyncio.sleep(IDLE_SECONDS - 1.0)
        assert system.statistics().spawned == 2
        end = asyncio.create_task(ann.ended())
        await asyncio.sleep(2.0)
        assert await end == Exit("normal")
        assert sorted(system.cells) == ["shop"]
        assert saved["ann"] == 5
        assert await ann.ask(Add(1)) == 6


@pytest.mark.parametrize("ordered", [False, True])
async def test_messages_for_an_ending_actor_wait_for_the_next(ordered: bool) -> None:
    """SEMANTICS 21.3"""
    saved: dict[str, int] = {}
    async with System() as system:
        shop = await system.spawn(keyed_carts(saved), name="shop")
        ann = shop.of("ann")
        await ann.ask(Add(1))
        stopping = asyncio.create_task(system.stop_actor(ann)) if ordered else None
        await asyncio.sleep(0.1 if ordered else IDLE_SECONDS + 0.1)
        assert saved.get("ann") is None, "it is being saved"
        replies = [asyncio.create_task(ref.ask(Add(10))) for ref in (ann, shop.of("ann"), ann)]
        await asyncio.sleep(0.0)
        assert sorted(await asyncio.gather(*replies)) == [11, 21, 31]
        if stopping is not None:
            await stopping
        assert system.statistics().dead_letters == {}
        assert system.statistics().restarts == 0
    assert saved["ann"] == 31


async def test_a_crash_keeps_the_queued_messages_up_to_the_limit() -> None:
    """SEMANTICS 21.4"""
    async with System() as system:
        shop = await system.spawn(keyed_carts({}, intensity=Intensity(1)), name="shop")
        ann = shop.of("ann")
        await ann.ask(Add(1))
        crash = asyncio.create_task(ann.ask(Add(0, crash=True)))
        assert await ann.ask(Add(2)) == 3, "the total was saved"
        for _ in range(2):
            with pytest.raises(Down):
                await ann.ask(Add(0, crash=True))
        assert await ann.ask(Add(1)) == 4
        with pytest.raises(Down):
            await crash


async def test_keys_work_from_another_node_and_watching_creates_nobody() -> None:
    """SEMANTICS 21.5"""
    async with two_nodes() as (a, b):
        shop = await b.spawn(keyed_carts({}), name="shop")
        ann = a.ref("shop", "b").of("ann")
        assert (await ann.ended()).reason == "missing"
        assert (await shop.of("ann").ended()).reason == "missing"
        assert sorted(b.cells) == ["shop"]
        assert await ann.ask(Add(1)) == 1
        await b.stop_actor(shop)
        with pytest.raises(Down):
            await ann.ask(Add(1))


async def test_stopping_everything_creates_nobody_new() -> None:
    """SEMANTICS 21.5"""
    saved: dict[str, int] = {}
    async with System() as system:
        shop = await system.spawn(keyed_carts(saved), name="shop")
        ann = shop.of("ann")
        await ann.ask(Add(1))
        stopping = asyncio.create_task(system.stop_actor(shop))
        await asyncio.sleep(0.1)
        with pytest.raises(Down):
            await ann.ask(Add(1))
        await stopping
        assert sorted(system.cells) == []
    assert saved["ann"] == 1
