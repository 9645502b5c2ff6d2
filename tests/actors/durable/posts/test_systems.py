"""``context.post`` between systems and processes, on the real stores, and beside the last release."""

import asyncio
import random
from collections import Counter

import pytest

from actors import Actor, Ask, Durable, Keyed, Ref, Secret, System, child
from actors.durable.sqlite import SqliteStore
from actors.testing import MemoryNetwork, MemoryStore
from actors.testing.store import MemorySession
from tests.actors.durable.posts.bank import ACCOUNTS, REFUSED_AMOUNT, Account, Audit, Credit, Transfer
from tests.actors.durable.posts.stored import list_traces, read_records
from tests.actors.restarts.fleet import Fleet
from tests.e2e.releases import RELEASES, extract_release, run_python
from tests.support.polling import wait_until


class Pay(Ask[None], wire_name="posts.Pay"):
    to: Ref


class Payer(Actor):
    payments: Durable[int] = 0

    def __init__(self, key: str = "") -> None:
        pass

    async def receive(self, message: Pay):
        self.payments += 1
        self.context.post(message.to, Credit(1, self.context.path, self.payments))


class Subscription(Actor):
    """Its ``start`` stores a reminder, and any message erases it."""

    credits: Durable[int] = 0

    def __init__(self, key: str) -> None:
        pass

    async def start(self) -> None:
        self.context.remind("bill", 86_400.0, Credit(1))

    async def receive(self, message: Credit):
        self.context.erase()


class Leaver(Payer):
    async def receive(self, message: Pay):
        self.context.post(message.to, Credit(1), delay_seconds=3600.0)
        self.context.erase()


async def test_a_message_for_an_actor_without_a_key_stays_with_its_system_when_the_sender_moves():
    """SEMANTICS 27.10"""
    async with Fleet() as fleet:
        ledgers = {}
        for name, system in fleet.systems.items():
            await system.spawn(Keyed(Payer), name="payers")
            ledgers[name] = await system.spawn(Account, name, name="ledger")
        await fleet.systems["a"].ref("payers").of("x").ask(Pay(ledgers["a"]))
        while (await ledgers["a"].ask(Audit()))[0] == 0:  # noqa: ASYNC110
            await asyncio.sleep(0.001)
        fleet.isolate("a")  # The sender has not stored the delivery.
        await asyncio.sleep(60.0)
        fleet.heal()
        await asyncio.sleep(600.0)
        assert [await ledger.ask(Audit()) for ledger in ledgers.values()] == [(1, 0), (0, 0), (0, 0)]
        assert list_traces(fleet.store.states) == []


async def test_a_sender_that_has_not_noticed_the_end_of_its_lease_does_not_repeat_a_forgotten_message():
    """SEMANTICS 27.2, 27.10"""
    thaw = asyncio.Event()

    class FreezingSession(MemorySession):
        """The first commit is stored, but then the system stands still, and believes in its lease."""

        lease_seconds = property(lambda self: 1e6, lambda self, seconds: None)

        async def commit(self, changes):
            await super().commit(changes)
            if any(change.key == "payers/x" for change in changes) and not thaw.is_set():
                self._store.end(self._node)
                await thaw.wait()

    fleet = Fleet()
    fleet.store.session = lambda node: (FreezingSession if node == "a" else MemorySession)(fleet.store, node)
    async with fleet:
        for system in fleet.systems.values():
            await system.spawn(Keyed(Payer), name="payers")
            await system.spawn(Keyed(Account), name="plain")
        account = fleet.systems["b"].ref("plain").of("y")
        await account.ask(Audit())
        await fleet.systems["a"].ref("plain").of("y").ask(Audit())
        await fleet.systems["a"].ref("payers").of("x").tell(Pay(fleet.systems["a"].ref("plain").of("y")))
        await asyncio.sleep(25.0)
        assert (await account.ask(Audit()), list_traces(fleet.store.states)) == ((1, 0), [])
        thaw.set()
        await asyncio.sleep(10.0)
        assert await account.ask(Audit()) == (1, 0)


async def test_a_message_reaches_a_system_with_another_store_after_a_partition():
    network, stores, secret = MemoryNetwork(), [MemoryStore(), MemoryStore()], Secret(b"x" * 16)
    async with (
        System("a", store=stores[0], network=network.host("a")) as a,
        System("b", store=stores[1], network=network.host("b")) as b,
    ):
        await a.connect(await b.listen("tcp://b:1", secret), secret)
        payer, account = await a.spawn(Payer, name="payer"), await b.spawn(Account, "y", name="account")
        for number in range(20):
            await payer.ask(Pay(a.ref("account", "b")))
            if number == 10:
                network.partition(["a"], ["b"])
        await asyncio.sleep(86_400.0)
        network.heal()
        await asyncio.sleep(600.0)
        assert await account.ask(Audit()) == (20, 0)
    assert list(map(list_traces, stores)) == [[], []]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_actors_in_a_worker_process_post_and_receive():
    store = MemoryStore()
    async with System(store=store) as system:
        await system.spawn_node("worker")
        payers = await system.spawn(Keyed(Payer), name="payers")
        placed = await system.spawn(Payer, name="placed", node="worker")
        accounts = [
            await system.spawn(Account, "x", name="far", node="worker"),
            await system.spawn(Account, "y", name="near"),
        ]
        for _ in range(5):
            for payer in (payers.of("x"), placed):
                for account in accounts:
                    await payer.ask(Pay(account), 60.0)
        await wait_until(lambda: not list_traces(store), timeout_seconds=120)
        assert [await account.ask(Audit(), 60.0) for account in accounts] == [(10, 0), (10, 0)]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_an_actor_in_a_worker_process_names_its_receiver_with_system_ref():
    """SEMANTICS 27.10"""
    store = MemoryStore()
    async with System(store=store) as system:
        await system.spawn_node("worker")
        accounts = await system.spawn(Keyed(child(Account, node="worker")), name="plain")
        for to in ("plain/bob", "plain/ann"):
            await accounts.of("ann").ask(Transfer(to, 30), 60.0)
        await wait_until(lambda: not list_traces(store), timeout_seconds=120)
        assert [await accounts.of(key).ask(Audit(), 60.0) for key in ("ann", "bob")] == [(-30, 0), (30, 0)]


