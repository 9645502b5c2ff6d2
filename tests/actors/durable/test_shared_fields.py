"""The handlers and tasks of an actor share its fields. SEMANTICS 22.2, 22.13"""

import asyncio

import pytest

from actors import Actor, Ask, Down, Durable, System
from actors.testing import MemoryStore


class Transfer(Ask[None]):
    waits_between: bool


class Withdraw(Ask[int]):
    amount: int


class Approve(Ask[None]):
    pass


class Read(Ask[tuple[int, int]]):
    pass


class Bank(Actor):
    """A transfer moves all savings to the current account, and needs an approval."""

    current: Durable[int] = 0
    savings: Durable[int] = 100

    def __init__(self):
        self.approved = asyncio.Event()

    async def receive(self, message: Transfer | Withdraw | Approve | Read):
        match message:
            case Transfer(waits_between):
                return self.context.later(self.transfer(waits_between))
            case Withdraw(amount):
                paid = min(amount, self.current)
                self.current -= paid
                return paid
            case Approve():
                return self.approved.set()
        return self.current, self.savings

    async def transfer(self, waits_between):
        if not waits_between:
            await self.approved.wait()
        self.current += self.savings
        await self.approved.wait()
        self.savings = 0


@pytest.mark.parametrize(("waits_between", "paid", "stored"), [(True, 30, (70, 100)), (False, 0, (0, 100))])
async def test_what_a_reply_depends_on_is_stored_and_changes_without_an_await_stay_together(
    waits_between, paid, stored
):
    async with System(store=MemoryStore()) as system:
        bank = await system.spawn(Bank, name="bank")
        transfer = asyncio.create_task(bank.ask(Transfer(waits_between)))
        await asyncio.sleep(0.1)
        assert await bank.ask(Withdraw(30)) == paid
        system.kill("bank")
        with pytest.raises(Down):
            await transfer
        assert await bank.ask(Read()) == stored


async def test_a_task_that_has_changed_a_field_can_wait_for_a_message_that_follows_another_reply():
    async with System(store=MemoryStore()) as system:
        bank = await system.spawn(Bank, name="bank")
        transfer = asyncio.create_task(bank.ask(Transfer(waits_between=True)))
        await asyncio.sleep(0.1)
        await bank.ask(Withdraw(30))
        await bank.ask(Approve())
        await transfer
        assert await bank.ask(Read()) == (70, 0)
