"""Addresses that Services have from additional ranges."""

from collections.abc import Collection

from orchestrator.client.kinds import SERVICES
from orchestrator.network.proxy.addresses import LoopbackAddresses
from tests.network.proxy.harness import start_proxy
from tests.network.proxy.simulated_dataplane import SimulatedDataplane


class RecordingAddresses(LoopbackAddresses):
    """Records what is made reachable."""

    def __init__(self) -> None:
        super().__init__()
        self.included: list[set[str]] = []

    async def set_addresses(self, addresses: Collection[str]) -> None:
        self.included.append(set(addresses))


async def test_addresses_of_other_ranges_are_made_reachable_while_services_have_them() -> None:
    addresses = RecordingAddresses()
    async with start_proxy(SimulatedDataplane(), addresses=addresses) as harness:
        await harness.service()
        await harness.endpoints("web-1", "10.0.0.1")
        await harness.settle()
        assert addresses.included == []
        await harness.client.patch(SERVICES, "web", "default", {"spec": {"clusterIPs": ["10.200.0.5"]}})
        await harness.settle()
        await harness.client.delete(SERVICES, "web", "default")
        await harness.settle()
        assert addresses.included == [{"10.200.0.5"}, set()]
