"""Sets up a machine's network, removes parts of it and restores them. Run it in new network and mount namespaces.

Arguments: ``iptables`` or ``nft``, and a temporary directory.
"""

import asyncio
import os
import shutil
import subprocess
import sys
from functools import partial
from ipaddress import IPv4Network
from pathlib import Path

from orchestrator.cluster.network import pod_rules
from orchestrator.kubelet.runtime.docker.network.engine_rules import EngineRules
from orchestrator.kubelet.runtime.process.bridge import BridgeNetwork
from orchestrator.network.kernel_changes import KernelChanges
from orchestrator.network.proxy.addresses import RoutedAddresses
from orchestrator.network.proxy.candidates import Endpoint
from orchestrator.network.proxy.entry_rules import DnatPlan, PodOrigin, build_service_ruleset
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.service_ports import ExternalPolicy, Frontend, ServicePort
from orchestrator.network.routes.kernel import KernelRoutes
from orchestrator.network.routes.plan import Machine

PODS = "10.240.0.0/20"
MACHINES = [Machine("192.0.2.3", "10.240.16.0/20"), Machine("198.51.100.2", "10.240.32.0/20")]
UPLINK = """
ip link set lo up; ip link add eth0 up type veth peer name other; ip link set other up
ip address add 192.0.2.2/24 dev eth0; ip route add default via 192.0.2.1; ip link add pod0 up type veth peer name pod1
"""
STATE = """
nft --stateless list ruleset 2>&1 | grep -v '^#'; ip -4 route show table all; ip -4 -brief address
ls /sys/class/net/$BRIDGE/brif; cat /proc/sys/net/ipv4/ip_forward
"""
REMOVALS = [
    "nft flush ruleset",
    "nft flush table inet services",
    "nft list table inet services | sed s/8080/9090/ >saved; nft delete table inet services; nft -f saved",
    "ip route flush table all proto 191; ip route flush table all proto 193; echo 0 >/proc/sys/net/ipv4/ip_forward",
    "for link in $BRIDGE $(ls /sys/class/net | grep ^pdt); do ip link delete $link; done",
    "ip route delete 10.240.0.0/20; ip link set $(ls /sys/class/net | grep ^pdt) down",
]
DOCKER_RULES = """
iptables -N DOCKER-USER; iptables -I FORWARD -j DOCKER-USER
iptables -t nat -I POSTROUTING -s 172.17.0.0/16 ! -o docker0 -j MASQUERADE
"""
run_script = partial(subprocess.check_output, shell=True, text=True)


def read_state() -> list[str]:
    """The order of tables and interfaces depends on their age, and a restored route has another origin."""
    return sorted(line.partition(" proto ")[0] for line in run_script(STATE).splitlines())


def hide_iptables(folder: Path) -> None:
    for name in ("nft", "ip", "ls", "cat", "grep", "sed", "unshare", "nsenter", "mount", "sh"):
        (folder / name).symlink_to(shutil.which(name))
    os.environ["PATH"] = str(folder)


async def check_removals(folder: Path) -> None:
    bridge, addresses = BridgeNetwork("owner", IPv4Network(PODS)), RoutedAddresses()
    routes, table = KernelRoutes("owner", PODS, bridge.name), NftablesTable("services", folder)
    os.environ["BRIDGE"] = bridge.name
    await bridge.prepare()
    run_script("ip link set pod0 master $BRIDGE")
    await addresses.set_addresses(["192.0.2.200"])
    await asyncio.to_thread(routes.replace, {machine.pod_cidr: machine for machine in MACHINES})
    endpoints = (Endpoint("10.240.16.2", 8080),)
    policy = ExternalPolicy(Frontend("TCP", "10.96.0.9", 80), masquerade=False, inside_endpoints=endpoints)
    service_port = ServicePort(Frontend("TCP", "192.0.2.2", 30080), "default/web", (), external=policy)
    await table.set_rules(build_service_ruleset(DnatPlan([service_port]), {}, PodOrigin([PODS])))
    steps = [table.restore_if_removed, addresses.restore, *(step.run for step in pod_rules.list_bridge_steps(bridge))]

    async def restore() -> None:
        for step in (*steps, partial(asyncio.to_thread, routes.restore)):
            await step()

    await restore()
    expected, changes = read_state(), KernelChanges()
    changes.poll()
    await restore()
    assert not changes.poll(), "a pass without work has changed the kernel"
    for removal in REMOVALS:
        changes.poll()
        run_script(removal)
        assert changes.poll(), removal
        assert read_state() != expected, removal
        await restore()
        assert read_state() == expected, (removal, set(read_state()) ^ set(expected))
        await restore()  # Records the handle of a new table, as the pass after the kernel's next change does.
    if shutil.which("iptables"):
        masquerade = f"POSTROUTING -s {PODS} ! -o $BRIDGE -j MASQUERADE"
        run_script(f"iptables -t nat -D {masquerade}; iptables -t nat -I {masquerade}")
        await restore()
        assert run_script("iptables -t nat -S POSTROUTING 1").split()[-1] == bridge.name.upper()


def check_docker_rules() -> None:
    rules = EngineRules("docker0")
    assert rules.restore_egress() == ""
    assert "docker0" not in run_script("iptables-save"), "rules that Docker never had were added"
    run_script(DOCKER_RULES)
    assert (rules.restore_egress(), rules.describe_lost_rules()) == ("", "")
    run_script("nft flush ruleset")
    assert rules.restore_egress() == ""
    assert "-s 172.17.0.0/16 ! -o docker0 -j MASQUERADE" in run_script("iptables-save")
    assert "FORWARD" in rules.describe_lost_rules()
    run_script(DOCKER_RULES)
    assert (rules.restore_egress(), rules.describe_lost_rules()) == ("", "")


if __name__ == "__main__":
    os.chdir(sys.argv[2])
    if sys.argv[1] == "nft":
        hide_iptables(Path.cwd())
    Path("/proc/sys/net/ipv6/conf/default/disable_ipv6").write_text("1")  # Link-local addresses appear with a delay.
    run_script(UPLINK)
    asyncio.run(check_removals(Path.cwd()))
    if sys.argv[1] == "iptables":
        check_docker_rules()
    print("restored")
