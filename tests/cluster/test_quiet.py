"""What a cluster writes while nothing happens in it."""

from orchestrator import Cluster, Controller
from orchestrator.client.kinds import LEASES, NODES
from orchestrator.kubelet.runtime.behaviour import Behaviour, Rule
from tests.cluster.workloads import autoscaled_objects

RENEWALS, STATUSES = 30, 1
"""A node renews its lease every ten seconds, and writes its status every five minutes."""


class LeaseReader(Controller, kind=LEASES):
    """Keeps the heartbeats running, as they do in real time."""

    def plan(self, lease, observed, now):
        return None


async def test_five_quiet_minutes_with_autoscalers_write_only_the_heartbeats_of_the_node() -> None:
    async with Cluster(nodes=1, clock="virtual") as cluster:
        cluster.behave(Rule(Behaviour(cpu_curve=lambda age, timestamp: 100.0 / 3), image="app:*"))
        await cluster.apply(autoscaled_objects(1))
        stopped, scaler = autoscaled_objects(2)
        stopped["spec"]["replicas"] = 0
        await cluster.apply([stopped, scaler])
        await cluster.run(LeaseReader)
        await cluster.advance(minutes=2)
        before = (await cluster.client.list(NODES)).revision
        await cluster.advance(minutes=5)
        assert (await cluster.client.list(NODES)).revision - before == RENEWALS + STATUSES
