"""The proxy follows the addresses of its machine."""

from functools import partial

from actors import child
from orchestrator.network.proxy.actor import ServiceProxy
from orchestrator.network.proxy.forwarding import KernelForwarding
from orchestrator.network.proxy.node_ports import PortReservations
from orchestrator.network.proxy.topology import ProxyLocation
from tests.network.proxy.harness import FakeDnatInstaller, ProxyHarness, create_service
from tests.network.proxy.simulated_dataplane import SimulatedDataplane


async def test_an_external_address_loses_its_relay_when_the_machine_loses_the_address():
    machine, listeners, installer = {"192.0.2.2"}, [], FakeDnatInstaller()

    async def watch_addresses(on_change):
        listeners.append(on_change)

    async with ProxyHarness.start() as harness:
        forwarding = KernelForwarding(installer, machine.copy, PortReservations())
        parts = harness.create_informers(), await harness.start_recorder("kube-proxy"), ProxyLocation()
        proxy = partial(ServiceProxy, *parts, lambda *_: SimulatedDataplane(), forwarding)
        await harness.system.spawn(child(partial(proxy, watch_addresses=watch_addresses)))
        await create_service(harness, "web", 7, externalIPs=["192.0.2.2"])
        await harness.settle(30.0)
        assert [frontend.address for frontend in installer.plan.local_relays] == ["192.0.2.2"]
        machine.clear()
        listeners[0](machine)
        await harness.settle()
        assert not installer.plan.local_relays
