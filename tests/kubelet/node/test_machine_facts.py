"""What a Node reports about the swap space and the user namespace of its machine."""

import pytest
from msgspec.structs import replace

from orchestrator import Cluster
from orchestrator.api.features.declared import DECLARED_FEATURES
from orchestrator.kubelet.node.objects import NodeConfig, build_node
from orchestrator.kubelet.runtime.simulated_world import DEFAULT_MACHINE
from orchestrator.version import RELEASES
from tests.apiserver.harness import ApiServerHarness, body_of


@pytest.mark.parametrize(("swap_bytes", "swap", "in_user_namespace"), [(0, None, False), (8, {"capacity": 8}, True)])
async def test_the_stored_node_has_the_facts_of_its_machine(swap_bytes, swap, in_user_namespace):
    machine = replace(DEFAULT_MACHINE, swap_bytes=swap_bytes, in_user_namespace=in_user_namespace)
    async with ApiServerHarness.start() as api:
        status = body_of(await api.create("nodes", build_node(NodeConfig("n"), machine, 0.0)))["status"]
    assert status["declaredFeatures"] == list(DECLARED_FEATURES)
    assert status["nodeInfo"]["runningInUserNamespace"] is in_user_namespace
    assert status["nodeInfo"].get("swap", "absent") == (swap or "absent")


@pytest.mark.parametrize("minor", RELEASES)
async def test_a_node_reports_the_release_of_its_cluster(minor):
    async with Cluster(clock="virtual", version=f"1.{minor}") as cluster:
        [node] = await cluster.list("nodes")
        assert node.status.nodeInfo.kubeletVersion == f"v{RELEASES[minor]}+podium"