@pytest.mark.slow
@pytest.mark.real_loop
async def test_a_release_does_not_bring_back_an_erased_key_of_a_worker_process():
    """SEMANTICS 27.8"""
    store = MemoryStore()
    async with System(store=store) as system:
        await system.spawn_node("worker")
        subscriptions = await system.spawn(Keyed(child(Subscription, node="worker")), name="subscriptions")
        await (await system.spawn(Payer, name="payer")).ask(Pay(subscriptions.of("x")), 60.0)
        await wait_until(lambda: not read_records(store._states["payer"]), timeout_seconds=120)
        assert await system.list_keys(subscriptions) == []


@pytest.mark.slow
@pytest.mark.real_loop
async def test_an_erased_key_of_a_worker_process_drops_what_it_has_posted_to_its_own_key():
    """SEMANTICS 27.7"""
    store = MemoryStore()
    async with System(store=store) as system:
        await system.spawn_node("worker")
        leaver = (await system.spawn(Keyed(child(Leaver, node="worker")), name="leavers")).of("x")
        await leaver.ask(Pay(leaver), 60.0)
    assert list_traces(store) == []


@pytest.mark.slow
@pytest.mark.real_loop
async def test_money_is_conserved_on_each_store_although_systems_stop_midway(real_store):
    """SEMANTICS 27.2, 27.8"""
    rng, expected = random.Random(1), Counter()
    names = [f"{kind}/{key}" for kind in ACCOUNTS for key in "ab"]

    async def transfer(system):
        source, to, amount = rng.choice(names), rng.choice(names), rng.choice((1, 100, REFUSED_AMOUNT))
        await system.ref(source).ask(Transfer(to, amount), 60.0)
        if amount != REFUSED_AMOUNT:
            expected[source] -= amount
            expected[to] += amount

    for _ in range(3):
        async with System(store=real_store) as system:
            await open_bank(system)
            await asyncio.gather(*(transfer(system) for _ in range(40)))
    async with System(store=real_store) as system:
        await open_bank(system)

        async def is_clean():
            states = await asyncio.gather(*map(system.journal.load, names))
            return not any(map(read_records, states)) and not await system.journal.scan("//wake/")

        for name in names:
            await system.ref(name).ask(Audit(), 60.0)
        await wait_until(is_clean, timeout_seconds=120, interval_seconds=0.2)
        assert [await system.ref(name).ask(Audit(), 60.0) for name in names] == [(expected[name], 0) for name in names]


OLD_PROGRAM = """
import asyncio, sys
import msgspec
from actors import Actor, Ask, Durable, Keyed, LargeDict, System

class Touch(Ask[int]):
    pass

class Added(msgspec.Struct):
    amount: int

class Account(Actor):
    balance: Durable[int] = 0
    def __init__(self, key): pass
    def add(self): self.balance += 1000
    async def receive(self, message: Touch):
        self.add()
        return self.balance

class EventAccount(Account):
    def add(self): self.context.record(Added(1000))
    def apply(self, event: Added): self.balance += event.amount

class LargeAccount(Account):
    serials: Durable[LargeDict[str, int]]

async def main(path):
    async with System(store=path) as system:
        for kind, account in dict(plain=Account, events=EventAccount, large=LargeAccount).items():
            accounts = await system.spawn(Keyed(account), name=kind)
            for key in "abab":
                await accounts.of(key).ask(Touch(), 60.0)

asyncio.run(main(sys.argv[1]))
"""


async def open_bank(system):
    for kind, account in ACCOUNTS.items():
        await system.spawn(Keyed(account), name=kind)


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.parametrize("last_writer", "ab")
async def test_the_last_release_keeps_unsent_messages_and_what_a_receiver_has_handled(tmp_path, last_writer):
    """SEMANTICS 22.9, 27.2"""
    release, path = extract_release(RELEASES[-1], tmp_path), tmp_path / "bank.db"
    written = set()

    class DyingStore(SqliteStore):
        """Stores only the first change of the senders, and perhaps that of the receivers."""

        async def commit(self, changes):
            first = [change for change in changes if change.key not in written and change.key[-1] <= last_writer]
            written.update(change.key for change in changes)
            await super().commit(first)

    async def have_balances(system, key, balance):
        return all([await system.ref(kind).of(key).ask(Audit(), 60.0) == (balance, 0) for kind in ACCOUNTS])

    async with System(store=DyingStore(path)) as system:
        await open_bank(system)
        await asyncio.gather(*(system.ref(kind).of("a").ask(Transfer(f"{kind}/b", 5), 60.0) for kind in ACCOUNTS))
        await wait_until(lambda: have_balances(system, "b", 5), timeout_seconds=60)
    run_python(release, "-c", OLD_PROGRAM, path)
    async with System(store=path) as system:
        await open_bank(system)
        assert await have_balances(system, "a", 1995)

        async def is_clean():
            return not any([read_records(await system.journal.load(f"{kind}/a")) for kind in ACCOUNTS])

        await wait_until(is_clean, timeout_seconds=60)
        assert await have_balances(system, "b", 2005)
