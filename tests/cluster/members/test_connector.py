"""Members with real stores and connectors, on a network in memory and in virtual time."""

import contextlib

import pytest

from actors import Refused, System, child, rest_for_one
from actors.testing import MemoryNetwork
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.members.connector import CONNECTOR_NAME, PeerConnector, PeerSettings
from orchestrator.cluster.members.roster import read_roster, replace_record_fields, update_roster
from orchestrator.cluster.membership import STORE_PATH, build_raft_group, format_store_name, format_system_name
from orchestrator.cluster.specs import build_supervisor
from orchestrator.store.log.memory_log import MemoryLog
from orchestrator.store.protocol import MemberAdd, MemberList, MemberPromote, MemberRemove
from orchestrator.store.store import Store
from tests.actors.remoting.nodes import SECRET
from tests.support.polling import wait_until

FOUNDERS = {member: f"tcp://podium-{member}:2380" for member in (1, 2, 3)}


class Group:
    def __init__(self):
        self.network = MemoryNetwork()
        self.logs, self.systems, self.notified_members = {}, {}, set()

    async def start(self, member, address=None):
        members = FOUNDERS | ({member: address} if address else {})
        config = ClusterConfig(member=member, members=members, joins=member not in FOUNDERS)
        name = format_system_name(member)
        system = self.systems[member] = await System(name, network=self.network.host(name)).__aenter__()
        peers = PeerSettings.from_config(config, SECRET)
        peers.on_removed = lambda: self.notified_members.add(member)
        await peers.listen(system)
        log, raft_group = self.logs.setdefault(member, MemoryLog()), build_raft_group(system, config)
        store = child(lambda: Store(log, member=format_store_name(config), group=raft_group), name="store")
        connector = child(lambda: PeerConnector(system.ref(STORE_PATH), peers), name=CONNECTOR_NAME)
        await system.spawn(build_supervisor(rest_for_one, store, connector), name="server")

    async def stop(self, member):
        await self.systems.pop(member).stop()

    def store(self, member):
        return self.systems[member].ref(STORE_PATH)

    async def find_follower(self):
        await read_roster(self.store(1))
        return next(entry.member for entry in await self.store(1).ask(MemberList()) if not entry.leader)


@contextlib.asynccontextmanager
async def start_group():
    group = Group()
    try:
        for member in FOUNDERS:
            await group.start(member)
        await read_roster(group.store(1))
        yield group
    finally:
        for member in list(group.systems):
            await group.stop(member)


async def test_a_member_that_returns_at_another_address_finds_the_group():
    async with start_group() as group:
        await group.stop(1)
        await update_roster(group.store(2), lambda roster: replace_record_fields(roster, 2, address="written"))
        await group.start(1, "tcp://podium-1:9999")
        assert (await read_roster(group.store(1)))[2].address == "written"


async def test_a_follower_passes_changes_on_and_a_learner_votes_only_once_it_runs():
    async with start_group() as group:
        follower = group.store(await group.find_follower())
        await follower.ask(MemberAdd(4, "tcp://podium-4:2380"))
        with pytest.raises(Refused, match="learner 4 is not connected"):
            await follower.ask(MemberPromote(4))
        await group.start(4, "tcp://podium-4:2380")
        await read_roster(group.store(4))
        await group.store(4).ask(MemberPromote(4))
        await read_roster(follower)
        assert [entry.member for entry in await follower.ask(MemberList()) if entry.voter] == [1, 2, 3, 4]


async def test_a_removal_that_would_cost_the_majority_is_refused():
    async with start_group() as group:
        await group.stop(3)
        await read_roster(group.store(1))
        with pytest.raises(Refused, match=r"first start or remove \[3\]"):
            await group.store(1).ask(MemberRemove(2))
        await group.store(1).ask(MemberRemove(3))


async def test_a_member_learns_of_its_removal_also_when_it_returns_later():
    async with start_group() as group:
        await group.stop(3)
        await read_roster(group.store(1))
        await group.store(1).ask(MemberRemove(3))
        await group.start(3)
        await wait_until(lambda: group.notified_members == {3})
        await group.store(1).ask(MemberRemove(1))
        await wait_until(lambda: group.notified_members == {1, 3})
        assert await read_roster(group.store(2)) == {}
