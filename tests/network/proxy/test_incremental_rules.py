"""Rules that follow random changes, and failures of the kernel, equal the rules of a full computation."""

import random
from contextlib import suppress
from copy import deepcopy

import pytest

from actors import child
from orchestrator.apimachinery.errors import StatusError
from orchestrator.client.kinds import ENDPOINTSLICES, NAMESPACES, NETWORKPOLICIES, PODS, SERVICES
from orchestrator.network.proxy.actor import RetryListeners
from orchestrator.network.proxy.dnat_installer import NftablesDnatInstaller
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.policy.enforcer import NetworkPolicyEnforcer
from orchestrator.network.proxy.policy.filter import PodFilter
from tests.network.proxy.fake_kernel import MACHINE, FakeBridgeNetfilter, UnreliableKernel
from tests.network.proxy.harness import RecordingAddresses, start_proxy
from tests.network.proxy.simulated_dataplane import SimulatedDataplane
from tests.support.harness import InformerHarness

pytestmark = pytest.mark.parametrize("seed", range(2))


async def make_random_change(harness, rng, builders, namespaces=("default",)):
    kind, number = rng.choice(list(builders)), rng.randrange(1, 4)
    name, namespace = f"n{number}", rng.choice(namespaces) if kind.namespaced else ""
    with suppress(StatusError):
        await harness.client.delete(kind, name, namespace)
    if rng.random() < 0.8:
        labels, fields = builders[kind](rng, number)
        await harness.client.create(kind, {"metadata": {"name": name, "labels": labels}, **fields}, namespace)
    await harness.settle(0.1)


def build_service(rng, number):
    extras = {
        "externalIPs": [rng.choice([MACHINE, "192.0.2.2", "127.0.0.9", "10.96.0.1", "10.96.0.2"])],
        "sessionAffinity": "ClientIP",
        "internalTrafficPolicy": "Local",
    }
    spec = {"clusterIPs": [f"10.96.0.{number}"], "ports": [{"port": rng.choice([80, 81])}]}
    return {}, {"spec": spec | {field: value for field, value in extras.items() if rng.random() < 0.5}}


def build_slice(rng, number):
    addresses = rng.sample(["127.0.0.1", *(f"10.0.0.{host}" for host in range(1, 6))], rng.randint(1, 2))
    endpoints = [{"addresses": [address], "nodeName": rng.choice("ab")} for address in addresses]
    return {"kubernetes.io/service-name": f"n{number}"}, {"ports": [{"port": 8080}], "endpoints": endpoints}


def build_pod(rng, number):
    addresses = [f"10.0.0.{rng.randrange(1, 6)}", f"fd00::{number}"][: 1 + (rng.random() < 0.15)]
    container = {"ports": [{"name": rng.choice(["web", "dns"]), "containerPort": rng.choice([80, 81])}]}
    status = {"podIP": addresses[0], "podIPs": [{"ip": address} for address in addresses]}
    return {"app": rng.choice("ab")}, {
        "spec": {"nodeName": rng.choice("ab"), "containers": [container]},
        "status": status,
    }


def build_policy(rng, number):
    selectors = [{}, {"matchLabels": {"app": "a"}}, {"matchLabels": {"app": "b"}}]
    peer = {field: rng.choice(selectors) for field in ("podSelector", "namespaceSelector")[: rng.randint(1, 2)]}
    rules = [{"from": [peer], "to": [peer], "ports": [{"port": rng.choice([80, "web"])}]}]
    directions = rng.sample(["Ingress", "Egress"], rng.randint(1, 2))
    return {}, {
        "spec": {"podSelector": rng.choice(selectors), "policyTypes": directions, "ingress": rules, "egress": rules}
    }


async def test_a_full_sync_of_the_proxy_finds_nothing_to_change(tmp_path, seed):
    rng, kernel, dataplane, addresses = (
        random.Random(seed),
        UnreliableKernel(),
        SimulatedDataplane(),
        RecordingAddresses(),
    )
    addresses.cidr = "10.96.0.0/12"
    installer = NftablesDnatInstaller(NftablesTable("t", tmp_path, kernel.execute), FakeBridgeNetfilter())
    builders = {SERVICES: build_service, ENDPOINTSLICES: build_slice, PODS: build_pod, NETWORKPOLICIES: build_policy}
    nodes = (("a", "10.112.0.1"), ("b", "10.112.0.2"))
    async with start_proxy(dataplane, installer, addresses, node_addresses=(MACHINE,), nodes=nodes) as harness:
        for _ in range(100):
            kernel.is_broken = rng.random() < 0.1
            await make_random_change(harness, rng, builders)
            if kernel.is_broken:
                kernel.is_broken = False
                await harness.settle(6.0)
            before = deepcopy((kernel.chains, kernel.lookups, dataplane.service_ports))
            await harness.system.ref("proxy").tell(RetryListeners())
            await harness.settle(0.1)
            assert before == (kernel.chains, kernel.lookups, dataplane.service_ports)
            cluster_ips = {service["spec"]["clusterIPs"][0] for service in await harness.objects(SERVICES)}
            assert [set(), *addresses.changes][-1] == cluster_ips


async def test_a_new_enforcer_computes_the_same_rules(tmp_path, seed):
    async def start_enforcer(name):
        kernel = UnreliableKernel()
        pod_filter = PodFilter(NftablesTable(name, tmp_path, kernel.execute), FakeBridgeNetfilter())
        enforcer = child(NetworkPolicyEnforcer, harness.informers, harness.recorder, pod_filter)
        await harness.system.spawn(enforcer, name=name)
        await harness.settle(6.0)
        return kernel

    rng = random.Random(seed)
    builders = {PODS: build_pod, NETWORKPOLICIES: build_policy, NAMESPACES: lambda *_: ({"app": rng.choice("ab")}, {})}
    async with InformerHarness.start() as harness:
        kernel = await start_enforcer("first")
        for step in range(15):
            for _ in range(4):
                kernel.is_broken = rng.random() < 0.05
                await make_random_change(harness, rng, builders, ("n1", "n2"))
            kernel.is_broken = False
            expected = await start_enforcer(f"new-{step}")
            assert (kernel.chains, kernel.lookups) == (expected.chains, expected.lookups)
        assert kernel.chains
