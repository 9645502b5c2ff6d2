"""Durable fields of actors."""

from __future__ import annotations

import asyncio
from pathlib import Path
from typing import Any

import pytest

from actors import (
    Actor,
    Ask,
    AskTimeout,
    Down,
    Durable,
    Intensity,
    Keyed,
    Mailbox,
    Ref,
    Refused,
    StartFailed,
    StateMachine,
    System,
    child,
    temporary,
)
from actors.testing import MemoryStore, Probe
from tests.actors.durable.accounts import (
    Account,
    Close,
    Crash,
    Deposit,
    Document,
    Note,
    Notes,
    Withdraw,
    keyed_accounts,
)
from tests.actors.scene import FAST

SLOW = 0.5
"""Seconds of a commit that a test looks into."""


async def test_the_next_run_continues_with_the_state_of_the_last(tmp_path: Path) -> None:
    """SEMANTICS 22.1"""
    for run in range(3):
        async with System(store=tmp_path / "bank.db") as system:
            ann = await system.spawn(Account, name="ann")
            assert await ann.ask(Deposit(1)) == run + 1
            await ann.tell(Note(str(run)))
            assert await ann.ask(Notes()) == [str(number) for number in range(run + 1)]
            account: Any = system.cells["ann"].actor
            assert account.visits == 3, "other fields are not stored"


async def test_two_actors_share_no_default() -> None:
    """SEMANTICS 22.1"""
    async with System(store=MemoryStore()) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        await accounts.of("ann").tell(Note("mine"))
        assert await accounts.of("bob").ask(Notes()) == []


async def test_an_actor_without_a_store_or_a_name_does_not_start() -> None:
    """SEMANTICS 22.1"""
    async with System() as system:
        with pytest.raises(StartFailed, match=r"Account has durable fields, which need System\(store=...\)"):
            await system.spawn(Account, name="ann")
    async with System(store=MemoryStore()) as system:
        with pytest.raises(StartFailed, match="stored under its name: give it one"):
            await system.spawn(Account)
        await system.spawn(Account, name="account-7")


class Late(Ask[int]):
    seconds: float


class Clock(Account):
    """Changes its state in a later reply, in ``start`` and in ``stop``."""

    starts: Durable[int] = 0
    stops: Durable[int] = 0

    async def start(self) -> None:
        await super().start()
        self.starts += 1

    async def stop(self, exit: Any) -> None:
        await super().stop(exit)
        self.stops += 1

    async def receive(self, message: Late) -> Any:
        return self.context.later(self._increment_after(message.seconds))

    async def _increment_after(self, seconds: float) -> int:
        await self.context.clock.sleep(seconds)
        self.total += 1
        return self.total


async def test_a_reply_leaves_after_the_commit_of_what_it_tells() -> None:
    """SEMANTICS 22.2"""
    store = MemoryStore(SLOW)
    async with System(store=store) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        ann = accounts.of("ann")
        started_at = system.clock.monotonic()
        change = asyncio.create_task(ann.ask(Deposit(5)))
        await asyncio.sleep(0.1)
        reader = asyncio.create_task(ann.ask(Notes()))
        refused = asyncio.create_task(accounts.of("bob").ask(Withdraw(1)))
        await asyncio.sleep(0.1)
        assert not reader.done(), "its handler could see the deposit"
        assert await change == 5
        assert system.clock.monotonic() == pytest.approx(started_at + SLOW)
        await reader
        assert system.clock.monotonic() == pytest.approx(started_at + SLOW)
        with pytest.raises(Refused, match="overdrawn"):
            await refused
        assert system.clock.monotonic() == pytest.approx(started_at + 2 * SLOW)
        started_at = system.clock.monotonic()
        assert await ann.ask(Notes()) == []
        assert system.clock.monotonic() == started_at, "nothing has changed"


