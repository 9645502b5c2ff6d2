"""The rules for the bridge of the pods, in the kernel."""

import os
import subprocess
import sys

import pytest

from tests.e2e.binaries import needs_program

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="needs root"), needs_program("nft")]

MACHINE = """
mount -t tmpfs tmpfs /run; mount -t sysfs sysfs /sys
for bridge in 1 2; do
    ip link add bridge$bridge up type bridge; ip address add 10.0.$bridge.1/24 dev bridge$bridge
    for host in 2 3; do
        ip netns add $bridge$host
        ip link add veth$bridge$host up master bridge$bridge type veth peer name eth0 netns $bridge$host
        ip -n $bridge$host link set eth0 up
        ip -n $bridge$host address add 10.0.$bridge.$host/24 dev eth0
        ip -n $bridge$host address add fe80::$host/64 dev eth0 nodad
    done
done
ip route add 10.0.9.0/24 via 10.0.2.2
exec "$@"
"""
"""The pods are on the first bridge. The second bridge leads to the pods of another machine."""
PROGRAM = """
import asyncio, ctypes, os, pathlib, socket, sys
from orchestrator.network.proxy.nftables.bridges import BridgeNetfilter
from orchestrator.network.proxy.nftables.kernel import NftablesTable
from orchestrator.network.proxy.nftables.union import RulesUpdate
from orchestrator.network.proxy.policy.filter import PodFilter

pod_filter = PodFilter(NftablesTable("policies", pathlib.Path(sys.argv[1])), BridgeNetfilter())
asyncio.run(pod_filter.install_rules(RulesUpdate({}), ["10.0.1.2", "10.0.9.2"]))

def create_socket(namespace):
    assert ctypes.CDLL(None).setns(os.open(f"/run/netns/{namespace}", os.O_RDONLY), 0) == 0
    return socket.socket(socket.AF_INET6, socket.SOCK_DGRAM)

for bridge in 1, 2:
    receiver, sender = create_socket(f"{bridge}3"), create_socket(f"{bridge}2")
    receiver.bind(("", 9))
    receiver.settimeout(2)
    sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    for host in "fe80::3", "ff02::1", f"::ffff:10.0.{bridge}.255", f"::ffff:10.0.{bridge}.3":
        sender.sendto(host.encode(), (host, 9, 0, socket.if_nametoindex("eth0")))
    try:
        while True:
            print(bridge, receiver.recv(100).decode())
    except TimeoutError:
        pass
"""


def test_only_the_bridge_of_the_pods_loses_broadcasts_and_link_local_addresses(tmp_path):
    command = ["unshare", "--net", "--mount", "sh", "-ec", MACHINE, "sh", sys.executable, "-c", PROGRAM, tmp_path]
    assert sorted(subprocess.check_output(command, text=True).splitlines()) == [
        "1 ::ffff:10.0.1.3",
        *("2 ::ffff:10.0.2.255", "2 ::ffff:10.0.2.3", "2 fe80::3", "2 ff02::1"),
    ]
