"""Durable actors in a worker process keep their state in the store of the parent."""

from __future__ import annotations

import os
import signal
from pathlib import Path
from typing import Any

import pytest

from actors import Actor, Ask, Backoff, Down, Keyed, Ref, StartFailed, Supervisor, System, child
from tests.actors.durable.accounts import Account, Deposit, Document, Note, Notes

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]
FAST = Backoff(0.01, 0.01)


class Pid(Ask[int]):
    pass


class FarAccount(Account):
    """Tells its process."""

    async def receive(self, message: Any) -> Any:
        return os.getpid() if isinstance(message, Pid) else await super().receive(message)


class Branch(Actor):
    """Has a durable child of its own."""

    async def start(self) -> None:
        self.vault = await self.context.spawn(Account, name="vault")

    async def receive(self, message: Deposit) -> int:
        total: int = await self.vault.ask(message)
        return total


class Bank(Actor):
    async def receive(self, message: Notes) -> list[str]:
        accounts = await self.context.spawn(Keyed(lambda key: Account()), name="accounts")
        await accounts.of("ann").ask(Deposit(1), 30.0)
        return await self.context.system.list_keys(accounts)


async def test_an_actor_there_lists_its_stored_keys(tmp_path: Path) -> None:
    async with System(store=tmp_path / "bank.db") as system:
        await system.spawn_node("far")
        assert await (await system.spawn(Bank, name="bank", node="far")).ask(Notes(), 60.0) == ["ann"]


async def ask_until_answered(ref: Ref[Any], message: Any) -> Any:
    """Repeat the ask while the actor is down, and return the first reply."""
    while True:
        try:
            return await ref.ask(message, timeout=30.0)
        except Down:
            pass


async def test_a_killed_process_loses_no_answered_change(tmp_path: Path) -> None:
    """SEMANTICS 22.10"""
    async with System(store=tmp_path / "bank.db") as system:
        await system.spawn_node("far", backoff=FAST)
        ann = await system.spawn(FarAccount, name="ann", node="far", backoff=FAST)
        paper = await system.spawn(Document, name="paper", node="far", backoff=FAST)
        branch = await system.spawn(Branch, name="branch", node="far", backoff=FAST)
        assert [await ann.ask(Deposit(1)) for _ in range(100)][-1] == 100
        await paper.tell(Note("a"))
        assert await paper.ask(Notes()) == ["a"]
        assert await branch.ask(Deposit(7)) == 7
        process = await ann.ask(Pid())
        assert process != os.getpid()
        os.kill(process, signal.SIGKILL)
        assert await ask_until_answered(ann, Deposit(1)) == 101
        assert await ask_until_answered(paper, Notes()) == ["a"]
        assert await ask_until_answered(branch, Deposit(1)) == 8
        await ann.tell(Note("stored at the stop"))
    async with System(store=tmp_path / "bank.db") as system:
        here = await system.spawn(Account, name="ann")
        assert await here.ask(Deposit(1)) == 102
        assert await here.ask(Notes()) == ["stored at the stop"]


async def test_an_actor_there_needs_a_name(tmp_path: Path) -> None:
    """SEMANTICS 22.1"""
    async with System(store=tmp_path / "bank.db") as system:
        await system.spawn_node("far")
        with pytest.raises(StartFailed, match="give it one"):
            await system.spawn(Account, node="far")


async def test_an_actor_there_needs_named_ancestors(tmp_path: Path) -> None:
    """SEMANTICS 22.1"""
    async with System(store=tmp_path / "bank.db") as system:
        await system.spawn_node("far")
        with pytest.raises(StartFailed, match="each of its ancestors"):
            await system.spawn(Supervisor(children=[child(Account, name="ann", node="far")]))
