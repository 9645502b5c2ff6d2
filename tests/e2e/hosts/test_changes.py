"""Conflicts that appear after the start, with their remedies, and servers that listen on the network."""

import ipaddress

import pytest

from tests.e2e.daemon import COMMAND, CommandFailed
from tests.e2e.hosts.site import build_pod, build_service, create_site, read_greeting, wait_for
from tests.e2e.hosts.table import VIA_VPN, Host
from tests.e2e.releases import extract_release

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

SERVER = Host(options=("--listen", "0.0.0.0:6443"))
INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "web"},
    "spec": {"defaultBackend": {"service": {"name": "web", "port": {"number": 80}}}},
}


def join_vpn(site, address):
    """Add a route to a network with a host at ``address``. Returns the problem that ``doctor`` then reports."""
    network = ipaddress.ip_network(f"{address}/16", strict=False)
    site.add_remote_host(address)
    site.machine.run("sh", "-c", f"ip route add {network} {VIA_VPN}")
    [problem] = wait_for(lambda: [text for text in site.list_problems() if f"{network} on vpn0" in text])
    assert str(network) in site.podium("status", check=False)
    assert read_greeting(site.machine, address) != "router"
    return problem


@pytest.mark.parametrize("runtime", ["process", "docker"])
def test_a_restart_moves_pods_and_nodes_out_of_a_new_network(runtime, tmp_path):
    with create_site(SERVER, runtime, tmp_path) as site:
        site.start_cluster()
        site.check_pods()
        addresses = [site.get("pod/web")["status"][field] for field in ("podIP", "hostIP")]
        for address in addresses:
            assert "`podium down` and start it again" in join_vpn(site, address)
        site.podium("down")
        site.start_cluster()
        site.check_pods()
        assert [read_greeting(site.machine, address) for address in addresses] == ["router", "router"]
        assert site.list_problems() == []


def test_the_remedies_for_cluster_ips_in_a_new_network_work(tmp_path):
    with create_site(Host(), "process", tmp_path) as site:
        site.start_cluster()
        site.apply(build_service(clusterIP="10.100.0.5"))
        assert "another clusterIP" in join_vpn(site, "10.100.0.5")
        site.podium("delete", "service/web")
        site.apply(build_service(clusterIP="10.101.0.5"))
        wait_for(lambda: not site.list_problems())
        assert read_greeting(site.machine, "10.100.0.5") == "router"

        assert "`podium up NAME`" in join_vpn(site, "10.96.0.1")
        site.podium("down")
        try:
            assert "conflicts" not in site.start_cluster("other")
            assert read_greeting(site.machine, "10.96.0.1") == "router"
        finally:
            site.podium("down", "other")


@pytest.mark.parametrize("runtime", ["process", "docker"])
def test_a_new_server_offers_host_ports_and_ingresses_at_its_address(runtime, tmp_path):
    with create_site(SERVER, runtime, tmp_path) as site:
        site.start_cluster()
        site.apply(build_pod("web", runtime, hostPort=8123), build_service(), INGRESS)
        wait_for(lambda: read_greeting(site.router, site.machine.address, 8123) == "web")
        assert read_greeting(site.machine, "127.0.0.1", 8123) == "web"
        shown = wait_for(lambda: site.get("ingress/web")["status"]["loadBalancer"].get("ingress"))
        assert [entry["ip"] for entry in shown] == [site.machine.address]


@pytest.mark.parametrize("runtime", ["process", "docker"])
def test_an_upgrade_keeps_the_ranges_and_opens_no_port(runtime, tmp_path, tmp_path_factory):
    release = extract_release("7b8cd725", tmp_path_factory.mktemp("release"))
    with create_site(SERVER, runtime, tmp_path) as site:

        def read_addresses():
            pod = site.get("pod/web")["status"]
            return site.get("servicecidr/kubernetes")["spec"], pod["podIP"], pod["hostIP"]

        def read_host_port(name, port):
            site.apply(build_pod(name, runtime, hostPort=port))
            wait_for(lambda: read_greeting(site.machine, "127.0.0.1", port) == name)
            return read_greeting(site.router, site.machine.address, port)

        site.add_remote_host("10.100.0.5")
        site.command = ["env", "--chdir", str(release), f"PYTHONPATH={release}", *COMMAND]
        site.start_cluster()
        site.check_pods()
        assert read_greeting(site.machine, "10.100.0.5") == "host"
        addresses = read_addresses()
        site.podium("down", "--keep-containers")
        site.command = COMMAND
        site.start_cluster()
        site.check_pods()
        assert read_addresses() == addresses
        assert read_greeting(site.machine, "10.100.0.5") == "router"
        assert read_host_port("closed", 8123) == ""

        site.podium("down")
        (tmp_path / "podium.yaml").write_text("exposeHostPorts: true")
        site.start_cluster("--config", str(tmp_path / "podium.yaml"))
        assert read_host_port("open", 8124) == "open"
        assert site.get("pod/open")["status"]["hostIP"] == addresses[2]


