"""The router recognizes an isolated pod by its hardware address, because Podman masquerades the pod's packets."""

import asyncio
import subprocess
import sys
from contextlib import asynccontextmanager, nullcontext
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
from tests.network.proxy.policy.harness import EnforcerHarness

ADDRESSES = RouterAddresses(IPv4Network("10.160.0.0/19"), IPv4Network("10.160.32.0/19"), range(30000, 32768))
POD, HARDWARE = "10.160.32.2", "02:00:00:00:00:07"
ENDED_PODS = [str(address) for address in ADDRESSES.pods][100:500]
ROUTER_AND_POD = f"""
mount -t tmpfs tmpfs /run; ip link set lo up; ip netns add pod
ip link add eth0 up type veth peer name eth0 address {HARDWARE} netns pod
ip -n pod link set eth0 up; ip -n pod addr add {POD}/19 dev eth0; ip addr add 10.160.63.254/19 dev eth0
ip neigh add {POD} lladdr "$0" dev eth0 nud stale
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


@asynccontextmanager
async def start_enforcer(folder, monkeypatch, silent_seconds):
    """Deny all egress. Only ``POD`` answers ARP requests, after ``silent_seconds``."""
    now = asyncio.get_running_loop().time

    async def create_socket(_):
        return nullcontext()

    def ask_neighbours(_, addresses):
        return {POD: HARDWARE} if POD in addresses and now() >= answers_at else {}

    async def watch_nothing(*_):
        pass

    monkeypatch.setattr(policies, "_ask_neighbours", ask_neighbours)
    monkeypatch.setattr(policies, "_forget_neighbours", lambda *_: None)
    monkeypatch.setattr(policies, "watch_machine_addresses", watch_nothing)
    router = create_filter(folder, SimpleNamespace(create=create_socket, watch_restarts=watch_nothing))
    async with EnforcerHarness.start() as harness:
        spec = {"podSelector": {}, "policyTypes": ["Egress"]}
        await harness.client.create(NETWORKPOLICIES, {"metadata": {"name": "deny"}, "spec": spec}, "default")
        arguments = harness.create_informers(), await harness.start_recorder("kube-proxy"), router, None, router
        enforcer = await harness.system.spawn(child(NetworkPolicyEnforcer, *arguments), name="enforcer")
        await harness.settle()
        answers_at = now() + silent_seconds
        yield harness, enforcer


async def measure_isolation(enforcer):
    now = asyncio.get_running_loop().time
    start = now()
    await enforcer.ask(IsolatePod("default", "new", {}, (POD,), ""))
    return now() - start


@pytest.mark.parametrize(
    ("silent_seconds", "expected", "max_seconds"), [(0, {HARDWARE}, 0), (1, {HARDWARE}, 1.2), (60, set(), 1.3)]
)
async def test_a_starting_pod_is_recognized_although_the_kernel_repeats_its_request_late(
    tmp_path, monkeypatch, recognized, silent_seconds, expected, max_seconds
):
    async with start_enforcer(tmp_path, monkeypatch, silent_seconds) as (_, enforcer):
        assert await measure_isolation(enforcer) <= max_seconds
        assert recognized == expected


async def test_the_silent_address_of_an_ended_pod_delays_a_starting_pod_only_briefly(tmp_path, monkeypatch, recognized):
    async with start_enforcer(tmp_path, monkeypatch, 0) as (harness, enforcer):
        await harness.pod("ended", ENDED_PODS[0], containers=[{"name": "main"}])
        await asyncio.sleep(0.05)
        assert 0 < await measure_isolation(enforcer) <= 0.3
        assert recognized == {HARDWARE}


@pytest.fixture
def router_sockets(tmp_path, cached):
    """The sockets of a rootless router, whose ARP cache has the hardware address ``cached`` for ``POD``."""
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
        pytest.param("02:00:00:00:00:06", [POD], id="a starting pod whose address had another owner"),
        pytest.param(HARDWARE, [], id="a running pod"),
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