async def test_a_later_reply_leaves_after_the_commit_too() -> None:
    """SEMANTICS 22.1, 22.2"""
    store = MemoryStore(SLOW)
    for run in range(2):
        async with System(store=store) as system:
            clock = await system.spawn(Clock, name="clock")
            replies = await asyncio.gather(*(clock.ask(Late(seconds)) for seconds in (1.0, 1.2)))
            assert replies == [2 * run + 1, 2 * run + 2]
            assert system.clock.monotonic() > 1.2 + SLOW
            actor: Any = system.cells["clock"].actor
            assert (actor.starts, actor.stops) == (run + 1, run)


async def test_many_changes_share_a_commit() -> None:
    """SEMANTICS 22.2"""
    async with System(store=MemoryStore(SLOW)) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        started_at = system.clock.monotonic()
        asks = [accounts.of(number % 50).ask(Deposit(1)) for number in range(500)]
        assert sorted(await asyncio.gather(*asks)) == [total for total in range(1, 11) for _ in range(50)]
        assert system.clock.monotonic() <= started_at + 3 * SLOW


async def test_a_crash_discards_the_changes_of_its_handler_alone() -> None:
    """SEMANTICS 22.3"""
    async with System(store=MemoryStore()) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        ann = accounts.of("ann")
        await ann.ask(Deposit(5))
        with pytest.raises(Down):
            await ann.ask(Crash())
        assert await ann.ask(Deposit(1)) == 6


async def test_a_state_that_cannot_be_stored_ends_its_instance() -> None:
    """SEMANTICS 22.4"""
    store = MemoryStore()
    async with System(store=store) as system:
        ann = await system.spawn(Account, name="ann", backoff=FAST)
        await ann.ask(Deposit(5))
        store.broken = "the disk is full"
        with pytest.raises(Down, match="its state was not saved: the store in memory: the disk is full"):
            await ann.ask(Deposit(1))
        store.broken = ""
        assert await ann.ask(Deposit(1)) == 6


class SelectiveFailureStore(MemoryStore):
    """Cannot store the state of one actor."""

    async def commit(self, changes: Any) -> None:
        self.broken = "too large" if any(change.key == "bank/bob" for change in changes) else ""
        try:
            await super().commit(changes)
        finally:
            self.broken = ""


async def test_a_fault_of_one_state_does_not_affect_others() -> None:
    """SEMANTICS 22.4"""
    async with System(store=SelectiveFailureStore(SLOW)) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        asks = [accounts.of(name).ask(Deposit(1)) for name in ("ann", "bob", "cid")]
        ann, bob, cid = await asyncio.gather(*asks, return_exceptions=True)
        assert (ann, cid) == (1, 1)
        assert isinstance(bob, Down)


async def test_the_next_instance_sees_what_the_last_one_changed() -> None:
    """SEMANTICS 22.5"""
    async with System(store=MemoryStore(SLOW)) as system:
        accounts = await system.spawn(keyed_accounts(idle_seconds=0.1), name="bank")
        ann = accounts.of("ann")
        for number in range(5):
            await ann.tell(Note(str(number)))
            await asyncio.sleep(0.1)  # It ends while its state is being stored.
        assert await ann.ask(Notes()) == list("01234")
        assert system.statistics().dead_letters == {}


async def test_a_state_is_loaded_when_its_actor_is_spoken_to() -> None:
    """SEMANTICS 22.5"""
    store = MemoryStore()
    async with System(store=store) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        await asyncio.gather(*(accounts.of(number).ask(Deposit(number)) for number in range(100)))
    async with System(store=store) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        assert await accounts.of(7).ask(Deposit(0)) == 7
        assert sorted(system.cells) == ["bank", "bank/7"]


async def test_a_stop_keeps_the_answers_of_finished_handlers() -> None:
    """SEMANTICS 22.2"""
    async with System(store=MemoryStore(SLOW)) as system:
        ann = await system.spawn(Account, name="ann")
        change = asyncio.create_task(ann.ask(Deposit(5)))
        await asyncio.sleep(0.1)
        await system.stop_actor(ann)
        assert not change.done()
        assert await change == 5