def test_a_joined_node_gets_a_pod_range_outside_its_networks(tmp_path):
    with create_site(Host("10.240.0.20/24"), "process", tmp_path) as site:
        server_dir = tmp_path / "server"

        def ask_server(*arguments):
            variables = {"HOME": str(server_dir), "KUBECONFIG": str(server_dir / ".podium" / "kubeconfig")}
            return site.router.run(*COMMAND, *arguments, environment=variables)

        def join():
            command = ask_server("token", "create").split()[1:]
            site.podium(*command, "--detach", "--runtime", "process", "--node-name", "other")
            return ask_server("get", "node/other", "-o", "jsonpath={.spec.podCIDR}").strip()

        server_dir.mkdir()
        ask_server("up", "--detach", "--runtime", "process", "--listen", f"{site.router.address}:6443")
        try:
            site.machine.run("sh", "-c", f"ip route add 10.96.0.0/24 {VIA_VPN}")
            with pytest.raises(CommandFailed, match=r"would hide hosts .* 10\.96\.0\.0/24 on vpn0"):
                join()
            site.machine.run("ip", "route", "delete", "10.96.0.0/24")
            address = str(ipaddress.ip_network(join())[5])
            assert site.list_unreachable() == []
            assert "delete this Node and join again" in join_vpn(site, address)
            ask_server("delete", "node/other")
            assert not wait_for(join).startswith("10.240.")
            assert read_greeting(site.machine, address) == "router"
            assert site.list_problems() == []
        finally:
            ask_server("down")


def test_pods_reach_unassigned_service_addresses_only_in_a_known_network(tmp_path):
    with create_site(Host(remote=("10.100.0.5",)), "process", tmp_path) as site:
        site.start_cluster()
        site.apply(build_pod("client", "process"))
        connect = ("exec", "client", "--", "busybox", "nc", "-w", "3", "10.100.0.5", "2222")
        wait_for(lambda: "refused" in site.podium(*connect, check=False))
        site.machine.run("sh", "-c", f"ip route add 10.100.0.0/24 {VIA_VPN}")
        wait_for(lambda: "router" in site.podium(*connect))


def test_the_remedies_for_the_range_of_another_machine_work(tmp_path):
    with create_site(SERVER, "process", tmp_path) as site:

        def ask_node(*arguments):
            return site.router.run(*COMMAND, *arguments, environment={"HOME": str(tmp_path / "node")})

        def join():
            command = site.podium("token", "create").partition("podium ")[2].splitlines()[0].split()
            return ask_node(*command, "--detach", "--runtime", "process", "--node-name", "other")

        def restart_server(pod_range):
            site.podium("down")
            (tmp_path / "podium.yaml").write_text(f"podCIDR: {pod_range}")
            site.start_cluster("--config", str(tmp_path / "podium.yaml"))

        (tmp_path / "node").mkdir()
        restart_server("10.200.0.0/20")
        try:
            join()
            site.router.run("ip", "route", "add", "10.200.0.0/16", "dev", "vpn0")
            wait_for(lambda: "of another machine" in " ".join(ask_node("status").split()))
            site.machine.run("sh", "-c", f"ip route add 10.240.0.0/16 {VIA_VPN}")
            wait_for(lambda: "of another machine" in "".join(site.list_problems()))
            with pytest.raises(CommandFailed, match="of the node other"):
                restart_server("10.240.0.0/16")
            restart_server("10.201.0.0/20")
            wait_for(lambda: "conflicts" not in ask_node("status"))
            site.podium("delete", "node/other")
            wait_for(lambda: join() and site.get("node/other")["spec"]["podCIDR"].startswith("10.241."))
            wait_for(lambda: not site.list_problems())
        finally:
            ask_node("down")
