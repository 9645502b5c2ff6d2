"""A machine that takes over an address corrects the ARP entries of its neighbours."""

import os
import subprocess
import sys

import pytest

TAKE_OVER = """
import asyncio
from orchestrator.network.proxy.addresses import RoutedAddresses
asyncio.run(RoutedAddresses().set_addresses(["192.168.77.50"]))
"""
SCRIPT = """
mount -t tmpfs tmpfs /run; ip link set lo up; ip netns add client
ip link add eth0 up address 02:00:00:00:00:0b type veth peer name eth0 netns client
ip addr add 192.168.77.2/24 dev eth0
ip -n client link set eth0 up; ip -n client addr add 192.168.77.9/24 dev eth0
ip -n client neigh add 192.168.77.50 lladdr 02:00:00:00:00:0a dev eth0 nud reachable
"$0" -c "$1"
ip -n client neigh show 192.168.77.50
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux" or os.geteuid() != 0, reason="needs root on Linux")
def test_a_neighbour_learns_the_new_machine_of_an_address():
    command = ["unshare", "--net", "--mount", "sh", "-ec", SCRIPT, sys.executable, TAKE_OVER]
    assert "lladdr 02:00:00:00:00:0b" in subprocess.run(command, capture_output=True, text=True, check=True).stdout
