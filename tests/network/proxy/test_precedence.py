"""An external IP takes no traffic from an address that the cluster has assigned."""

import pytest

from orchestrator.client.kinds import EVENTS, SERVICES
from orchestrator.network.proxy.precedence import merge_service_ports
from orchestrator.network.proxy.service_ports import ExternalPolicy, Frontend, ServicePort
from tests.network.proxy.harness import FakeDnatInstaller, create_service, start_proxy
from tests.network.proxy.simulated_dataplane import SimulatedDataplane

SHARED = Frontend("TCP", "192.0.2.1", 30080)


def build_external_port(service, **policy):
    return ServicePort(SHARED, service, (), external=ExternalPolicy(Frontend("TCP", "10.96.0.5", 80), **policy))


@pytest.mark.parametrize(
    ("owner", "balancer_addresses"),
    [
        (ServicePort(SHARED, "dns", ()), {}),
        (build_external_port("node-port", is_node_port=True), {}),
        (build_external_port("balancer"), {"balancer": {SHARED.address}}),
    ],
)
def test_an_assigned_port_wins_over_a_claim_in_any_order(owner, balancer_addresses):
    claim = build_external_port("claim")
    for ports in ([owner, claim], [claim, owner]):
        assert merge_service_ports(ports, (), balancer_addresses) == ({SHARED: owner}, [claim])


@pytest.mark.parametrize("port", [80, 81])
async def test_an_external_ip_is_served_only_while_it_is_no_cluster_ip_of_another_service(port):
    installer = FakeDnatInstaller()

    def list_owners():
        return [port.service for port in installer.plan.service_ports if port.frontend.address == "10.96.0.1"]

    async with start_proxy(SimulatedDataplane(), installer) as harness:
        await create_service(harness, "web", 1, clusterIPs=["10.96.0.1"])
        await create_service(harness, "claim", 2, externalIPs=["10.96.0.1"], ports=[{"port": port}])
        await create_service(harness, "other", 3)
        assert list_owners() == ["default/web"]
        [event] = await harness.objects(EVENTS)
        assert (event["involvedObject"]["name"], event["reason"]) == ("claim", "ExternalAddressInUse")
        await harness.client.delete(SERVICES, "web", "default")
        await harness.settle()
        assert list_owners() == ["default/claim"]
