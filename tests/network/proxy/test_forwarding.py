"""Which service ports the kernel serves, which need a socket, and what is reported if a socket cannot be opened."""

import errno
import socket

import pytest

from orchestrator.apimachinery.addresses import parse_address_pool
from orchestrator.client.kinds import ENDPOINTSLICES, EVENTS, NETWORKPOLICIES, SERVICES
from orchestrator.health import list_lasting_failures
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.node_ports import PortReservations
from orchestrator.network.proxy.service_ports import Frontend
from tests.network.proxy.harness import FakeDnatInstaller, create_service, start_proxy
from tests.network.proxy.simulated_dataplane import SimulatedDataplane

MACHINE, OTHER_MACHINE, DNS = "192.0.2.1", "192.0.2.2", "10.96.0.10"
ON_LOOPBACK = {"endpoints": [{"addresses": ["127.0.0.1"]}]}


def find_endpoints(installer, frontend):
    return next(port.endpoints for port in installer.plan.service_ports if port.frontend == frontend)


async def test_an_endpoint_on_loopback_gets_a_private_relay_at_a_free_port_of_the_cluster_ip():
    installer, frontend = FakeDnatInstaller(), Frontend("TCP", "10.96.0.1", 80)
    async with start_proxy(SimulatedDataplane(), installer) as harness:
        await create_service(harness, "api", 1, ON_LOOPBACK)
        [(relay, port)] = harness.dataplane.service_ports.items()
        assert (relay.address, relay.port > 1023, port.endpoints) == ("10.96.0.1", True, (Endpoint("127.0.0.1", 8080),))
        assert find_endpoints(installer, frontend) == (Endpoint(relay.address, relay.port),)
        assert installer.plan.private == [frontend]
        await create_service(harness, "other", 2)
        assert list(harness.dataplane.service_ports) == [relay]


async def test_only_an_external_address_of_this_machine_gets_a_relay_for_its_programs():
    installer = FakeDnatInstaller()
    async with start_proxy(SimulatedDataplane(), installer, node_addresses=(MACHINE,)) as harness:
        await create_service(harness, "web", 2, clusterIPs=["10.96.0.2"], externalIPs=[MACHINE, OTHER_MACHINE])
        assert [frontend.address for frontend in installer.plan.shared] == [MACHINE, OTHER_MACHINE]
        [relay] = harness.dataplane.service_ports
        assert installer.plan.local_relays == {Frontend("TCP", MACHINE, 80): relay}


async def test_an_address_of_the_machine_is_never_virtual_even_if_it_is_a_cluster_ip():
    installer = FakeDnatInstaller()
    async with start_proxy(SimulatedDataplane(), installer, node_addresses=("10.96.0.2",)) as harness:
        for name, number in (("own", 2), ("web", 3)):
            await create_service(harness, name, number, clusterIPs=[f"10.96.0.{number}"])
        assert installer.plan.virtual_addresses == {"10.96.0.3"}
        assert installer.plan.shared == [Frontend("TCP", "10.96.0.2", 80)]


async def test_a_load_balancer_without_endpoints_refuses_clients_at_its_address():
    installer = FakeDnatInstaller()
    async with start_proxy(SimulatedDataplane(), installer, pool=parse_address_pool("192.0.2.7")) as harness:
        spec = {"type": "LoadBalancer", "clusterIP": "10.96.0.2", "ports": [{"port": 80}]}
        status = {"loadBalancer": {"ingress": [{"ip": "192.0.2.7"}]}}
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": spec, "status": status}, "default")
        await harness.settle()
        assert (installer.plan.virtual_addresses, installer.frontends) == ({"192.0.2.7"}, [])


async def test_a_node_port_gets_no_rule_while_a_program_has_the_port():
    installer = FakeDnatInstaller()
    async with start_proxy(SimulatedDataplane(), installer, node_addresses=(MACHINE,)) as harness:
        with socket.create_server(("", 0)) as program:
            frontend = Frontend("TCP", MACHINE, program.getsockname()[1])
            await create_service(harness, "web", 2, type="NodePort", ports=[{"port": 80, "nodePort": frontend.port}])
            assert frontend not in installer.frontends
            assert "another nodePort" in (await harness.objects(EVENTS))[0]["message"]
        await harness.settle(6.0)
        assert (frontend in installer.frontends, harness.dataplane.service_ports) == (True, {})


