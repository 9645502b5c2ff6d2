"""The proxy actor with the simulated dataplane, in virtual time."""

import errno
from collections.abc import Collection
from dataclasses import replace
from ipaddress import IPv4Network

import pytest

from orchestrator.apimachinery.addresses import parse_address_pool
from orchestrator.client.kinds import ENDPOINTSLICES, EVENTS, PODS, SERVICES
from orchestrator.health import list_lasting_failures
from orchestrator.network.proxy import local_addresses
from orchestrator.network.proxy.addresses import LoopbackAddresses
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.service_ports import Frontend
from tests.network.proxy.harness import FRONTEND, FakeDnatInstaller, RecordingAddresses, start_proxy
from tests.network.proxy.simulated_dataplane import SimulatedDataplane


async def test_service_ports_follow_the_service_and_its_slices() -> None:
    async with start_proxy(SimulatedDataplane()) as harness:
        await harness.service()
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.endpoints("web-2", "10.0.0.2")
        await harness.settle()
        assert harness.backend_addresses() == ("10.0.0.1", "10.0.0.2")
        await harness.client.delete(ENDPOINTSLICES, "web-1", "default")
        await harness.settle()
        assert harness.backend_addresses() == ("10.0.0.2",)
        await harness.client.delete(SERVICES, "web", "default")
        await harness.settle()
        assert harness.dataplane.service_ports == {}


async def test_an_address_is_limited_once_it_is_that_of_the_load_balancer() -> None:
    async with start_proxy(SimulatedDataplane()) as harness:
        limited = {"externalIPs": ["192.0.2.7"], "loadBalancerSourceRanges": ["203.0.113.0/24"]}
        spec = {
            "type": "LoadBalancer",
            "clusterIP": FRONTEND.address,
            "ports": [{"name": "http", "port": 80}],
            **limited,
        }
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        frontend = Frontend("TCP", "192.0.2.7", 80)
        assert harness.dataplane.service_ports[frontend].source_ranges == ()
        status = {"loadBalancer": {"ingress": [{"ip": frontend.address}]}}
        await harness.client.patch(SERVICES, "web", "default", {"status": status}, subresource="status")
        await harness.settle()
        assert harness.dataplane.service_ports[frontend].source_ranges == ("203.0.113.0/24",)


async def test_the_address_of_another_load_balancer_need_not_be_one_of_this_machine() -> None:
    dataplane = SimulatedDataplane()
    dataplane.unavailable[Frontend("TCP", "192.0.2.7", 80)] = OSError(errno.EADDRNOTAVAIL, "no such address")
    async with start_proxy(dataplane) as harness:
        ports = [{"name": "http", "port": 80}]
        spec = {
            "type": "LoadBalancer",
            "clusterIP": FRONTEND.address,
            "loadBalancerClass": "example.com/l2",
            "ports": ports,
        }
        status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec, "status": status}, "default")
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        assert harness.dataplane.service_ports.keys() == {FRONTEND}
        assert (await harness.client.list(EVENTS)).objects() == []


async def test_this_machine_has_the_addresses_of_its_own_load_balancers() -> None:
    addresses = RecordingAddresses()
    async with start_proxy(SimulatedDataplane(), addresses=addresses, pool=parse_address_pool("192.0.2.7")) as harness:
        spec = {"type": "LoadBalancer", "clusterIP": FRONTEND.address, "ports": [{"name": "http", "port": 80}]}
        status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}, {"ip": "192.0.2.8"}]}}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec, "status": status}, "default")
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        await harness.client.delete(SERVICES, "web", "default")
        await harness.settle()
    assert addresses.changes == [{"192.0.2.7"}, set()]


async def test_nothing_listens_for_a_service_without_endpoints() -> None:
    async with start_proxy(SimulatedDataplane()) as harness:
        await harness.service()
        await harness.settle()
        assert harness.dataplane.service_ports == {}
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        assert harness.backend_addresses() == ("10.0.0.1",)
        await harness.client.delete(ENDPOINTSLICES, "web-1", "default")
        await harness.settle()
        assert harness.dataplane.service_ports == {}


async def test_a_port_in_use_causes_one_event_and_is_retried() -> None:
    dataplane = SimulatedDataplane()
    dataplane.unavailable[FRONTEND] = "address already in use"
    async with start_proxy(dataplane) as harness:
        await harness.service()
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle(12.0)
        events = (await harness.client.list(EVENTS)).objects()
        assert [event["count"] for event in events] == [1]
        assert events[0]["message"] == "cannot listen on TCP 127.96.0.9:80: address already in use"
        dataplane.unavailable.clear()
        await harness.settle(6.0)
        assert FRONTEND in dataplane.service_ports


async def test_a_restarted_proxy_opens_all_service_ports_again() -> None:
    async with start_proxy(SimulatedDataplane()) as harness:
        await harness.service()
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        assert harness.system.kill("proxy")
        await harness.settle(3.0)
        assert harness.dataplane.service_ports[FRONTEND].endpoints == (Endpoint("10.0.0.1", 8080),)


async def test_a_port_that_the_kernel_translates_has_no_listener() -> None:
    dataplane, installer = SimulatedDataplane(), FakeDnatInstaller()
    frontend = replace(FRONTEND, address="10.96.0.9")
    async with start_proxy(dataplane, installer) as harness:
        spec = {"clusterIP": frontend.address, "ports": [{"name": "http", "port": frontend.port}]}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await harness.settle()
        assert installer.frontends == []
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        assert (installer.frontends, dataplane.service_ports) == ([frontend], {})


