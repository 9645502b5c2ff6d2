from __future__ import annotations

from ipaddress import IPv4Network, IPv6Network
from typing import Any

from orchestrator.client.kinds import NODES
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION, NETWORKS_ANNOTATION
from orchestrator.controllers.nodes.pod_ranges import derive_ipv6_range
from tests.controllers.control_plane import ControlPlaneHarness, start_control_plane


async def add(s: ControlPlaneHarness, name: str, annotations: dict[str, str], **spec: Any) -> None:
    await s.client.create(NODES, {"metadata": {"name": name, "annotations": annotations}, "spec": spec})


async def ready(s: ControlPlaneHarness, name: str, runtime: str = "process://1.0") -> None:
    status = {"conditions": [{"type": "Ready", "status": "True"}], "nodeInfo": {"containerRuntimeVersion": runtime}}
    await s.client.patch(NODES, name, document={"status": status}, subresource="status")


async def ranges(s: ControlPlaneHarness) -> dict[str, str | None]:
    return {one["metadata"]["name"]: one["spec"].get("podCIDR") for one in (await s.client.list(NODES)).objects()}


async def test_each_joined_node_gets_a_range_that_nobody_uses() -> None:
    async with start_control_plane("node-ipam") as s:
        await add(s, "node-1", {NETWORKS_ANNOTATION: "10.240.16.0/20,10.112.0.0/20,fd00:1:2:1::/64"})
        await add(
            s, "fixed", {KUBELET_AUTHORITY_ANNOTATION: "pem"}, podCIDR="10.240.0.0/20", podCIDRs=["10.240.0.0/20"]
        )
        for name in ("a", "b"):
            await add(s, name, {KUBELET_AUTHORITY_ANNOTATION: "pem"})
        await s.settle()
        found = await ranges(s)
        assert found["node-1"] is None
        assert {found["a"], found["b"]} == {"10.240.32.0/20", "10.240.48.0/20"}


async def test_ranges_wait_until_the_servers_nodes_have_named_theirs() -> None:
    async with start_control_plane("node-ipam") as s:
        await add(s, "node-1", {})
        await ready(s, "node-1")
        await add(s, "a", {KUBELET_AUTHORITY_ANNOTATION: "pem"})
        await s.settle()
        assert (await ranges(s))["a"] is None
        await s.client.patch(
            NODES, "node-1", document={"metadata": {"annotations": {NETWORKS_ANNOTATION: "10.240.0.0/20"}}}
        )
        await s.settle()
        assert (await ranges(s))["a"] == "10.240.16.0/20"


async def test_simulated_nodes_have_no_ranges_to_wait_for() -> None:
    async with start_control_plane("node-ipam") as s:
        await add(s, "node-1", {})
        await ready(s, "node-1", "simulated://1.0")
        await add(s, "a", {KUBELET_AUTHORITY_ANNOTATION: "pem"})
        await s.settle()
        assert (await ranges(s))["a"] == "10.240.0.0/20"


def test_each_range_has_an_ipv6_range_of_its_own() -> None:
    pool, every = IPv6Network("fd00:1:2:100::/56"), list(IPv4Network("10.240.0.0/12").subnets(new_prefix=20))
    found = [derive_ipv6_range(one, pool) for one in every]
    assert found == list(pool.subnets(new_prefix=64))