class Both(Actor):
    """Asks back whoever asked it before."""

    total: Durable[int] = 0

    async def receive(self, message: Deposit | Back) -> int:
        self.total += 1
        return await message.to.ask(Deposit(1)) if isinstance(message, Back) else self.total


class Back(Ask[int]):
    to: Ref[Any]


async def test_an_asker_that_waits_for_the_disk_can_be_asked() -> None:
    """SEMANTICS 22.2"""
    async with System(store=MemoryStore(SLOW)) as system:
        first = await system.spawn(Both, name="one")
        second = await system.spawn(Both, name="two")
        asking = asyncio.create_task(first.ask(Back(second)))
        await asyncio.sleep(0.1)
        assert await second.ask(Back(first)) == 2
        assert await asking == 1


class Brief(Actor):
    total: Durable[int] = 0

    async def receive(self, message: Deposit) -> Any:
        self.context.become(self._receive_after_become)
        self.total += message.amount
        return self.total

    async def _receive_after_become(self, message: Any) -> int:
        self.total += 100
        return self.total


async def test_another_handler_saves_as_well() -> None:
    """SEMANTICS 4.5, 22.1"""
    store = MemoryStore()
    for first in (1, 102):
        async with System(store=store) as system:
            brief = await system.spawn(Brief, name="brief")
            assert await brief.ask(Deposit(1)) == first
            assert await brief.ask(Deposit(1)) == first + 100


class Order(StateMachine):
    state: Durable[str]
    initial = "open"
    transitions = {"open": ("paid",), "paid": ()}  # noqa: RUF012

    async def open(self, message: Deposit) -> int:
        self.to("paid")
        return 0

    async def paid(self, message: Deposit) -> int:
        return 1


async def test_a_state_machine_continues_in_its_state() -> None:
    """SEMANTICS 22.1"""
    store = MemoryStore()
    for reply in (0, 1):
        async with System(store=store) as system:
            order = await system.spawn(Order, name="order")
            assert await order.ask(Deposit(0)) == reply


async def test_erasing_begins_anew() -> None:
    """SEMANTICS 22.8"""
    store = MemoryStore(SLOW)
    async with System(store=store) as system:
        accounts = await system.spawn(keyed_accounts(), name="bank")
        ann = accounts.of("ann")
        await ann.ask(Deposit(5))
        assert await ann.ask(Close()) == "closed"
        assert await store.scan("bank/") == []
        assert await ann.ask(Deposit(1)) == 1


async def test_events_are_replayed() -> None:
    """SEMANTICS 22.7"""
    store = MemoryStore(0.01)
    async with System(store=store) as system:
        paper = await system.spawn(Document, name="paper", backoff=FAST)
        for text in ("lost", "", "a", "b"):
            await paper.tell(Note(text))
        with pytest.raises(Down):
            await paper.ask(Crash())
        assert await paper.ask(Notes()) == ["a", "b"]
        assert await store.scan("paper") == [("paper", b"\x82\xa5lines\x90\xa7readers\x90")], "the initial state"
    async with System(store=store) as system:
        paper = await system.spawn(Document, name="paper")
        await paper.tell(Note("c"))
        assert await paper.ask(Notes()) == ["a", "b", "c"]


async def test_events_become_a_snapshot_when_they_are_larger_than_it() -> None:
    """SEMANTICS 22.7"""
    store = MemoryStore(0.01)
    expected = [f"{number} {'x' * 1000}" for number in range(300)]
    async with System(store=store) as system:
        paper = await system.spawn(Document, name="paper")
        for text in expected:
            await paper.tell(Note(text))
        await paper.ask(Notes())
        ((_, state),) = await store.scan("paper")
        (stored,) = await store.load(["paper"])
        assert len(state) > 64_000
        assert 0 < sum(map(len, stored.events)) <= max(len(state), 64 << 10)
    async with System(store=store) as system:
        paper = await system.spawn(Document, name="paper")
        assert await paper.ask(Notes()) == expected


