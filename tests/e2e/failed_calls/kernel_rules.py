"""Objects change and other programs remove Podium's rules, on the real kernel and in virtual time.

After each step, rules, routes and UDP flows must equal those of the undisturbed run. Each run has its own process and
network namespace. The restorer's periodic pass is off, so that only a retry can repair a failure.
"""

import ctypes
import gc
import importlib
import math
import multiprocessing
import os
import re
import socket
import traceback
from collections import Counter
from contextlib import asynccontextmanager, suppress
from functools import partial
from ipaddress import IPv4Network
from pathlib import Path
from types import SimpleNamespace

import anyio

from orchestrator.client.kinds import ENDPOINTSLICES, NETWORKPOLICIES, NODES, PODS, SERVICES
from orchestrator.client.nodes.joining import MACHINE_ADDRESS_ANNOTATION, NETWORKS_ANNOTATION
from orchestrator.cluster.config import ClusterConfig
from orchestrator.cluster.network import pod_rules
from orchestrator.cluster.network.builder import NetworkBuilder
from orchestrator.cluster.network.machine import ClusterNetwork, MachineLayout, PodLayout
from orchestrator.cluster.network.routes import build_router_specs
from orchestrator.cluster.network.unassigned_addresses import build_refusal_step
from orchestrator.cluster.nodes.runtimes.host import PodBridge
from orchestrator.health import list_lasting_failures
from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
from orchestrator.network import restorer
from tests.e2e.failed_calls.faults import Injector, Report
from tests.e2e.failed_calls.kernel_calls import SkippingLoop, intercept_kernel_calls
from tests.e2e.outages.sandbox import CLONE_NEWNET
from tests.network import removals
from tests.network.removals import run_script
from tests.support.contained_exceptions import forbid_contained_exceptions
from tests.support.harness import InformerHarness

CLONE_NEWNS = 0x20000
STEP_SECONDS = 60
GATEWAY, SERVICE, OUTSIDE = "10.240.0.1", "10.96.0.7", "203.0.113.9"
RELOAD = """nft 'flush ruleset; table inet firewall { chain input {
    type filter hook input priority 0; ct state established accept; }; }'"""
STATE = f"""{removals.STATE}
cat /sys/class/net/$BRIDGE/bridge/nf_call_iptables /sys/class/net/$BRIDGE/brif/*/hairpin_mode
ip neighbour show nud permanent
"""


class Site(InformerHarness):
    """A machine's network components. A socket at the bridge's address stands for a pod."""

    async def prepare(self, folder, injector, states):
        self._injector, self._states = injector, states
        self.config = ClusterConfig(data_dir=folder, runtime="process", kernel=True)
        self.network, self.bridge = ClusterNetwork(self.config), BridgeNetwork("owner", IPv4Network(removals.PODS))
        layout = MachineLayout(await self.network.prepare(self.system), PodLayout("process", ranges=(removals.PODS,)))
        self.builder, self._flows = NetworkBuilder(self.config, self.network, layout), []
        await self.bridge.prepare()
        os.environ["BRIDGE"] = self.bridge.name
        run_script("ip link add veth0 up master $BRIDGE type veth peer name inner; ip link set inner up")

    @asynccontextmanager
    async def run_step(self, name):
        """Afterwards, compare the kernel with the recorded state. The undisturbed run records that state."""
        self._injector.step = name
        yield
        await self.settle(STEP_SECONDS)
        state = self.read_state()
        expected = self._states.setdefault(name, state)
        assert state == expected, f"{name}: missing {list(expected - state)}, extra {list(state - expected)}"
        assert not self.system.crashes, "an actor has crashed"

    async def create(self, kind, name, metadata=None, **fields):
        namespace = "" if kind is NODES else "default"
        await self.client.create(kind, {"metadata": {"name": name, **(metadata or {})}, **fields}, namespace)

    def begin_flow(self, address):
        client = socket.socket(type=socket.SOCK_DGRAM)
        client.bind((GATEWAY, 20000 + len(self._flows)))
        client.sendto(b"", (address, 53))
        self._flows.append((client, address))

    def read_flows(self):
        """Send again on each flow. Returns the source and the destination that the replies must have."""
        for client, address in self._flows:
            with suppress(PermissionError):  # A rule refuses the datagram.
                client.sendto(b"", (address, 53))
        entries = Path("/proc/net/nf_conntrack").read_text()
        return sorted(re.findall(r"udp .* dport=53 .*src=(\S+) dst=(\S+)", entries))

    def read_state(self):
        """The words of a set's elements are sorted, because their order depends on their age."""
        text = re.sub(
            r"elements = {([^}]*)}", lambda match: str(sorted(re.split(r"[,\s]+", match[1]))), run_script(STATE)
        )
        lines = [line.partition(" proto ")[0].strip() for line in text.splitlines()]
        return Counter([*lines, *self.read_flows(), *map(str, list_lasting_failures(self.system))])


