"""``python -m tests.network.proxy.nftables.refusing``: Services and NetworkPolicies that the kernel of this network
namespace refuses, beside others. The fake API server stores what validation would reject.
"""

import asyncio
import subprocess
import sys
import tempfile
from pathlib import Path
from unittest.mock import Mock

from actors import child
from orchestrator.network.proxy.actor import ServiceProxy
from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
from orchestrator.network.proxy.forwarding import KernelForwarding
from orchestrator.network.proxy.nftables import kernel
from orchestrator.network.proxy.node_ports import PortReservations
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
from orchestrator.network.proxy.policy.filter import PodFilter
from orchestrator.network.proxy.topology import ProxyLocation
from tests.network.proxy.harness import create_service
from tests.network.proxy.policy.harness import allow_port, create_pods
from tests.network.proxy.simulated_dataplane import SimulatedDataplane
from tests.network.suspensions import list_warned_objects
from tests.support.harness import InformerHarness

BRIDGES = Mock(pod_bridges={"cni0"}, **{"enable_for_pods.return_value": []})


def list_table(table):
    return subprocess.run(["nft", "list", "table", *table.name.split()], capture_output=True, text=True).stdout


class KernelHarness(InformerHarness):
    SETTLE_SECONDS = 0.0

    async def read_table(self, table, expected_text, expected_warning):
        """Wait until the table has the text and the object has its Event. Returns the table."""
        async with asyncio.timeout(60):
            while True:
                listing = list_table(table)
                if expected_text in listing and expected_warning in await list_warned_objects(self):
                    return listing
                await asyncio.sleep(0.05)


async def check_services(harness, folder):
    table = kernel.NftablesTable("services", folder)
    forwarding = KernelForwarding(NftablesDnatInstaller(table, BRIDGES), set, PortReservations())
    arguments = harness.informers, harness.recorder, ProxyLocation(), lambda *_: SimulatedDataplane(), forwarding
    await harness.system.spawn(child(ServiceProxy, *arguments), name="proxy")
    await create_service(harness, "early", 1)
    await create_service(harness, "port", 2, ports=[{"port": 80800}])
    await create_service(harness, "long" * 63, 3, sessionAffinity="ClientIP")  # Its chain's name is too long.
    await create_service(harness, "late", 4)
    await harness.read_table(table, "10.0.0.4", "Service/port")
    listing = await harness.read_table(table, "10.0.0.4", f"Service/{'long' * 63}")
    assert [number for number in range(1, 5) if f"10.0.0.{number}" in listing] == [1, 4], listing


async def check_policies(harness, folder):
    table = kernel.NftablesTable("policies", folder)
    enforcer = child(NetworkPolicyEnforcer, harness.informers, harness.recorder, PodFilter(table, BRIDGES))
    await harness.system.spawn(enforcer, name="enforcer")
    await create_pods(harness)
    await allow_port(harness, "bad", "a", 80800)
    await allow_port(harness, "later", "b", 81)
    listing = " ".join((await harness.read_table(table, "tcp dport 81 accept", "NetworkPolicy/bad")).split())
    assert "chain ingress/default/bad/closed { }" in listing, listing
    assert "jump ingress/default/bad/closed drop" in listing, listing
    assert [number for number in range(1, 4) if f"10.0.0.{number} : jump" in listing] == [1, 2], listing


async def main(folder):
    if "--program" in sys.argv:
        kernel._loader = lambda: Mock(**{"execute.return_value": None})
    async with KernelHarness.start() as harness:
        await check_services(harness, folder)
        await check_policies(harness, folder)
        assert await list_warned_objects(harness) == ["NetworkPolicy/bad", f"Service/{'long' * 63}", "Service/port"]


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as temporary_folder:
        asyncio.run(main(Path(temporary_folder)))
