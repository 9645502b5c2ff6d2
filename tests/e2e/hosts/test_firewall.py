"""Podium opens a firewall only as far as its pods need, and leaves the connections of other programs alone."""

import sys

import pytest

from tests.e2e.hosts.site import PORT, build_greeter, build_pod, create_site, wait_for
from tests.e2e.hosts.table import IPTABLES, Host
from tests.e2e.images import IMAGE

pytestmark = pytest.mark.e2e

MARKING = f"""nft 'table ip other {{
chain marks {{ type filter hook output priority -150; ct mark set 51820; }}
chain translates {{ type nat hook output priority -100; tcp dport 7 dnat to :{PORT}; }}
chain checks {{ type filter hook postrouting priority 200; ct status snat drop; }}
}}'"""
CLIENT = "import socket, sys; print(socket.create_connection(sys.argv[1:], 5).recv(6).decode())"


def test_a_foreign_connection_with_the_bit_of_the_mark_is_not_masqueraded(tmp_path):
    with create_site(Host(script=MARKING), "process", tmp_path) as site:
        site.start_cluster()
        wait_for(lambda: "podium-services" in site.machine.run("nft", "list", "tables"))
        for port in (PORT, 7):
            assert site.machine.run(sys.executable, "-c", CLIENT, site.router.address, str(port)) == "router\n"


@pytest.mark.nightly
def test_only_pods_reach_only_the_ports_of_the_cluster_and_doctor_measures_that(tmp_path):
    with create_site(Host(script=IPTABLES), "docker", tmp_path) as site, site.machine.start(*build_greeter("own", 99)):
        state = site.read_state()
        site.start_cluster()
        site.apply(build_pod("agent", "docker", hostPort=4318), build_pod("client", "docker"))
        node = wait_for(lambda: site.get("pod/client")["status"].get("hostIP"))
        scan = [
            "sh",
            "-c",
            f"for port in 99 4318 10250; do nc -w 2 {node} $port -e true 2>/dev/null && echo $port; done; true",
        ]
        wait_for(lambda: site.podium("exec", "client", "--", *scan).split() == ["4318", "10250"])
        assert site.machine.run("docker", "run", "--rm", IMAGE, *scan) == ""
        assert "a pod reaches another pod, a Service, cluster DNS, the API server, its node\n" in site.podium("doctor")
        rule = ("INPUT", "-i", "docker0", "-j", "DROP")
        site.machine.run("iptables", "-I", *rule)
        report = site.podium("doctor", check=False)
        site.machine.run("iptables", "-D", *rule)
        assert "does not reach cluster DNS" in report
        assert f"to {node} port 10250 proto tcp`" in report
        assert "doctor" not in site.podium("get", "namespaces")
        site.podium("down")
        assert site.read_state() == state
