from ipaddress import IPv4Network, IPv6Network
from typing import Any

from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION, NETWORKS_ANNOTATION
from orchestrator.controllers.nodes.pod_ranges import Network, derive_ipv6_range, find_free_range
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane


async def add_node(harness: ControlPlaneHarness, name: str, annotations: dict[str, str], **spec: Any) -> None:
    await harness.client.create(NODES, {"metadata": {"name": name, "annotations": annotations}, "spec": spec})


async def mark_node_ready(harness: ControlPlaneHarness, name: str, runtime: str = "process://1.0") -> None:
    status = {"conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"containerRuntimeVersion": runtime}}
    await harness.client.patch(NODES, name, document={"status": status}, subresource="status")


async def get_pod_ranges(harness: ControlPlaneHarness) -> dict[str, str | None]:
    return {
        node["metadata"]["name"]: node["spec"].get("podCIDR") for node in (await harness.client.list(NODES)).objects()
    }


async def test_each_joined_node_gets_a_range_that_nobody_uses() -> None:
    async with start_control_plane("node-ipam") as harness:
        await add_node(harness, "node-1", {NETWORKS_ANNOTATION: "10.240.16.0/20,10.112.0.0/20,fd00:1:2:1::/64"})
        await add_node(
            harness, "fixed", {KUBELET_AUTHORITY_ANNOTATION: "pem"}, podCIDR="10.240.0.0/20", podCIDRs=["10.240.0.0/20"]
        )
        for name in ("a", "b"):
            await add_node(harness, name, {KUBELET_AUTHORITY_ANNOTATION: "pem"})
        await harness.settle()
        ranges = await get_pod_ranges(harness)
        assert ranges["node-1"] is None
        assert {ranges["a"], ranges["b"]} == {"10.240.32.0/20", "10.240.48.0/20"}


async def test_ranges_wait_until_the_servers_nodes_have_named_theirs() -> None:
    async with start_control_plane("node-ipam") as harness:
        await add_node(harness, "node-1", {})
        await mark_node_ready(harness, "node-1")
        await add_node(harness, "a", {KUBELET_AUTHORITY_ANNOTATION: "pem"})
        await harness.settle()
        assert (await get_pod_ranges(harness))["a"] is None
        await harness.client.patch(
            NODES, "node-1", document={"metadata": {"annotations": {NETWORKS_ANNOTATION: "10.240.0.0/20"}}}
        )
        await harness.settle()
        assert (await get_pod_ranges(harness))["a"] == "10.240.16.0/20"


async def test_simulated_nodes_have_no_ranges_to_wait_for() -> None:
    async with start_control_plane("node-ipam") as harness:
        await add_node(harness, "node-1", {})
        await mark_node_ready(harness, "node-1", "simulated://1.0")
        await add_node(harness, "a", {KUBELET_AUTHORITY_ANNOTATION: "pem"})
        await harness.settle()
        assert (await get_pod_ranges(harness))["a"] == "10.240.0.0/20"


def test_each_range_has_an_ipv6_range_of_its_own() -> None:
    pool, ipv4_ranges = IPv6Network("fd00:1:2:100::/56"), list(IPv4Network("10.240.0.0/12").subnets(new_prefix=20))
    derived = [derive_ipv6_range(ipv4_range, pool) for ipv4_range in ipv4_ranges]
    assert derived == list(pool.subnets(new_prefix=64))


def test_a_range_avoids_the_networks_of_machines_unless_they_cover_the_pool():
    used = [Network("10.240.0.0/20")]
    assert find_free_range(used, [Network("10.240.0.0/16")]) == Network("10.241.0.0/20")
    assert find_free_range(used, [Network("10.128.0.0/9")]) == Network("10.240.16.0/20")
