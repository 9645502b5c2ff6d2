"""Changes of nodes, members and the leader are logged once each."""

import asyncio

import pytest

from actors import Actor, System
from orchestrator import Cluster
from orchestrator.daemon.log.observers import MemberObserver, NodeObserver
from orchestrator.embedding.verbs import get_runtime
from orchestrator.store.protocol import MemberList, MemberReply, StatusReply
from podium.faults import PowerOn
from tests.support.occurrences import occurrences as occurrences
from tests.support.occurrences import select_fields


@pytest.mark.slow
async def test_each_change_of_a_nodes_readiness_is_logged_and_heartbeats_are_not(occurrences):
    async with Cluster(nodes=1, clock="virtual") as cluster:
        runtime = get_runtime(cluster)
        await runtime.system.spawn(NodeObserver, runtime.informers)
        await cluster.advance(700)
        await cluster.faults.power_off("node-1")
        await cluster.advance(120)
        await cluster.faults.do(PowerOn("node-1"))
        await cluster.advance(60)
        await cluster.faults.power_off("node-1")
        await cluster.delete("node/node-1")
        await cluster.advance(1)
    assert select_fields(occurrences, "node ", "node", "reason") == [
        ("node is ready", "node-1", None),
        ("node is not ready", "node-1", "Kubelet stopped posting node status"),
        ("node is ready", "node-1", None),
        ("node was deleted", "node-1", None),
    ]


async def test_members_and_leaders_are_logged_when_they_change(occurrences):
    first, second = MemberReply(1, "a:1", True, True), MemberReply(2, "b:1", False, False)
    states = [([first], "one", 1), ([first, second], "one", 1), ([first, second], "", 2), ([first, second], "", 3)]
    states.append(([first, second], "two", 4))

    class Store(Actor):
        async def receive(self, message):
            if isinstance(message, MemberList):
                return members
            return StatusReply(0, 0, 0, 0, 0, term, 0, leader, "one", 0, 0, 0)

    async with System() as system:
        members, leader, term = states[0]
        await system.spawn(MemberObserver, await system.spawn(Store))
        for members, leader, term in states:  # noqa: B007
            await asyncio.sleep(3)
    assert select_fields(occurrences, "members", "voters", "learners") == [
        ("members are known", "1@a:1", None),
        ("members changed", "1@a:1", "2@b:1"),
    ]
    assert select_fields(occurrences, "store", "leader", "term") == [
        ("store has a leader", "one", 1),
        ("store has no leader", None, 2),
        ("store has a leader", "two", 4),
    ]
