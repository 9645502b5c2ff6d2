"""Running pods keep their connectivity when the router comes or goes."""

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from orchestrator.machine_network.router_state import read_router_state
from tests.e2e.binaries import needs_program
from tests.e2e.pod_network.site import DROPPED, HOST_PORT, MACHINE, NEIGHBOUR, PORT, build_policy, start_site
from tests.e2e.releases import extract_release

pytestmark = [
    pytest.mark.e2e,
    pytest.mark.nightly,
    pytest.mark.timeout(900),
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root"),
    needs_program("dockerd"),
]

POLICY = build_policy("client", "Ingress")
HIDE_LIBRARY = "mount --bind /dev/null $(realpath /usr/lib/*/libnftables.so.1)"
EMBEDDED_CLUSTER = """
import os, podium
with podium.Cluster.start(1, runtime="docker", data_dir=".podium"):
    os.system("docker ps")
    os._exit(0)
"""


def check_services(site):
    site.expect("server", "client", site.cluster_ip, 80)
    site.expect("neighbour", "client", NEIGHBOUR, PORT)
    site.expect("server", "machine", site.node, site.node_port)
    assert site.run("podium get pods -o jsonpath='{..restartCount}'").split() == ["0", "0"]


@pytest.mark.parametrize("setup", ["group", "podman"])
def test_the_pods_of_a_release_without_a_router_get_their_routes_and_policies(setup):
    with start_site(setup) as site:
        (tree := site.machine.user.home / "release").mkdir()
        site.run(f"PYTHONPATH={extract_release('f8f20230', tree)}:$PYTHONPATH; podium up -d --runtime docker")
        site.deploy()
        site.apply(POLICY)
        assert site.connect("client", site.cluster_ip, 80) != f"server {site.client}"
        assert "NetworkPolicies now take effect" in site.run("podium down --keep-containers; podium up -d")
        site.expect(f"server {site.client}", "client", site.cluster_ip, 80)
        site.expect(DROPPED, "server", site.client, PORT)
        check_services(site)
        assert site.get("pod/server")["status"]["hostIP"] == site.node


@pytest.mark.parametrize("setup", ["group", "podman"])
def test_the_pods_of_a_release_without_the_guard_stay_isolated_and_get_the_guard(setup):
    with start_site(setup) as site:
        (tree := site.machine.user.home / "release").mkdir()
        site.run(f"PYTHONPATH={extract_release('1f2faf91', tree)}:$PYTHONPATH; podium up -d --runtime docker")
        site.deploy()
        site.apply(build_policy("client", "Egress"))
        site.expect(DROPPED, "client", NEIGHBOUR, PORT)
        assert "on-link" in site.find_deliveries("client", "server", site.list_detours())
        site.expect("server", "machine", MACHINE, HOST_PORT, keep="open")
        site.run("podium down --keep-containers")
        with ThreadPoolExecutor(1) as thread:
            start = thread.submit(site.run, "podium up -d")
            while len(read_router_state(site.machine.data_dir / "network").guarded_sandboxes) < 2:
                assert site.connect("client", NEIGHBOUR, PORT) == site.connect("client", site.server, PORT) == DROPPED
        assert "NetworkPolicies" not in start.result()
        assert site.find_deliveries("client", "server", site.list_detours()) == []
        assert site.connect("client", NEIGHBOUR, PORT) == DROPPED
        assert site.connect("machine", MACHINE, HOST_PORT, keep="open").startswith("server")
        site.run("podium delete networkpolicies --all")
        check_services(site)


def test_without_nftables_the_daemon_forwards_services_and_says_that_policies_have_no_effect():
    with start_site("group") as site:
        site.run("podium up -d --runtime docker")
        site.deploy()
        site.run(f"podium down --keep-containers; docker rm --force {site.router}")
        site.run_as_root(HIDE_LIBRARY)
        site.run("podium up -d")
        check_services(site)
        output = site.run("podium apply -f - 2>&1", str(POLICY))
        assert "stored, but not enforced: this machine lacks libnftables.so.1" in output
        assert "no effect, and the daemon forwards Services itself, because this machine" in site.run("podium doctor")
        site.expect("client", "server", site.client, PORT)


def test_the_router_of_an_embedded_cluster_ends_with_its_process():
    with start_site("group") as site:
        assert site.router in site.run(f"{site.machine.user.python} -", EMBEDDED_CLUSTER)
        assert site.run(f"timeout 30 docker wait {site.router}") == "0\n"
