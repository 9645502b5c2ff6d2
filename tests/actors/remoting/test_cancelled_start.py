"""The start of an actor on another node may end at any point, as when a pool shrinks or stops."""

import asyncio

import pytest

from actors import Actor, System
from actors.durable.parent import Load
from actors.remoting.placement import HowBusy, HowEnded, Place, Ready, Remove
from actors.supervision import Restart
from tests.actors.cast import Total

LIBRARY_ASKS = {
    "place": lambda owner: Place(owner, "module:Worker", [], Restart.PERMANENT, 1.0, 1, ""),
    "ready": lambda _: Ready(),
    "how-ended": HowEnded,
    "how-busy": HowBusy,
    "remove": Remove,
    "load": lambda _: Load(["key"]),
}


class Slow(Actor):
    async def receive(self, message):
        await asyncio.sleep(2)
        return {Place: self.context.ref, Load: [], Total: 0}.get(type(message))


async def cancel_a_running_and_a_queued_ask(build_message):
    async with System() as system:
        slow = await system.spawn(Slow)
        asks = [asyncio.ensure_future(slow.ask(build_message(slow), None)) for _ in range(2)]
        await asyncio.sleep(1)
        for ask in asks:
            ask.cancel()
        await asyncio.sleep(2)
        assert system.statistics().dead_letters == {"late": 1, "expired": 1}


@pytest.mark.parametrize("name", LIBRARY_ASKS)
async def test_an_ask_that_the_library_has_cancelled_is_not_logged(name, capsys):
    """SEMANTICS 2.9"""
    await cancel_a_running_and_a_queued_ask(LIBRARY_ASKS[name])
    assert "dead letter" not in capsys.readouterr().out


async def test_an_ask_that_the_application_has_cancelled_is_logged(capsys):
    """SEMANTICS 2.9"""
    await cancel_a_running_and_a_queued_ask(lambda _: Total())
    assert capsys.readouterr().out.count("event='dead letter'") == 2