def test_a_reserved_port_is_refused_to_programs_and_to_clients_until_it_is_released():
    with socket.create_server(("", 0)) as probe:
        frontend = Frontend("TCP", "127.0.0.1", probe.getsockname()[1])
    reservations = PortReservations()
    reservations.reserve(frontend)
    with pytest.raises(OSError, match="in use"), socket.socket() as program:  # noqa: PT012
        program.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        program.bind(("", frontend.port))
        program.listen()
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((frontend.address, frontend.port))
    reservations.release_others(())
    socket.create_server(("", frontend.port)).close()


async def test_port_53_leads_to_cluster_dns_unless_a_service_there_has_endpoints():
    installer, frontend = FakeDnatInstaller(), Frontend("TCP", DNS, 53)
    async with start_proxy(SimulatedDataplane(), installer, dns_listener=(DNS, 10253)) as harness:
        await create_service(harness, "coredns", 10, ports=[{"port": 53}])
        assert find_endpoints(installer, frontend) == (Endpoint("10.0.0.10", 8080),)
        await harness.client.delete(ENDPOINTSLICES, "coredns", "default")
        await harness.settle()
        assert find_endpoints(installer, frontend) == (Endpoint(DNS, 10253),)
        assert harness.dataplane.service_ports == {}


async def test_without_rules_a_socket_leads_all_pods_to_cluster_dns():
    installer = FakeDnatInstaller()
    installer.problem = "no permission"
    async with start_proxy(SimulatedDataplane(), installer, dns_listener=(DNS, 10253)) as harness:
        await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": "deny"}, "spec": {}}, "default")
        await create_service(harness, "web", 2)
        guards = {port.frontend.port: port.guards_policies for port in harness.dataplane.service_ports.values()}
        assert guards == {53: False, 80: True}


async def test_the_kernel_admits_the_clients_of_sockets_that_replace_refused_rules():
    class InstallerWithoutBridges(FakeDnatInstaller):
        async def install_rules(self, plan, pods):
            self.problem = "no br_netfilter" * any(port.service == "default/web" for port in plan.service_ports)
            try:
                await super().install_rules(plan, pods)
            finally:
                self.problem = ""

    installer = InstallerWithoutBridges()
    async with start_proxy(SimulatedDataplane(), installer) as harness:
        await create_service(harness, "api", 1, ON_LOOPBACK)
        [relay] = harness.dataplane.service_ports
        await create_service(harness, "web", 2, clusterIPs=["10.96.0.2"])
        assert harness.dataplane.service_ports.keys() == {relay, Frontend("TCP", "10.96.0.2", 80)}
        assert (installer.frontends, installer.plan.virtual_addresses) == ([Frontend("TCP", "10.96.0.1", 80)], ())


async def test_a_blocked_api_port_is_reported_at_once_and_nobody_is_told_to_change_it():
    dataplane = SimulatedDataplane()
    dataplane.unavailable[Frontend("TCP", "10.96.0.1", 443)] = OSError(errno.EADDRINUSE, "in use")
    async with start_proxy(dataplane) as harness:
        await create_service(harness, "kubernetes", 1, ports=[{"port": 443}])
        [failure] = list_lasting_failures(harness.system)
        assert "API server" in failure.problem
        assert "nftables" in failure.remedy
        assert "another port" not in failure.remedy
        await harness.client.delete(SERVICES, "kubernetes", "default")
        await harness.settle()
        assert list_lasting_failures(harness.system) == []


async def test_the_event_for_a_privileged_port_names_the_remedies():
    dataplane = SimulatedDataplane()
    dataplane.unavailable[Frontend("TCP", "10.96.0.2", 80)] = OSError(errno.EACCES, "denied")
    async with start_proxy(dataplane) as harness:
        await create_service(harness, "web", 2)
        [event] = await harness.objects(EVENTS)
        assert "port above 1023, or run `sysctl net.ipv4.ip_unprivileged_port_start=80`" in event["message"]
