from __future__ import annotations

from typing import Any

from orchestrator.apimachinery.addresses import parse_address_pool
from orchestrator.client.kinds import SERVICES
from tests.controllers.control_plane import start_control_plane


def service(name: str, **spec: Any) -> dict[str, Any]:
    return {"metadata": {"name": name, "namespace": "default"}, "spec": {"ports": [{"port": 80}], **spec}}


async def test_each_load_balancer_has_an_address_of_its_own() -> None:
    async with start_control_plane("load-balancer") as s:
        for name in ("one", "two"):
            await s.client.create(SERVICES, service(name, type="LoadBalancer"))
        await s.client.create(SERVICES, service("plain"))
        await s.client.create(SERVICES, service("foreign", type="LoadBalancer", loadBalancerClass="example.com/lb"))
        await s.settle()
        found = {one["metadata"]["name"]: one for one in (await s.client.list(SERVICES, "default")).objects()}
        addresses = {name: one["status"]["loadBalancer"].get("ingress") for name, one in found.items()}
        for name in ("one", "two"):
            assert [one["ip"] for one in addresses[name] or ()] == [found[name]["spec"]["clusterIP"]]
        assert addresses["plain"] is None
        assert addresses["foreign"] is None


async def test_the_address_goes_with_the_type() -> None:
    async with start_control_plane("load-balancer") as s:
        await s.client.create(SERVICES, service("web", type="LoadBalancer"))
        await s.settle()
        await s.client.patch(SERVICES, "web", "default", {"spec": {"type": "ClusterIP"}})
        await s.settle()
        assert "ingress" not in (await s.client.get(SERVICES, "web", "default"))["status"]["loadBalancer"]


async def test_load_balancers_share_a_pool_and_wait_while_it_is_empty() -> None:
    async with start_control_plane("load-balancer", pool=parse_address_pool("192.0.2.9-192.0.2.10")) as s:

        async def given() -> dict[str, list[str]]:
            found = (await s.client.list(SERVICES, "default")).objects()
            held = {one["metadata"]["name"]: one["status"]["loadBalancer"].get("ingress") or [] for one in found}
            return {name: [one["ip"] for one in ingress] for name, ingress in held.items() if name != "kubernetes"}

        for name in ("a", "b", "c"):
            await s.client.create(SERVICES, service(name, type="LoadBalancer"))
        await s.settle()
        before = await given()
        assert sorted(before.values()) == [[], ["192.0.2.10"], ["192.0.2.9"]]
        [waiting] = [name for name, addresses in before.items() if not addresses]
        first = next(name for name in before if name != waiting)
        await s.client.delete(SERVICES, first, "default")
        await s.settle(31.0)
        after = {name: before[name] for name in before if name not in (first, waiting)} | {waiting: before[first]}
        assert await given() == after


async def test_a_load_balancer_gets_the_address_that_it_asks_for() -> None:
    async with start_control_plane("load-balancer", pool=parse_address_pool("192.0.2.0/28")) as s:
        await s.client.create(SERVICES, service("any", type="LoadBalancer"))
        await s.settle()
        await s.client.create(SERVICES, service("web", type="LoadBalancer", loadBalancerIP="192.0.2.7"))
        await s.client.create(SERVICES, service("other", type="LoadBalancer", loadBalancerIP="198.51.100.1"))
        await s.settle()
        found = {one["metadata"]["name"]: one for one in (await s.client.list(SERVICES, "default")).objects()}
        addresses = {name: one["status"]["loadBalancer"].get("ingress") for name, one in found.items()}
        assert [one["ip"] for one in addresses["any"]] == ["192.0.2.1"], "devices may refuse one that ends with 0"
        assert [one["ip"] for one in addresses["web"]] == ["192.0.2.7"]
        assert addresses["other"] is None


async def test_reserved_ports_at_loopback_addresses_are_replaced_and_named() -> None:
    async with start_control_plane("load-balancer", on_loopback=True, first_port=lambda: 1024) as s:
        ports = [{"name": "a", "port": 80}, {"name": "b", "port": 8080}]
        await s.client.create(SERVICES, service("web", type="LoadBalancer", ports=ports))
        bare = service("bare", type="LoadBalancer", ports=ports, allocateLoadBalancerNodePorts=False)
        await s.client.create(SERVICES, bare)
        await s.settle()

        async def status(name: str) -> tuple[Any, Any]:
            found = await s.client.get(SERVICES, name, "default")
            [ingress] = found["status"]["loadBalancer"]["ingress"]
            assert ingress["ip"] == found["spec"]["clusterIP"].replace("10.", "127.", 1)
            return [one["port"] for one in ingress.get("ports", ())], found["spec"]["ports"][0].get("nodePort")

        named, node_port = await status("web")
        assert named == [node_port, 8080]
        assert await status("bare") == ([16080, 8080], None)
        await s.client.patch(SERVICES, "bare", "default", {"spec": {"ports": ports[1:]}})
        await s.settle()
        assert await status("bare") == ([], None)


async def test_ports_at_other_addresses_are_not_replaced() -> None:
    async with start_control_plane("load-balancer", first_port=lambda: 1024) as s:
        await s.client.create(SERVICES, service("web", type="LoadBalancer"))
        await s.settle()
        [ingress] = (await s.client.get(SERVICES, "web", "default"))["status"]["loadBalancer"]["ingress"]
        assert "ports" not in ingress
