"""Simulated clusters with two IP families."""

from ipaddress import ip_address, ip_network
from typing import Any

from orchestrator.embedding.cluster import Cluster

DUAL_STACK_CIDR = "10.96.0.0/12,fd00:10:96::/112"
LABELS = {"app": "web"}
WEB = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {
        "replicas": 4,
        "selector": {"matchLabels": LABELS},
        "template": {
            "metadata": {"labels": LABELS},
            "spec": {
                "containers": [
                    {
                        "name": "web",
                        "image": "web",
                        "env": [{"name": "IPS", "valueFrom": {"fieldRef": {"fieldPath": "status.podIPs"}}}],
                    }
                ]
            },
        },
    },
}


def service(name: str, **spec: Any) -> dict[str, Any]:
    port = {"selector": LABELS, "ports": [{"port": 80}]}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": {**port, **spec}}


async def test_pods_have_both_addresses_of_their_node_and_services_lead_to_them() -> None:
    async with Cluster(nodes=2, clock="virtual", service_cidr=DUAL_STACK_CIDR) as cluster:
        await cluster.apply(WEB)
        await cluster.apply(service("both", ipFamilyPolicy="PreferDualStack"))
        await cluster.apply(service("six", ipFamilies=["IPv6"]))
        await cluster.wait("deployment/web", "Available")
        await cluster.settle()
        ranges = {item["metadata"]["name"]: item["spec"]["podCIDRs"] for item in await cluster.list("nodes")}
        assert len({text for cidrs in ranges.values() for text in cidrs}) == 4
        expected: dict[str, set[str]] = {"IPv4": set(), "IPv6": set()}
        for pod in await cluster.list("pods"):
            addresses = [item["ip"] for item in pod["status"]["podIPs"]]
            for address, text in zip(addresses, ranges[pod["spec"]["nodeName"]], strict=True):
                assert ip_address(address) in ip_network(text)
            for family, address in zip(expected, addresses, strict=True):
                expected[family].add(address)
        addresses_by_slice: dict[tuple[str, str], set[str]] = {}
        for item in await cluster.list("endpointslices"):
            key = item["metadata"]["labels"]["kubernetes.io/service-name"], item["addressType"]
            addresses_by_slice[key] = {endpoint["addresses"][0] for endpoint in item["endpoints"]}
        del addresses_by_slice["kubernetes", "IPv4"]
        assert addresses_by_slice == {
            ("both", family): family_addresses for family, family_addresses in expected.items()
        } | {("six", "IPv6"): expected["IPv6"]}
        names = {item["metadata"]["name"] for item in await cluster.list("ipaddresses")}
        assert {
            address
            for name in ("both", "six")
            for address in (await cluster.get("service", name))["spec"]["clusterIPs"]
        } < names


async def test_without_the_second_range_nothing_has_a_second_address() -> None:
    async with Cluster(clock="virtual") as cluster:
        await cluster.apply(WEB)
        await cluster.wait("deployment/web", "Available")
        [pod, *_] = await cluster.list("pods")
        assert (len(pod["status"]["podIPs"]), len(pod["status"]["hostIPs"])) == (1, 1)
        [node] = await cluster.list("nodes")
        assert "podCIDRs" not in node["spec"]
