"""The kernel forwards Services, but the author of a Service gains no power over the machine."""

import os
import shutil
import sys
from pathlib import Path

import pytest

from tests.e2e.hosts.probes import POD_PORT, PROBE, REFUSED, SILENT, build_probe_pod, build_probe_service, list_answers
from tests.e2e.hosts.servers import SERVERS
from tests.e2e.hosts.site import PORT, create_site, read_greeting, wait_for
from tests.e2e.hosts.table import Host

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

IPV6 = "ip address add fd00:1::20/64 dev eth0 nodad"
PORTS = [("TCP", 7000), ("UDP", 7000)]
DENY_ALL = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "NetworkPolicy",
    "metadata": {"name": "deny"},
    "spec": {"podSelector": {}, "policyTypes": ["Ingress", "Egress"]},
}


def start_program(machine, port):
    """A program at all addresses of both families. It is a context manager."""
    return machine.start(sys.executable, "-c", PROBE, "serve", "program", str(port))


@pytest.mark.parametrize("runtime", ["process", "docker"])
def test_each_request_reaches_the_server_that_it_addressed_in_both_families(runtime, tmp_path):
    with create_site(Host(script=IPV6), runtime, tmp_path) as site:
        machine, router = site.machine, site.router
        router.run("ip", "address", "add", "fd00:1::1/64", "dev", "eth0", "nodad")
        own, foreign = [machine.address, "fd00:1::20"], [router.address, "fd00:1::1"]
        (tmp_path / "podium.yaml").write_text("serviceCIDR: 10.96.0.0/12,fd00:10:96::/112")
        site.start_cluster("--config", str(tmp_path / "podium.yaml"))
        families = {"ipFamilyPolicy": "RequireDualStack"}
        site.apply(
            *(build_probe_pod(name, runtime) for name in ("web", "client")),
            build_probe_service("web", PORTS, externalIPs=own + foreign, **families),
            build_probe_service("empty", PORTS, **families),
        )
        web, empty = (site.get(f"service/{name}")["spec"]["clusterIPs"] for name in ("web", "empty"))
        wait_for(lambda: list_answers(site, "client", web + own + foreign, PORTS) == {"web"})
        assert list_answers(site, machine, web + own, PORTS) == list_answers(site, router, own, PORTS) == {"web"}
        assert list_answers(site, machine, foreign, PORTS) == {REFUSED}

        with start_program(machine, 7000):
            wait_for(lambda: list_answers(site, machine, ["127.0.0.1"], PORTS) == {"program"})
            assert list_answers(site, machine, own, PORTS) == list_answers(site, router, own, PORTS) == {"program"}
            # By UDP, the program would answer a pod from the address of the bridge.
            assert list_answers(site, "client", own, PORTS[:1]) == {"program"}
            for client in (machine, "client", "web"):
                assert list_answers(site, client, web, PORTS) == {"web"}
                assert list_answers(site, client, empty, PORTS) == {REFUSED}
                assert list_answers(site, client, web[:1], [("TCP", PORT)]) == {REFUSED}

            site.apply(DENY_ALL)
            wait_for(lambda: list_answers(site, "client", web[:1], PORTS[:1]) == {SILENT})
            assert list_answers(site, "web", web, PORTS) == {"web"}

            site.podium("down", "--keep-containers")
            assert list_answers(site, machine, web, PORTS) == {"web"}
            assert list_answers(site, machine, empty + foreign, PORTS) == {REFUSED}
            assert list_answers(site, machine, own, PORTS) == list_answers(site, router, own, PORTS) == {"program"}
        site.start_cluster("--keep-options")


@pytest.mark.parametrize("runtime", ["process", "docker"])
def test_an_api_server_on_loopback_is_unreachable_from_the_network(runtime, tmp_path):
    with create_site(Host(), runtime, tmp_path) as site:
        site.start_cluster()
        site.check_pods()
        site.router.run("ip", "route", "add", "10.96.0.0/12", "via", site.machine.address)
        assert read_greeting(site.router, site.get("service/web")["spec"]["clusterIP"], 80) == "web"
        listeners = site.machine.run("ss", "-Htln", "src", "10.96.0.1").splitlines()
        assert len(listeners) == 2  # the relay to the API server, and the node resolver
        listening_ports = [int(listener.split()[3].rpartition(":")[2]) for listener in listeners]
        # curl exits with 28 after a timeout, and with 7 after a refusal.
        for port, expected in {443: "28", **dict.fromkeys([*listening_ports, 6443], "7")}.items():
            script = f"curl -skm 3 --noproxy '*' -o /dev/null https://10.96.0.1:{port}/livez; echo $?"
            assert site.router.run("sh", "-c", script).strip() == expected
        assert site.machine.run("curl", "-skm", "20", "--noproxy", "*", "https://10.96.0.1/livez")
        assert set(site.machine.run("sh", "-c", "cat /proc/sys/net/ipv4/conf/*/route_localnet").split()) == {"0"}


def test_a_node_port_leaves_a_program_of_the_machine_its_port(tmp_path):
    with create_site(Host(options=("--listen", "0.0.0.0:6443")), "process", tmp_path) as site:
        service, ports = build_probe_service("web", [("TCP", POD_PORT)], type="NodePort"), [("TCP", 32400)]
        service["spec"]["ports"][0]["nodePort"] = 32400
        with start_program(site.machine, 32400):
            site.start_cluster()
            site.apply(build_probe_pod("web", "process"), service)
            wait_for(lambda: "another nodePort" in site.podium("get", "events"))
            for client in (site.machine, site.router):
                assert list_answers(site, client, [site.machine.address], ports) == {"program"}
        wait_for(lambda: list_answers(site, site.machine, [site.machine.address, "127.0.0.1"], ports) == {"web"})
        assert list_answers(site, site.router, [site.machine.address], ports) == {"web"}


def test_without_nftables_up_names_the_blocked_api_and_dns_and_the_remedy_works(tmp_path):
    programs = tmp_path / "bin"
    programs.mkdir()
    for folder in ("/usr/sbin", "/usr/bin"):
        for program in Path(folder).iterdir():
            if program.name != "nft" and not os.path.lexists(programs / program.name):
                (programs / program.name).symlink_to(program)
    with (
        create_site(Host(environment={"PATH": str(programs)}), "process", tmp_path) as site,
        SERVERS["nginx"].start(site.machine),
        SERVERS["dnsmasq"].start(site.machine),
    ):
        for name in ("nginx", "dnsmasq"):
            wait_for(lambda name=name: not SERVERS[name].find_silent_ports(site.machine, "127.0.0.1"))
        output = " ".join(site.start_cluster().split())
        for text in ("pods cannot reach the API server", "cluster DNS does not answer", "nftables"):
            assert text in output
        site.podium("down")
        (programs / "nft").symlink_to(shutil.which("nft"))
        site.start_cluster()
        site.check_pods()
        assert site.list_problems() == []
