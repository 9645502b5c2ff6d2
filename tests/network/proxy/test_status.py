"""The proxy reports its health and mode at the ports of kube-proxy."""

import re
import socket
from functools import partial

import aiohttp
import pytest

from actors import child
from orchestrator.client.kinds import NODES, SERVICES
from orchestrator.client.recorder import EventRecorder
from orchestrator.network.proxy.actor import ServiceProxy
from orchestrator.network.proxy.status import DELETION_TAINT, MAX_SYNC_SECONDS, ProxyStatusServer, StatusPorts
from orchestrator.network.proxy.topology import ProxyLocation
from tests.network.proxy.simulated_dataplane import SimulatedDataplane
from tests.support.harness import FakeApiHarness
from tests.support.polling import wait_until

pytestmark = pytest.mark.real_loop
MACHINE, NODE_A, NODE_B = "127.0.0.1", "127.0.0.2", "127.0.0.3"
LOCATION = ProxyLocation(node_addresses=(MACHINE, NODE_A, NODE_B), nodes=(("a", NODE_A), ("b", NODE_B)))


class ManualClock:
    seconds = 0.0

    def monotonic(self):
        return self.seconds

    time = monotonic


@pytest.fixture
def ports():
    """Ports that are free at every address. Other tests also use the addresses of the two nodes."""
    with socket.socket() as health, socket.socket() as mode:
        for probe in (health, mode):
            probe.bind(("", 0))
        return StatusPorts(health.getsockname()[1], mode.getsockname()[1])


async def fetch(address, port, path):
    async with aiohttp.ClientSession() as session, session.get(f"http://{address}:{port}{path}") as response:
        return response.status, await response.text()


async def test_a_node_that_is_being_removed_is_alive_but_gets_no_traffic(ports):
    async with FakeApiHarness.start() as harness:
        await harness.client.create(SERVICES, {"metadata": {"name": "web"}, "spec": {}}, "default")
        for name, taints in (("a", []), ("b", [{"key": DELETION_TAINT, "effect": "NoSchedule"}])):
            await harness.client.create(NODES, {"metadata": {"name": name}, "spec": {"taints": taints}})
        parts = (harness.create_informers(), EventRecorder(None), LOCATION, lambda random, clock: SimulatedDataplane())
        await harness.system.spawn(child(partial(ServiceProxy, *parts, status_ports=ports)))

        async def has_synced():
            return await fetch(MACHINE, ports.mode, "/proxyMode") == (200, "userspace")

        await wait_until(has_synced)
        responses = [await fetch(address, ports.health, "/healthz") for address in LOCATION.node_addresses]
        assert [status for status, _ in responses] == [200, 200, 503]
        assert '"lastUpdated"' in responses[0][1]
        assert '"nodeEligible": false' in responses[2][1]
        assert (await fetch(NODE_B, ports.health, "/livez"))[0] == 200
        assert (await fetch(NODE_A, ports.health, "/proxyMode"))[0] == 404
        assert (await fetch(NODE_A, ports.health, "/metrics"))[0] == 404
        assert re.search("rules_duration_seconds_count [1-9]", (await fetch(MACHINE, ports.mode, "/metrics"))[1])


async def test_the_proxy_is_unhealthy_before_its_first_update_and_while_an_update_hangs(ports):
    clock = ManualClock()
    server = ProxyStatusServer(ports, LOCATION, None, clock)
    with socket.create_server((MACHINE, ports.health)):  # Another cluster has the loopback address.
        await server.open()
    try:
        assert (await fetch(NODE_A, ports.health, "/livez"))[0] == 503
        server.finish_sync(uses_nftables=True)
        assert await fetch(MACHINE, ports.mode, "/proxyMode") == (200, "nftables")
        server.begin_sync()
        for clock.seconds, status in ((MAX_SYNC_SECONDS, 200), (MAX_SYNC_SECONDS + 1, 503)):
            assert (await fetch(NODE_A, ports.health, "/livez"))[0] == status
        server.finish_sync(uses_nftables=True)
        assert (await fetch(NODE_A, ports.health, "/livez"))[0] == 200
    finally:
        await server.close()
