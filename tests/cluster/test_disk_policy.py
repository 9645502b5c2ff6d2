from pathlib import Path

import pytest

from orchestrator.client.kinds import LEASES
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.identities import build_node_identity
from orchestrator.cluster.runtime import ClusterRuntime
from orchestrator.store.protocol import StoreStatus
from tests.support.polling import wait_until

pytestmark = [pytest.mark.real_loop, pytest.mark.slow]


async def test_only_the_renewal_of_a_lease_by_its_own_node_is_not_written_at_once(tmp_path: Path) -> None:
    async with ClusterRuntime(ClusterConfig(tmp_path, runtime="simulated")) as cluster:
        node_client = cluster.client_for(build_node_identity("node-1"))
        await wait_until(lambda: list_leases(cluster))
        commit_counts = []
        for client in (node_client, cluster.client):
            commits = (await cluster.store.ask(StoreStatus())).commits
            for second in range(40):
                renewal = {"spec": {"renewTime": f"2030-01-01T00:00:{second:02}.000000Z"}}
                await client.patch(LEASES, "node-1", "kube-node-lease", renewal)
                assert (await list_leases(cluster))[0]["spec"]["renewTime"] == renewal["spec"]["renewTime"]
            commit_counts.append((await cluster.store.ask(StoreStatus())).commits - commits)
    # The controllers may still make a few first writes of their own.
    assert commit_counts[0] < 20
    assert commit_counts[1] >= 40


async def list_leases(cluster: ClusterRuntime) -> list[dict]:
    return [item.decode() for item in (await cluster.client.list(LEASES, "kube-node-lease")).items]
