"""Repeats of asks after a deployment that changes the classes of their messages."""

import pytest

from actors import Actor, Ask, Durable, Refused, System, Tell
from actors.durable.store import Change
from actors.testing import MemoryStore

RELEASED_STATE = "81a762616c616e636564"
RELEASED_REPLIES = "92a92f2f7265706c696573c71e039195a472656e74c4084e1f0f9d45122395cb7ff000000000000000c40164"
"""What 0.7.0 has stored for ``ask(Credit(Money(100), fee=5), id="rent")``, with the default 0 for ``fee``."""


class Account(Actor):
    keep_replies_seconds = float("inf")
    balance: Durable[int] = 0

    async def receive(self, message) -> int:
        self.balance += message.money.cents
        return self.balance


def define(name, **defaults):
    """Returns a function that builds a credit, whose nested class has ``name``."""
    money = type(Tell)(name, (Tell,), {"__annotations__": {"cents": int}, "__qualname__": "M"}, wire_name="shop.Money")
    namespace = {"__annotations__": {"money": money, **dict.fromkeys(defaults, int)}, **defaults}
    credit = type(Ask)("Credit", (Ask,), namespace, wire_name="shop.Credit")
    return lambda cents, **values: credit(money(cents), **values)


@pytest.mark.parametrize("is_released", [False, True])
@pytest.mark.parametrize("name", ["Money", "Amount"])
@pytest.mark.parametrize("defaults", [{"fee": 0}, {"fee": 5}, {"tax": 1, "fee": 5, "tip": 0}], ids=str)
async def test_a_repeat_gets_its_reply_after_a_rename_or_a_new_default(is_released, name, defaults):
    """SEMANTICS 22.9, 22.24"""
    store = MemoryStore()
    if is_released:
        store.apply([Change("account", bytes.fromhex(RELEASED_STATE), [bytes.fromhex(RELEASED_REPLIES)])])
    else:
        async with System(store=store) as system:
            await (await system.spawn(Account, name="account")).ask(define("Money", fee=0)(100, fee=5), id="rent")
    credit = define(name, **defaults)
    async with System(store=store) as system:
        account = await system.spawn(Account, name="account")
        assert await account.ask(credit(1), id="other") == 101
        assert await account.ask(credit(100, fee=5), id="rent") == 100
        for other in (credit(101, fee=5), credit(100, fee=0), credit(100, fee=6)):
            with pytest.raises(Refused, match="id reused"):
                await account.ask(other, id="rent")
