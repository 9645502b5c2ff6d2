"""The proxy actor with the simulated dataplane, in virtual time."""

from __future__ import annotations

import errno
from collections.abc import AsyncIterator, Collection, Mapping, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from functools import partial
from ipaddress import IPv4Network

from actors import child
from orchestrator.apimachinery.addresses import parse_address_pool
from orchestrator.client.kinds import ENDPOINTSLICES, EVENTS, SERVICES
from orchestrator.network.proxy.actor import ServiceProxy
from orchestrator.network.proxy.addresses import LoopbackAddresses, ServiceAddresses
from orchestrator.network.proxy.dataplane import SimulatedDataplane
from orchestrator.network.proxy.errors import RulesError
from orchestrator.network.proxy.service_ports import Endpoint, Frontend, ProxyLocation, ServicePort
from tests.harness import FakeApiHarness

FRONT = Frontend("TCP", "127.96.0.9", 80)


class ProxyHarness(FakeApiHarness):
    dataplane: SimulatedDataplane

    async def service(self) -> None:
        spec = {"clusterIP": FRONT.address, "ports": [{"name": "http", "port": FRONT.port}]}
        await self.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")

    async def endpoints(self, name: str, *addresses: str) -> None:
        obj = {
            "metadata": {"name": name, "labels": {"kubernetes.io/service-name": "web"}},
            "ports": [{"name": "http", "port": 8080}],
            "endpoints": [{"addresses": [address], "conditions": {"ready": True}} for address in addresses],
        }
        await self.client.create(ENDPOINTSLICES, obj, "default")

    def behind(self) -> tuple[str, ...]:
        return tuple(endpoint.address for endpoint in self.dataplane.service_ports[FRONT].endpoints)


class Translator:
    """Records what is translated for pods, and refuses while ``problem`` is set."""

    def __init__(self) -> None:
        self.fronts: list[Frontend] = []
        self.problem = ""

    async def install_rules(self, service_ports: Sequence[ServicePort], pods: Mapping[str, Collection[str]]) -> None:
        if self.problem:
            raise RulesError(self.problem)
        self.pods = pods
        self.fronts = [portal.frontend for portal in service_ports]


@asynccontextmanager
async def start_proxy(
    dataplane: SimulatedDataplane,
    translator: Translator | None = None,
    addresses: ServiceAddresses | None = None,
    pool: Sequence[IPv4Network] = (),
) -> AsyncIterator[ProxyHarness]:
    async with ProxyHarness.start() as harness:
        harness.dataplane = dataplane
        recorder = await harness.start_recorder("kube-proxy")
        factory = partial(
            ServiceProxy, harness.create_informers(), recorder, ProxyLocation(), lambda random, clock: dataplane
        )
        await harness.system.spawn(child(factory, translator, addresses, pool), name="proxy")
        yield harness


async def test_portals_follow_the_service_and_its_slices() -> None:
    async with start_proxy(SimulatedDataplane()) as on:
        await on.service()
        await on.endpoints("web-1", "10.0.0.1")
        await on.endpoints("web-2", "10.0.0.2")
        await on.settle()
        assert on.behind() == ("10.0.0.1", "10.0.0.2")
        await on.client.delete(ENDPOINTSLICES, "web-1", "default")
        await on.settle()
        assert on.behind() == ("10.0.0.2",)
        await on.client.delete(SERVICES, "web", "default")
        await on.settle()
        assert on.dataplane.service_ports == {}


async def test_an_address_is_limited_once_it_is_that_of_the_load_balancer() -> None:
    async with start_proxy(SimulatedDataplane()) as on:
        limited = {"externalIPs": ["192.0.2.7"], "loadBalancerSourceRanges": ["203.0.113.0/24"]}
        spec = {"type": "LoadBalancer", "clusterIP": FRONT.address, "ports": [{"name": "http", "port": 80}], **limited}
        await on.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        front = Frontend("TCP", "192.0.2.7", 80)
        assert on.dataplane.service_ports[front].source_ranges == ()
        status = {"loadBalancer": {"ingress": [{"ip": front.address}]}}
        await on.client.patch(SERVICES, "web", "default", {"status": status}, subresource="status")
        await on.settle()
        assert on.dataplane.service_ports[front].source_ranges == ("203.0.113.0/24",)