class Porter(Actor):
    passed: Durable[int] = 0

    def __init__(self, to: Ref[Any]) -> None:
        self.to = to

    async def receive(self, message: Deposit | Late) -> Any:
        self.passed += 1
        return self.passed if isinstance(message, Late) else self.context.forward(self.to)


async def test_forwarding_waits_for_room_as_in_any_actor() -> None:
    """SEMANTICS 4.8, 22.1"""
    store = MemoryStore()
    async with System(store=store) as system:
        account = await system.spawn(Account, name="account", mailbox=Mailbox(1))
        porter = await system.spawn(Porter, account, name="porter")
        asks = [porter.ask(Deposit(1)) for _ in range(20)]
        assert sorted(await asyncio.gather(*asks)) == list(range(1, 21))
    async with System(store=store) as system:
        porter = await system.spawn(Porter, system.ref("nobody"), name="porter")
        assert await porter.ask(Late(0.0)) == 21


class Teller(Actor):
    sent: Durable[int] = 0

    def __init__(self, to: Ref[Any]) -> None:
        self.to = to

    async def receive(self, message: Deposit) -> int:
        self.sent += message.amount
        await self.context.commit()
        await self.to.tell(Note(str(self.sent)))
        return self.sent


async def test_a_handler_can_commit_before_it_tells_others() -> None:
    """SEMANTICS 22.2"""
    store = MemoryStore(SLOW)
    async with System(store=store) as system:
        probe = await Probe.spawn(system)
        teller = await system.spawn(Teller, probe.ref, name="teller", restart=temporary)
        asking = asyncio.create_task(teller.ask(Deposit(1)))
        await asyncio.sleep(SLOW - 0.1)
        assert not probe.messages
        assert await asking == 1
        assert (await probe.get(Note)).text == "1"
        store.broken = "no disk"
        with pytest.raises(Down, match="no disk"):
            await teller.ask(Deposit(1))
        await probe.nothing()


class Hoarder(Account):
    things: Durable[list[Any]]

    async def receive(self, message: Deposit | Notes) -> Any:
        if isinstance(message, Deposit):
            self.things.append(object() if message.amount < 0 else message.amount)
            return len(self.things)
        return [str(thing) for thing in self.things]

    async def stop(self, exit: Any) -> None:
        self.things.append("stopped")
        await self.context.commit()


async def test_a_value_that_cannot_be_stored_is_named() -> None:
    """SEMANTICS 22.3, 22.4"""
    store = MemoryStore()
    async with System(store=store) as system:
        hoarder = await system.spawn(Hoarder, name="hoarder", backoff=FAST)
        assert await hoarder.ask(Deposit(1)) == 1
        with pytest.raises(Down, match=r"Hoarder.things cannot be packed: .*object"):
            await hoarder.ask(Deposit(-1))
        assert await hoarder.ask(Notes()) == ["1"]
    async with System(store=store) as system:
        hoarder = await system.spawn(Hoarder, name="hoarder")
        assert await hoarder.ask(Notes()) == ["1", "stopped"]


async def test_a_handler_that_was_given_up_changes_nothing_any_more() -> None:
    """SEMANTICS 22.3"""

    class Stubborn(Account):
        async def receive(self, message: Late) -> int:
            self.total += 1
            until = self.context.clock.monotonic() + message.seconds
            while self.context.clock.monotonic() < until:
                try:
                    await asyncio.sleep(until - self.context.clock.monotonic())
                except asyncio.CancelledError:
                    continue
            return self.total

    store = MemoryStore()
    async with System(store=store) as system:
        spec = child(Stubborn, backoff=FAST, stop_seconds=1.0)
        stubborn = (await system.spawn(Keyed(spec, intensity=Intensity(5)), name="all")).of("one")
        asking = asyncio.create_task(stubborn.ask(Late(20.0), timeout=30.0))
        await asyncio.sleep(0.1)
        system.kill("all/one")
        await asyncio.sleep(5.0)
        assert await stubborn.ask(Late(0.0)) == 1
        with pytest.raises((Down, AskTimeout)):
            await asking
        assert await stubborn.ask(Late(0.0)) == 2
