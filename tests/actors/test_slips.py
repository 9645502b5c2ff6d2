"""Common mistakes get a message that names them."""

import asyncio
import re
from contextlib import closing
from datetime import timedelta

import pytest

from actors import Actor, ActorError, Down, Durable, Keyed, Refused, StartFailed, StateMachine, System, submit
from actors.testing import MemoryStore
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


async def take_nothing(self):
    pass


async def take_two(self, first, second):
    pass


async def record_message(self, message):
    self.context.record(message)


async def take_event(self, event: Add):
    pass


async def yield_reply(self, message):
    yield 1


async def become_wrong_handler(self):
    self.context.become(take_nothing.__get__(self))


DURABLE = {"__annotations__": {"total": Durable[int]}}
MACHINE = {"initial": "idle", "transitions": {"idle": ()}}


@pytest.mark.parametrize(
    ("base", "members", "message"),
    [
        (Actor, {"receive": take_nothing}, r"takes 1 .*; expected .*\(self, message\)"),
        (Actor, {"receive": take_two, **DURABLE}, r"missing 1 .*; expected .*\(self, message\)"),
        (Actor, {"receive": yield_reply}, "cannot yield"),
        (Actor, {"start": take_two}, r"Mistaken.start expected='async def start\(self\)"),
        (Actor, {"start": become_wrong_handler}, r"such as async def take_nothing\(self, message\)"),
        (Actor, {"apply": take_event, "receive": record_message, **DURABLE}, "define it without async"),
        (StateMachine, {"idle": take_nothing, **MACHINE}, r"such as async def take_nothing\(self, message\)"),
    ],
)
async def test_a_handler_with_the_wrong_signature_is_named(base, members, message, caplog, unconfigured):
    async with System(store=MemoryStore()) as system:
        with pytest.raises(ActorError) as raised:
            await (await system.spawn(type("Mistaken", (base,), members), name="mistaken")).ask(Total())
    assert re.search(message, f"{raised.value}\n{caplog.text}")


@pytest.mark.parametrize(
    ("hook", "method"),
    [
        ("stop", take_nothing),
        ("on_child_exit", take_event),
    ],
)
async def test_a_wrong_hook_that_is_called_later_is_logged_at_the_start(hook, method, caplog, unconfigured):
    async with System(store=MemoryStore()) as system:
        await system.spawn(type("Mistaken", (Actor,), {hook: method, **DURABLE}), name="mistaken")
        assert re.search(rf"a hook has the wrong signature .*Mistaken\.{hook} .*def {hook}\(self", caplog.text)


async def test_hooks_with_unusual_but_right_signatures_are_not_logged(caplog, unconfigured):
    class Unusual(Actor):
        total: Durable[int] = 0

        async def start(self, eager=True):
            pass

        def stop(self, *args):
            return asyncio.sleep(0)

    async with System(store=MemoryStore()) as system:
        await system.spawn(Unusual, name="unusual")
    assert caplog.text == ""