async def test_the_address_of_another_load_balancer_need_not_be_one_of_this_machine() -> None:
    dataplane = SimulatedDataplane()
    dataplane.unavailable[Frontend("TCP", "192.0.2.7", 80)] = OSError(errno.EADDRNOTAVAIL, "no such address")
    async with start_proxy(dataplane) as on:
        ports = [{"name": "http", "port": 80}]
        spec = {
            "type": "LoadBalancer",
            "clusterIP": FRONT.address,
            "loadBalancerClass": "example.com/l2",
            "ports": ports,
        }
        status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}
        await on.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec, "status": status}, "default")
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        assert on.dataplane.service_ports.keys() == {FRONT}
        assert (await on.client.list(EVENTS)).objects() == []


async def test_this_machine_has_the_addresses_of_its_own_load_balancers() -> None:
    included: list[set[str]] = []

    class Addresses(LoopbackAddresses):
        async def set_extra_addresses(self, addresses: Collection[str]) -> None:
            included.append(set(addresses))

    async with start_proxy(SimulatedDataplane(), addresses=Addresses(), pool=parse_address_pool("192.0.2.7")) as on:
        spec = {"type": "LoadBalancer", "clusterIP": FRONT.address, "ports": [{"name": "http", "port": 80}]}
        status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}, {"ip": "192.0.2.8"}]}}
        await on.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec, "status": status}, "default")
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        await on.client.delete(SERVICES, "web", "default")
        await on.settle()
    assert included == [{"192.0.2.7"}, set()]


async def test_nothing_listens_for_a_service_without_endpoints() -> None:
    async with start_proxy(SimulatedDataplane()) as on:
        await on.service()
        await on.settle()
        assert on.dataplane.service_ports == {}
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        assert on.behind() == ("10.0.0.1",)
        await on.client.delete(ENDPOINTSLICES, "web-1", "default")
        await on.settle()
        assert on.dataplane.service_ports == {}


async def test_a_port_in_use_causes_one_event_and_is_retried() -> None:
    dataplane = SimulatedDataplane()
    dataplane.unavailable[FRONT] = "address already in use"
    async with start_proxy(dataplane) as on:
        await on.service()
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle(12.0)
        events = (await on.client.list(EVENTS)).objects()
        assert [event["count"] for event in events] == [1]
        assert events[0]["message"] == "cannot listen on TCP 127.96.0.9:80: address already in use"
        dataplane.unavailable.clear()
        await on.settle(6.0)
        assert FRONT in dataplane.service_ports


async def test_a_restarted_proxy_opens_all_portals_again() -> None:
    async with start_proxy(SimulatedDataplane()) as on:
        await on.service()
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        assert on.system.kill("proxy")
        await on.settle(3.0)
        assert on.dataplane.service_ports[FRONT].endpoints == (Endpoint("10.0.0.1", 8080),)


async def test_the_kernel_translates_for_pods_what_they_can_reach() -> None:
    dataplane, translator = SimulatedDataplane(), Translator()
    front = replace(FRONT, address="10.96.0.9")
    async with start_proxy(dataplane, translator) as on:
        spec = {"clusterIP": front.address, "ports": [{"name": "http", "port": front.port}]}
        await on.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await on.settle()
        assert translator.fronts == []
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        assert (translator.fronts, dataplane.service_ports[front].uses_dnat) == ([front], True)
        await on.endpoints("web-2", "127.0.0.1")
        await on.settle()
        assert (translator.fronts, dataplane.service_ports[front].uses_dnat) == ([], False)


async def test_the_kernel_alone_serves_ports_of_sctp() -> None:
    dataplane, translator = SimulatedDataplane(), Translator()
    async with start_proxy(dataplane, translator) as on:
        ports = [{"name": "http", "port": 80, "protocol": protocol} for protocol in ("SCTP", "TCP")]
        await on.client.create(
            SERVICES,
            {"metadata": {"name": "web"}, "spec": {"clusterIP": "10.96.0.9", "ports": ports}},
            "default",
        )
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        assert sorted(front.protocol for front in translator.fronts) == ["SCTP", "TCP"]
        assert [front.protocol for front in dataplane.service_ports] == ["TCP"]


async def test_refused_rules_for_pods_are_tried_again() -> None:
    dataplane, translator = SimulatedDataplane(), Translator()
    translator.problem = "no permission"
    front = replace(FRONT, address="10.96.0.9")
    async with start_proxy(dataplane, translator) as on:
        spec = {"clusterIP": front.address, "ports": [{"name": "http", "port": front.port}]}
        await on.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await on.endpoints("web-1", "10.0.0.1")
        await on.settle()
        assert not dataplane.service_ports[front].uses_dnat
        translator.problem = ""
        await on.settle(6.0)
        assert dataplane.service_ports[front].uses_dnat
