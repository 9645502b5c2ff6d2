"""A Service or an EndpointSlice that the proxy cannot use fails alone."""

import pytest

from orchestrator.client.kinds import ENDPOINTSLICES, EVENTS, NETWORKPOLICIES, SERVICES
from orchestrator.network.proxy import service_table
from orchestrator.network.proxy.service_ports import build_service_ports
from orchestrator.network.proxy.topology import ProxyLocation
from tests.network.proxy.harness import FakeDnatInstaller, create_service, start_proxy
from tests.network.proxy.simulated_dataplane import SimulatedDataplane
from tests.network.suspensions import describe_failures, list_warned_objects, plant_exception


async def move_endpoint(harness, name, address):
    await harness.client.patch(ENDPOINTSLICES, name, "default", {"endpoints": [{"addresses": [address]}]})
    await harness.settle()


def list_targets(harness, installer):
    """The endpoint of each Service in the kernel. No Service may have a listener instead."""
    assert harness.dataplane.service_ports == {}
    return {port.service.removeprefix("default/"): port.endpoints[0].address for port in installer.plan.service_ports}


@pytest.mark.parametrize(
    ("fields", "reasons"),
    [
        ({"addressType": "FQDN", "endpoints": [{"addresses": ["db.example.test"]}]}, set()),
        ({"ports": [{"port": 80800}]}, {"InvalidEndpointPort"}),
        ({"ports": [{"port": -1}]}, {"InvalidEndpointPort"}),
        ({"ports": [{}]}, set()),
    ],
)
async def test_endpoints_that_cannot_get_connections_are_ignored(fields, reasons):
    installer = FakeDnatInstaller()
    async with start_proxy(SimulatedDataplane(), installer) as harness:
        await create_service(harness, "odd", 1, fields)
        await create_service(harness, "web", 2)
        assert list_targets(harness, installer) == {"web": "10.0.0.2"}
        assert {event["reason"] for event in await harness.objects(EVENTS)} == reasons


@pytest.mark.parametrize("status_port", [{"port": 80800}, {"port": 0}, {}])
def test_an_invalid_port_in_the_status_of_a_load_balancer_is_ignored(status_port):
    service = {
        "metadata": {"namespace": "default", "name": "web"},
        "spec": {"type": "LoadBalancer", "clusterIP": "10.96.0.1", "ports": [{"port": 80}]},
        "status": {"loadBalancer": {"ingress": [{"ip": "127.0.0.2", "ports": [status_port]}]}},
    }
    assert {frontend.port for frontend in build_service_ports(service, [], ProxyLocation())} == {80}


async def test_after_an_exception_a_service_keeps_its_endpoints_until_a_retry_succeeds(
    monkeypatch, contained_exceptions
):
    installer = FakeDnatInstaller()
    async with start_proxy(SimulatedDataplane(), installer) as harness:
        await create_service(harness, "bad", 1)
        plant_exception(
            monkeypatch, service_table, "build_service_ports", lambda svc, *_: svc["metadata"]["name"] == "bad"
        )
        await move_endpoint(harness, "bad", "10.0.0.9")
        await create_service(harness, "web", 2)
        assert list_targets(harness, installer) == {"bad": "10.0.0.1", "web": "10.0.0.2"}
        assert await list_warned_objects(harness) == ["Service/bad"]
        assert "Service default/bad in the proxy" in describe_failures(harness)
        assert "planted" in contained_exceptions[0]
        monkeypatch.undo()
        await harness.settle(10.0)
        assert list_targets(harness, installer) == {"bad": "10.0.0.9", "web": "10.0.0.2"}
        assert describe_failures(harness) == ""


async def test_a_service_that_the_kernel_refuses_keeps_its_rules_and_gets_no_listener_instead():
    installer = FakeDnatInstaller()
    installer.refused_address = "10.0.0.9"
    async with start_proxy(SimulatedDataplane(), installer) as harness:
        await create_service(harness, "changed", 1)
        await move_endpoint(harness, "changed", "10.0.0.9")
        await create_service(harness, "new", 9)
        await create_service(harness, "web", 2)
        assert list_targets(harness, installer) == {"changed": "10.0.0.1", "web": "10.0.0.2"}
        assert await list_warned_objects(harness) == ["Service/changed", "Service/new"]
        await harness.client.delete(SERVICES, "new", "default")
        installer.refused_address = ""
        await harness.settle(20.0)
        assert list_targets(harness, installer) == {"changed": "10.0.0.9", "web": "10.0.0.2"}
        assert describe_failures(harness) == ""


async def test_listeners_that_replace_the_kernel_guard_policies_while_there_are_any():
    installer = FakeDnatInstaller()
    installer.problem = "no permission"
    async with start_proxy(SimulatedDataplane(), installer) as harness:
        await create_service(harness, "web", 2)
        assert [port.guards_policies for port in harness.dataplane.service_ports.values()] == [False]
        await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": "deny"}, "spec": {}}, "default")
        await harness.settle(0.1)
        assert [port.guards_policies for port in harness.dataplane.service_ports.values()] == [True]
