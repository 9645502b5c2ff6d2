"""The router recognizes an isolated pod by its hardware address, because Podman masquerades the pod's packets."""

import asyncio
import subprocess
import sys
from contextlib import nullcontext
from ipaddress import IPv4Network
from types import SimpleNamespace

import pytest

from actors import child
from orchestrator.client.kinds import NETWORKPOLICIES
from orchestrator.client.nodes.isolation import IsolatePod
from orchestrator.machine_network.pod_routes import RouterAddresses
from orchestrator.machine_network.router_state import RouterMode, RouterState, write_router_state
from orchestrator.network.proxy.nftables.ruleset import NftLookup, Ruleset
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
from orchestrator.network.router import policies
from orchestrator.network.routes import socket_server
from orchestrator.network.routes.sockets import ContainerSockets
from tests.support.harness import FakeApiHarness

ADDRESSES = RouterAddresses(IPv4Network("10.160.0.0/19"), IPv4Network("10.160.32.0/19"), range(30000, 32768))
POD, HARDWARE, PREVIOUS_HARDWARE = "10.160.32.2", "02:00:00:00:00:07", "02:00:00:00:00:06"
ENDED_PODS = [str(address) for address in ADDRESSES.pods][100:500]
ROUTER_AND_POD = f"""
mount -t tmpfs tmpfs /run; ip link set lo up; ip netns add pod
ip link add eth0 up type veth peer name eth0 address {HARDWARE} netns pod
ip -n pod link set eth0 up; ip -n pod addr add {POD}/19 dev eth0; ip addr add 10.160.63.254/19 dev eth0
ip neigh add {POD} dev eth0 $0
exec "$@"
"""
UNSHARE = ["unshare", "--user", "--map-root-user", "--net", "--mount"]


@pytest.fixture
def recognized(monkeypatch):
    """The hardware addresses for which the router has got rules."""
    loaded = set()

    async def record_update(_, update):
        for fragment in update.fragments.values():
            if fragment is not None and policies.BY_HARDWARE in fragment.lookups:
                loaded.update(fragment.lookups[policies.BY_HARDWARE].elements)

    monkeypatch.setattr(policies.RouterTable, "update_rules", record_update)
    return loaded


def create_filter(folder, sockets):
    write_router_state(folder, RouterState(RouterMode.ACTIVE))
    return policies.RouterPodFilter(SimpleNamespace(folder=folder, sockets=sockets, get_addresses=lambda: ADDRESSES))


@pytest.mark.parametrize(("silent_seconds", "expected"), [(0, {HARDWARE}), (0.2, {HARDWARE}), (60, set())])
async def test_the_router_repeats_its_request_for_a_starting_pod_and_soon_gives_up(
    tmp_path, monkeypatch, recognized, silent_seconds, expected
):
    now, cache = asyncio.get_running_loop().time, {POD: PREVIOUS_HARDWARE}

    def send_packet(_, target):
        if target[0] not in cache:  # Only a new entry makes the kernel ask at once.
            cache[target[0]] = HARDWARE if now() >= start + silent_seconds else ""

    def send_arp_command(_, command, address):
        hardware = cache.pop(address) if command == policies.SIOCDARP else cache[address]
        flags = policies.ATF_COM if hardware else 0
        return policies.ARP_REQUEST.pack(0, b"", bytes.fromhex(hardware.replace(":", "")), flags, b"")

    async def create_socket(_):
        return nullcontext(SimpleNamespace(sendto=send_packet))

    async def watch_nothing(_):
        pass

    monkeypatch.setattr(policies, "_send_arp_command", send_arp_command)
    monkeypatch.setattr(policies, "watch_machine_addresses", watch_nothing)
    router = create_filter(tmp_path, SimpleNamespace(create=create_socket, watch_restarts=watch_nothing))
    async with FakeApiHarness.start() as harness:
        spec = {"podSelector": {}, "policyTypes": ["Egress"]}
        await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": "deny"}, "spec": spec}, "default")
        arguments = harness.create_informers(), await harness.start_recorder("kube-proxy"), router, None, router
        enforcer = await harness.system.spawn(child(NetworkPolicyEnforcer, *arguments), name="enforcer")
        await harness.settle()
        start = now()
        await enforcer.ask(IsolatePod("default", "new", {}, (POD,), ""))
        assert recognized == expected
        # Other pods wait behind this pod, and start without their policies after five seconds.
        assert now() - start < 0.3


@pytest.fixture
def router_sockets(tmp_path, cached):
    """The sockets of a rootless router, whose ARP cache has the entry ``cached`` for ``POD``."""
    if sys.platform != "linux" or subprocess.run([*UNSHARE, "ip", "link"], capture_output=True).returncode:
        pytest.skip("needs user namespaces and the program ip")
    path = tmp_path / "router.sock"
    server = [sys.executable, "-I", "-S", socket_server.__file__, str(ADDRESSES.services), str(path)]
    with subprocess.Popen([*UNSHARE, "sh", "-ec", ROUTER_AND_POD, cached, *server]) as process:
        yield ContainerSockets(path, ADDRESSES.services)
        process.kill()


@pytest.mark.slow
@pytest.mark.real_loop
@pytest.mark.parametrize(
    ("cached", "starting"),
    [
        pytest.param(f"lladdr {PREVIOUS_HARDWARE} nud stale", [POD], id="a starting pod with a reused address"),
        pytest.param("nud incomplete", [POD], id="a starting pod whose address was silent"),
        pytest.param(f"lladdr {HARDWARE} nud stale", [], id="a running pod"),
    ],
)
async def test_a_pod_is_recognized_beside_hundreds_of_silent_addresses(tmp_path, router_sockets, recognized, starting):
    await asyncio.wait_for(router_sockets.wait_running(), 30)
    router = create_filter(tmp_path, router_sockets)
    jumps = {address: NftLookup("ipv4_addr : verdict", {address: "drop"}) for address in (*ENDED_PODS, POD)}
    fragments = {address: Ruleset(lookups={policies.BY_ADDRESS: jump}) for address, jump in jumps.items()}
    router.expect_pod(starting)
    await router.install_rules(RulesUpdate(fragments), [])
    assert recognized == {HARDWARE}
