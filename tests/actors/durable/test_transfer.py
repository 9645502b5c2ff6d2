"""The guide's transfer between two accounts neither creates nor loses money, whenever its processes die."""

import asyncio
import itertools
import signal
import subprocess
import sys

import pytest

from actors import Keyed, System
from actors.testing import MemoryStore, run
from actors.testing.store import MemorySession
from tests.actors.durable import guide_bank
from tests.actors.durable.guide_bank import ask_until_answered, bank, transfer
from tests.actors.durable.posts.stored import read_records
from tests.actors.restarts.fleet import Fleet

pytestmark = pytest.mark.slow

ACCOUNTS = ["accounts/ann", "accounts/bob"]
MIN_STEPS = 8
"""Before and after the commits of the salary, the withdrawal, the deposit and its confirmation."""


async def retry_and_read_balances(system):
    await transfer(system)
    await asyncio.sleep(120.0)
    return [await ask_until_answered(system, owner, bank.Balance()) for owner in ("ann", "bob")]


def test_a_process_that_is_killed_before_or_after_any_commit_completes_the_transfer_once(tmp_path):
    """SEMANTICS 22.24"""

    async def recover(path):
        async with System(store=path) as system:
            await system.spawn(Keyed(bank.Account), name="accounts")
            balances = await retry_and_read_balances(system)
            keys = await system.journal.list_keys("", "", 100)
            assert (keys, [read_records(await system.journal.load(key)) for key in keys]) == (ACCOUNTS, [{}, {}])
            return balances

    for step in itertools.count(1):
        path = tmp_path / f"{step}.db"
        status = subprocess.call([sys.executable, "-m", guide_bank.__name__, path, str(step)])
        assert status in (0, -signal.SIGKILL)
        assert run(recover(path)) == [70, 30], step
        if status == 0:
            break
    assert step > MIN_STEPS


@pytest.mark.parametrize("outage_days", [0, 2, 400])
def test_a_transfer_completes_once_after_an_outage_of_any_length(outage_days):
    async def run_with_outage(last_commit):
        store, commits = MemoryStore(), []
        commit = store.commit

        async def record_and_commit(changes):
            commits.append(list(changes))
            await commit(changes)

        store.commit = record_and_commit
        async with System(store=store) as system:
            await system.spawn(Keyed(bank.Account), name="accounts")
            await ask_until_answered(system, "ann", bank.Credit(100))
            first = len(commits)
            await ask_until_answered(system, "ann", rent := bank.Transfer("bob", 30), "rent")
            await asyncio.sleep(5.0)
        survivor = MemoryStore()
        for changes in commits[: first + last_commit]:
            survivor.apply(changes)
        await asyncio.sleep(outage_days * 86_400.0)
        async with System(store=survivor) as system:
            await system.spawn(Keyed(bank.Account), name="accounts")
            if not last_commit:  # The ID of the ask expires after a day.
                await ask_until_answered(system, "ann", rent, "rent")
            await asyncio.sleep(120.0)
            balances = [await ask_until_answered(system, owner, bank.Balance()) for owner in ("ann", "bob")]
        return balances, first + last_commit >= len(commits)

    for last_commit in itertools.count():
        balances, is_complete = run(run_with_outage(last_commit))
        assert balances == [70, 30], last_commit
        if is_complete:
            break
    assert last_commit >= 3


@pytest.mark.parametrize("victims", ["a", "b", "ab"])
def test_the_systems_of_both_accounts_may_die_before_or_after_any_commit(victims):
    """SEMANTICS 22.24"""

    async def run_with_deaths(fatal_step):
        fleet, steps = Fleet(), itertools.count(1)

        def take_step():
            for victim in victims if next(steps) == fatal_step else ():
                fleet.store.cut.add(victim)
                fleet.network.partition([victim], set("abc") - {victim})

        class DyingSession(MemorySession):
            async def commit(self, changes):
                take_step()
                await super().commit(changes)
                take_step()
                await self.renew()  # A dead system does not learn of its commit.

        fleet.store.session = lambda node: DyingSession(fleet.store, node)
        async with fleet:
            for system in fleet.systems.values():
                await system.spawn(Keyed(bank.Account), name="accounts")
            for name, owner in (("a", "ann"), ("b", "bob")):
                await ask_until_answered(fleet.systems[name], owner, bank.Balance())
            balances = await retry_and_read_balances(fleet.systems["c"])
            has_died = bool(fleet.store.cut)
            fleet.heal()
            return balances, has_died

    for step in itertools.count(1):
        balances, has_died = run(run_with_deaths(step))
        assert balances == [70, 30], step
        if not has_died:
            break
    assert step > MIN_STEPS
