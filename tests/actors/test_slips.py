"""Common mistakes get a message that names them."""

import asyncio
from contextlib import closing
from datetime import timedelta

import pytest

from actors import Actor, ActorError, Down, Keyed, Refused, StartFailed, System, submit
from tests.actors.cast import Add, Counter, Total


async def test_a_class_in_place_of_an_instance_is_named_every_time():
    async with System() as system:
        counter = await system.spawn(Counter)
        for send in (counter.ask, counter.tell, counter.tell_nowait, lambda message: submit(counter, message)) * 2:
            with pytest.raises(TypeError, match=r"found the class Total: write Total\(...\)"):
                await send(Total)


async def test_wrong_arguments_are_named():
    with pytest.raises(RuntimeError, match="async with System"):
        await System().spawn(Counter)
    async with System() as system:
        with pytest.raises(StartFailed, match="found an instance of Counter"):
            await system.spawn(Counter())
        with pytest.raises(Refused, match=r"ref.of\(key\)"):
            await (await system.spawn(Keyed(lambda key: Counter()))).ask(Total())
        counter = await system.spawn(Counter)
        with pytest.raises(TypeError, match="seconds as timeout, found timedelta"):
            await counter.ask(Total(), timedelta(seconds=1))
        with closing(asyncio.sleep(0)) as coroutine, pytest.raises(ActorError, match="an await is missing"):
            await counter.tell(Add(coroutine))


@pytest.mark.parametrize(
    ("methods", "message"),
    [
        ({"receive": lambda self, message: 1}, "define receive with async def"),
        ({"start": lambda self: None}, "define start with async def"),
        ({"__init__": lambda self: self.context}, "not in __init__"),
        ({"start": lambda self: self.context.send_after(Add(1), 1)}, "before the message, found Add"),
        ({}, "no method named receive"),
    ],
)
async def test_a_mistake_in_an_actor_is_named(methods, message):
    async with System() as system:
        with pytest.raises(ActorError, match=message):
            await (await system.spawn(type("Mistaken", (Actor,), methods))).ask(Total())


async def test_an_error_within_a_handler_gets_no_hint():
    class Awaiting(Actor):
        async def receive(self, message):
            await message

    async with System() as system:
        with pytest.raises(Down, match="await") as raised:
            await (await system.spawn(Awaiting)).ask(Total())
    assert "async def" not in str(raised.value)


async def test_mistakes_without_an_asker_are_logged(caplog, unconfigured):
    class Stopping(Counter):
        async def stop(self):
            pass

    async with System() as system:
        counter = await system.spawn(Stopping)
        await counter.tell("add")
        await counter.tell(Add("1"))
        await counter.ask(Total())
    for text in ("subclass of Tell or Ask type=str", "Expected `int`, got `str`", "async def stop(self, exit)"):
        assert text in caplog.text
