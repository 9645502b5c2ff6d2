from typing import Any

import pytest

from orchestrator.apimachinery.addresses import parse_address_pool
from orchestrator.client.kinds import DEPLOYMENTS, INGRESSCLASSES, SERVICES
from orchestrator.network.proxy.service_ports import list_own_balancer_addresses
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


async def read_addresses(harness, name="web"):
    await harness.settle()
    status = (await harness.client.get(SERVICES, name, "default"))["status"]
    return [entry["ip"] for entry in status["loadBalancer"].get("ingress") or ()]


def build_balancer(labels, **container):
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": "own"} | container]}}
    spec = {"selector": {"matchLabels": labels}, "template": template}
    return {"metadata": {"name": "balancer", "namespace": "default"}, "spec": spec}


@pytest.mark.parametrize("is_assigned_first", [True, False])
async def test_the_address_of_another_manager_stays_and_frees_the_address_of_the_pool(is_assigned_first):
    async with start_control_plane("load-balancer", pool=parse_address_pool("192.0.2.9/32")) as harness:
        await harness.client.create(SERVICES, service("web", type="LoadBalancer"))
        if is_assigned_first:
            assert await read_addresses(harness) == ["192.0.2.9"]
        change = {"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.200"}]}}}
        written = await harness.client.patch(SERVICES, "web", "default", change, subresource="status")
        assert await read_addresses(harness) == ["192.0.2.200"]
        assert list_own_balancer_addresses(written) == []
        await harness.client.create(SERVICES, service("next", type="LoadBalancer"))
        assert await read_addresses(harness, "next") == ["192.0.2.9"]
        assert list_own_balancer_addresses(await harness.client.get(SERVICES, "next", "default")) == ["192.0.2.9"]


METALLB = {"app": "metallb", "component": "controller"}
KUBE_VIP_CLASS = [{"name": "KUBEVIP_ENABLE_LOADBALANCERCLASS", "value": "true"}]


@pytest.mark.parametrize(
    ("kind", "balancer", "waits"),
    [
        (DEPLOYMENTS, build_balancer(METALLB), True),
        (DEPLOYMENTS, build_balancer({"a": "b"}, image="quay.io/metallb/controller:v1", args=["--lb-class="]), True),
        (DEPLOYMENTS, build_balancer(METALLB, args=["--lb-class=example.com/lb"]), False),
        (DEPLOYMENTS, build_balancer({"app": "metallb-demo"}), False),
        (DEPLOYMENTS, build_balancer({"a": "b"}, name="kube-vip-cloud-provider"), True),
        (DEPLOYMENTS, build_balancer({"a": "b"}, name="kube-vip-cloud-provider", env=KUBE_VIP_CLASS), False),
        (INGRESSCLASSES, {"metadata": {"name": "cloud-provider-kind"}, "spec": {"controller": "a.example/b"}}, True),
    ],
)
async def test_a_new_service_waits_while_a_balancer_without_a_class_is_installed(kind, balancer, waits):
    async with start_control_plane("load-balancer") as harness:
        await harness.client.create(SERVICES, service("old", type="LoadBalancer"))
        [address] = await read_addresses(harness, "old")
        await harness.client.create(kind, balancer)
        await harness.client.patch(SERVICES, "old", "default", {"metadata": {"labels": {"changed": "yes"}}})
        assert await read_addresses(harness, "old") == [address]
        await harness.client.create(SERVICES, service("web", type="LoadBalancer"))
        assert (await read_addresses(harness) == []) is waits
        await harness.client.delete(kind, **balancer["metadata"])
        await harness.system.clock.sleep(31)
        assert await read_addresses(harness)


@pytest.mark.cluster(load_balancer_addresses="none")
async def test_the_setting_none_assigns_no_address_and_why_says_so(cluster):
    await cluster.client.create(DEPLOYMENTS, build_balancer({"app": "web"}))
    await cluster.client.create(SERVICES, service("web", type="LoadBalancer", selector={"app": "web"}))
    await cluster.advance(seconds=60)
    assert "because the setting loadBalancerAddresses is none" in await cluster.why("service/web")