async def change_services(site):
    """A UDP Service and a NetworkPolicy come, follow their pod, and go."""
    refusals = build_refusal_step(site.config.data_dir, site.bridge.name, site.config.service_cidr)
    await site.system.spawn(site.builder.create_proxy_factory(site.informers, site.recorder))
    await site.system.spawn(site.builder.create_enforcer_factory(site.informers, site.recorder))
    await site.system.spawn(site.builder.create_restorer_factory(lambda: [refusals]))
    ports, labels = [{"name": "dns", "port": 53, "protocol": "UDP"}], {"kubernetes.io/service-name": "app"}

    def build_endpoints(address):
        return [{"addresses": [address], "conditions": {"ready": True}, "targetRef": {"kind": "Pod", "name": "app"}}]

    async with site.run_step("create"):
        site.begin_flow(SERVICE)
        await site.create(PODS, "app", status={"podIP": "10.240.0.5"})
        await site.create(
            ENDPOINTSLICES, "app", {"labels": labels}, ports=ports, endpoints=build_endpoints("10.240.0.5")
        )
        await site.create(SERVICES, "app", spec={"clusterIP": SERVICE, "clusterIPs": [SERVICE], "ports": ports})
        await site.create(NETWORKPOLICIES, "deny", spec={"podSelector": {}, "policyTypes": ["Ingress"]})
    assert (flows := site.read_flows()) == [("10.240.0.5", GATEWAY)], flows
    async with site.run_step("move"):
        await site.client.patch(ENDPOINTSLICES, "app", "default", {"endpoints": build_endpoints("10.240.0.6")})
        await site.client.patch(PODS, "app", "default", {"status": {"podIP": "10.240.0.6"}}, subresource="status")
    assert (flows := site.read_flows()) == [("10.240.0.6", GATEWAY)], flows
    async with site.run_step("reload"):
        run_script(f"{RELOAD}; ip route flush table all proto 192; ip route flush table all proto 193")
        run_script("cd /sys/class/net/$BRIDGE; echo 0 >bridge/nf_call_iptables; echo 0 >brif/veth0/hairpin_mode")
        site.begin_flow(SERVICE)
    assert (flows := site.read_flows()) == [("10.240.0.6", GATEWAY)] * 2, flows
    assert "10.240.0.6 : jump isolated" in run_script(STATE)
    async with site.run_step("delete"):
        await site.client.delete(SERVICES, "app", "default")
        await site.client.delete(NETWORKPOLICIES, "deny", "default")
    assert not (leftovers := re.findall(f".*(?:{SERVICE}|10.240.0.6).*", run_script(STATE))), leftovers


async def change_machines(site):
    """Machines join and leave, one of them behind a router."""
    input_step = pod_rules.build_service_input_step(site.bridge.name, [site.config.service_cidr])
    steps = [input_step, *pod_rules.list_bridge_steps(site.bridge)]
    nodes = SimpleNamespace(pod_bridge=PodBridge(site.bridge.name, IPv4Network(removals.PODS), None))
    components = SimpleNamespace(nodes=nodes, network=site.network, informers=site.informers, founding_authority="")
    await site.system.spawn(*build_router_specs(components, site.config, [], ""))
    await site.system.spawn(site.builder.create_restorer_factory(lambda: steps))
    async with site.run_step("join"):
        for machine in removals.MACHINES:
            annotations = {MACHINE_ADDRESS_ANNOTATION: machine.address, NETWORKS_ANNOTATION: machine.pod_cidr}
            await site.create(NODES, machine.address, {"annotations": annotations})
    async with site.run_step("reload"):
        run_script(RELOAD)
        site.begin_flow(OUTSIDE)
        run_script("; ".join(removals.REMOVALS[3:5]))
    assert (flows := site.read_flows()) == [(OUTSIDE, "192.0.2.2")], flows
    assert all(f"{machine.pod_cidr} via" in run_script(STATE) for machine in removals.MACHINES)
    async with site.run_step("leave"):
        for machine in removals.MACHINES:
            await site.client.delete(NODES, machine.address)
    assert not any(machine.pod_cidr in run_script(STATE) for machine in removals.MACHINES)


async def play_story(story, folder, injector, states):
    async with Site.start() as site:
        await site.prepare(folder, injector, states)
        await (change_services if story == "services" else change_machines)(site)


def run_story(story, folder, states, fault):
    """Changes the process for good. Returns the calls, the states, whether the fault was reached, and the problem."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNET | CLONE_NEWNS) == 0
    Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")  # Link-local addresses appear with a delay.
    run_script(f"mount -t sysfs sysfs /sys; mount -t tmpfs tmpfs /run; mkdir {folder}; {removals.UPLINK}")
    if story != "iptables":
        removals.hide_iptables(folder)
    restorer.MAX_PASS_SECONDS = math.inf
    loop, problem = SkippingLoop(), ""
    injector = Injector(fault, loop.time)
    intercept_kernel_calls(injector)
    try:
        with forbid_contained_exceptions():
            loop.run_until_complete(play_story(story, folder, injector, states))
    except AssertionError as error:
        problem = str(error) or traceback.format_exc(-1)
    return injector.calls, states, injector.failed_at is not None, problem


def sweep(story, folder, pattern):
    for name in ("actor", "dnat_installer", "forwarding", "userspace", "policy.enforcer", "policy.compiler"):
        importlib.import_module(f"orchestrator.network.proxy.{name}")  # Otherwise each run would import them.
    anyio.run(anyio.sleep, 0)  # Imports the backend.
    gc.freeze()
    with multiprocessing.get_context("fork").Pool(2, maxtasksperchild=1) as pool:
        calls, states, _, problem = pool.apply(run_story, (story, folder, {}, None))
        assert not problem, problem
        report = Report(calls, pattern)
        results = pool.imap(partial(run_story, story, folder, states), report.faults)
        for fault, (_, _, was_reached, problem) in zip(report.faults, results, strict=True):
            report.record(fault, was_reached, problem)
    return report
