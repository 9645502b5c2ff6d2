from __future__ import annotations

from typing import Any

from orchestrator.apimachinery.addresses import parse_address_pool
from orchestrator.client.kinds import SERVICES
from tests.controllers.control_plane import start_control_plane


def service(name: str, **spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": name, "namespace": "default"}, "spec": {"ports": [{"port": 80}], **spec}}


async def test_each_load_balancer_has_an_address_of_its_own() -> None:
    async with start_control_plane("load-balancer") as harness:
        for name in ("one", "two"):
            await harness.client.create(SERVICES, service(name, type="LoadBalancer"))
        await harness.client.create(SERVICES, service("plain"))
        await harness.client.create(
            SERVICES, service("foreign", type="LoadBalancer", loadBalancerClass="example.com/lb")
        )
        await harness.settle()
        services = {
            item["metadata"]["name"]: item for item in (await harness.client.list(SERVICES, "default")).objects()
        }
        addresses = {name: item["status"]["loadBalancer"].get("ingress") for name, item in services.items()}
        for name in ("one", "two"):
            assert [ingress["ip"] for ingress in addresses[name] or ()] == [services[name]["spec"]["clusterIP"]]
        assert addresses["plain"] is None
        assert addresses["foreign"] is None


async def test_the_address_goes_with_the_type() -> None:
    async with start_control_plane("load-balancer") as harness:
        await harness.client.create(SERVICES, service("web", type="LoadBalancer"))
        await harness.settle()
        await harness.client.patch(SERVICES, "web", "default", {"spec": {"type": "ClusterIP"}})
        await harness.settle()
        assert "ingress" not in (await harness.client.get(SERVICES, "web", "default"))["status"]["loadBalancer"]


async def test_load_balancers_share_a_pool_and_wait_while_it_is_empty() -> None:
    async with start_control_plane("load-balancer", pool=parse_address_pool("192.0.2.9-192.0.2.10")) as harness:

        async def get_assigned_addresses() -> dict[str, list[str]]:
            services = (await harness.client.list(SERVICES, "default")).objects()
            ingresses = {
                item["metadata"]["name"]: item["status"]["loadBalancer"].get("ingress") or [] for item in services
            }
            return {
                name: [entry["ip"] for entry in ingress] for name, ingress in ingresses.items() if name != "kubernetes"
            }

        for name in ("a", "b", "c"):
            await harness.client.create(SERVICES, service(name, type="LoadBalancer"))
        await harness.settle()
        before = await get_assigned_addresses()
        assert sorted(before.values()) == [[], ["192.0.2.10"], ["192.0.2.9"]]
        [waiting] = [name for name, addresses in before.items() if not addresses]
        first = next(name for name in before if name != waiting)
        await harness.client.delete(SERVICES, first, "default")
        await harness.settle(31.0)
        after = {name: before[name] for name in before if name not in (first, waiting)} | {waiting: before[first]}
        assert await get_assigned_addresses() == after


async def test_a_load_balancer_gets_the_address_that_it_requests() -> None:
    async with start_control_plane("load-balancer", pool=parse_address_pool("192.0.2.0/28")) as harness:
        await harness.client.create(SERVICES, service("any", type="LoadBalancer"))
        await harness.settle()
        await harness.client.create(SERVICES, service("web", type="LoadBalancer", loadBalancerIP="192.0.2.7"))
        await harness.client.create(SERVICES, service("other", type="LoadBalancer", loadBalancerIP="198.51.100.1"))
        await harness.settle()
        services = {
            item["metadata"]["name"]: item for item in (await harness.client.list(SERVICES, "default")).objects()
        }
        addresses = {name: item["status"]["loadBalancer"].get("ingress") for name, item in services.items()}
        assert [ingress["ip"] for ingress in addresses["any"]] == ["192.0.2.1"], (
            "devices may refuse one that ends with 0"
        )
        assert [ingress["ip"] for ingress in addresses["web"]] == ["192.0.2.7"]
        assert addresses["other"] is None


async def test_reserved_ports_at_loopback_addresses_are_replaced_and_named() -> None:
    async with start_control_plane("load-balancer", on_loopback=True, first_port=lambda: 1024) as harness:
        ports = [{"name": "a", "port": 80}, {"name": "b", "port": 8080}]
        await harness.client.create(SERVICES, service("web", type="LoadBalancer", ports=ports))
        bare = service("bare", type="LoadBalancer", ports=ports, allocateLoadBalancerNodePorts=False)
        await harness.client.create(SERVICES, bare)
        await harness.settle()

        async def get_ports(name: str) -> tuple[Any, Any]:
            stored = await harness.client.get(SERVICES, name, "default")
            [ingress] = stored["status"]["loadBalancer"]["ingress"]
            assert ingress["ip"] == stored["spec"]["clusterIP"].replace("10.", "127.", 1)
            return [port["port"] for port in ingress.get("ports", ())], stored["spec"]["ports"][0].get("nodePort")

        ingress_ports, node_port = await get_ports("web")
        assert ingress_ports == [node_port, 8080]
        assert await get_ports("bare") == ([16080, 8080], None)
        await harness.client.patch(SERVICES, "bare", "default", {"spec": {"ports": ports[1:]}})
        await harness.settle()
        assert await get_ports("bare") == ([], None)


async def test_ports_at_other_addresses_are_not_replaced() -> None:
    async with start_control_plane("load-balancer", first_port=lambda: 1024) as harness:
        await harness.client.create(SERVICES, service("web", type="LoadBalancer"))
        await harness.settle()
        [ingress] = (await harness.client.get(SERVICES, "web", "default"))["status"]["loadBalancer"]["ingress"]
        assert "ports" not in ingress