async def test_the_kernel_alone_serves_ports_of_sctp() -> None:
    dataplane, installer = SimulatedDataplane(), FakeDnatInstaller()
    async with start_proxy(dataplane, installer) as harness:
        ports = [{"name": "http", "port": 80, "protocol": protocol} for protocol in ("SCTP", "TCP")]
        await harness.client.create(
            SERVICES,
            {"metadata": {"name": "web"}, "spec": {"clusterIP": "10.96.0.9", "ports": ports}},
            "default",
        )
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        assert sorted(frontend.protocol for frontend in installer.frontends) == ["SCTP", "TCP"]
        assert dataplane.service_ports == {}


async def test_refused_rules_for_pods_are_tried_again() -> None:
    dataplane, installer = SimulatedDataplane(), FakeDnatInstaller()
    installer.problem = "no permission"
    frontend = replace(FRONTEND, address="10.96.0.9")
    async with start_proxy(dataplane, installer) as harness:
        spec = {"clusterIP": frontend.address, "ports": [{"name": "http", "port": frontend.port}]}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        assert not dataplane.service_ports[frontend].uses_dnat
        installer.problem = ""
        await harness.settle(6.0)
        assert (installer.frontends, dataplane.service_ports) == ([frontend], {})


async def test_the_address_of_a_finished_pod_belongs_to_the_node_of_its_next_pod() -> None:
    installer, nodes = FakeDnatInstaller(), (("a", "10.112.0.1"), ("b", "10.112.0.2"))
    async with start_proxy(SimulatedDataplane(), installer, nodes=nodes) as harness:
        spec = {"clusterIP": "10.96.0.9", "ports": [{"name": "http", "port": 80}], "internalTrafficPolicy": "Local"}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await harness.endpoints("web-1", "10.1.0.1", nodeName="a")
        for name, node in (("job", "a"), ("client", "b")):
            pod = {"metadata": {"name": name}, "spec": {"nodeName": node}, "status": {"podIP": "10.1.0.7"}}
            await harness.client.create(PODS, pod, "default")
        await harness.settle()
        await harness.client.patch(PODS, "job", "default", {"status": {"phase": "Succeeded"}}, subresource="status")
        await harness.settle()
        assert installer.pods == {"b": ["10.1.0.7"]}


async def test_work_that_keeps_failing_is_reported_until_it_succeeds() -> None:
    class FailingAddresses(LoopbackAddresses):
        async def set_addresses(self, addresses: Collection[str]) -> None:
            if installer.problem:
                raise OSError("not permitted")

    dataplane, installer = SimulatedDataplane(), FakeDnatInstaller()
    installer.problem = "no permission"
    dataplane.unavailable[Frontend("TCP", "10.96.0.9", 80)] = OSError(errno.EADDRINUSE, "in use")
    async with start_proxy(dataplane, installer, FailingAddresses()) as harness:
        spec = {"clusterIPs": ["10.96.0.9"], "ports": [{"name": "http", "port": 80}]}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec}, "default")
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle(30.0)
        names = {failure.name for failure in list_lasting_failures(harness.system)}
        assert names == {"service-rules", "service-routes", "service-listeners"}
        installer.problem = ""
        dataplane.unavailable.clear()
        await harness.settle(6.0)
        assert list_lasting_failures(harness.system) == []


async def test_a_load_balancer_that_must_hide_its_clients_says_so_once() -> None:
    async with start_proxy(SimulatedDataplane(), pool=parse_address_pool("203.0.113.7"), nodes=(("a", ""),)) as harness:
        await harness.create_local_balancer("203.0.113.7")
        await harness.settle(30.0)
        assert [(event["reason"], event["count"]) for event in await harness.objects(EVENTS)] == [
            ("ClientAddressHidden", 1)
        ]


@pytest.mark.parametrize(
    ("pod_interface", "late_pod_interface", "early_changes", "changes"),
    [
        (None, "eth0", [], []),
        (None, "tunnel", [], [{"203.0.113.7"}]),
        (None, None, [], [{"203.0.113.7"}]),
        ("tunnel", None, [{"203.0.113.7"}], [{"203.0.113.7"}]),
    ],
)
async def test_the_address_of_a_local_load_balancer_is_not_taken_while_a_route_is_briefly_missing(
    monkeypatch, pod_interface, late_pod_interface, early_changes, changes
):
    interfaces = {"203.0.113.0/24": "eth0", "10.0.0.0/24": pod_interface}
    monkeypatch.setattr(
        local_addresses,
        "read_routes",
        lambda: [(IPv4Network(network), name) for network, name in interfaces.items() if name],
    )
    addresses, pool = RecordingAddresses(), parse_address_pool("203.0.113.7")
    async with start_proxy(SimulatedDataplane(), addresses=addresses, pool=pool, nodes=(("a", ""),)) as harness:
        await harness.create_local_balancer("203.0.113.7")
        await harness.settle(2.0)
        assert addresses.changes == early_changes
        interfaces["10.0.0.0/24"] = late_pod_interface
        await harness.settle(30.0)
        assert addresses.changes == changes
