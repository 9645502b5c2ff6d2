"""Machines with containerd form one pod network: ``pytest -m nightly FILE``."""

import json
import sys
import tempfile
from contextlib import ExitStack
from functools import partial
from ipaddress import ip_address, ip_network
from itertools import permutations
from pathlib import Path

import pytest

from orchestrator.machine_network.ranges import derive_owner_number
from tests.e2e.containerd import start_containerd
from tests.e2e.daemon import run_command
from tests.e2e.images import IMAGE
from tests.e2e.joining import wait_for_output
from tests.e2e.machines import create_machines
from tests.e2e.releases import CURRENT_TREE, extract_release
from tests.support.polling import block_until

pytestmark = pytest.mark.nightly
SERVER = "echo $HOSTNAME > /index.html; exec httpd -f -vv -p 8080 -h /"


def create_host_folder(stack):
    """Podium 0.4.0 picks one of 256 pod ranges by the path of the CNI configuration, and does not tell the cluster.

    The path must not select one of the first two ranges, from which the worker gets its ``podCIDR``.
    """
    while True:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cri-")))
        if derive_owner_number(str(folder / "cni")) % 256 > 1:
            return folder


class Host:
    def __init__(self, machine, stack):
        self.machine, self.tree = machine, CURRENT_TREE
        self.folder = create_host_folder(stack)
        self._enter = ["nsenter", f"--net=/run/netns/{machine.name}"]  # ``ip netns exec`` would hide the cgroups.
        self._socket = stack.enter_context(start_containerd(self.folder, self._enter)).socket
        stack.callback(self.podium, "down", "--grace-period=1")

    def podium(self, *arguments):
        environment = {"HOME": str(self.folder), "PYTHONPATH": str(self.tree), "PATH": "/usr/sbin:/usr/bin"}
        environment["CONTAINER_RUNTIME_ENDPOINT"] = str(self._socket)
        command = [*self._enter, sys.executable, "-P", "-m", "orchestrator.cli.main", *arguments]
        return run_command(command, environment, 180)

    def join(self, server, name):
        words = server.podium("token", "create").partition("podium join ")[2].splitlines()[0].split()
        self.podium("join", *words, "--detach", "--runtime=cri", f"--node-name={name}")

    def get(self, title):
        return json.loads(self.podium("get", title, "-o", "json"))

    def run_pod(self, name, node):
        container = {"name": "web", "image": IMAGE, "command": ["sh", "-c", SERVER]}
        spec = {"nodeName": node, "terminationGracePeriodSeconds": 1, "containers": [container]}
        manifest = self.folder / "pod.json"
        manifest.write_text(json.dumps({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}))
        self.podium("apply", "-f", str(manifest))
        self.podium("wait", f"pod/{name}", "--for=condition=Ready", "--timeout=120s")
        return self.get(f"pod/{name}")["status"]["podIP"]

    def check_connections(self, addresses):
        """Each pod reaches every other pod, which sees the client's own address."""
        for client, server in permutations(addresses, 2):
            fetch = ("busybox", "timeout", "3", "wget", "-qO-", f"http://{addresses[server]}:8080")
            wait_for_output(partial(self.podium, "exec", client, "--", *fetch), server, 60)
            assert addresses[client] in self.podium("logs", server)


@pytest.fixture
def hosts():
    with create_machines(near=1, far=1) as machines, ExitStack() as stack:
        yield [Host(machine, stack) for machine in machines]


def test_pods_have_the_ranges_of_their_nodes_until_another_plugin_takes_over(hosts):
    server, worker = hosts
    (server.folder / "podium.yaml").write_text("{clusterCIDR: 100.96.0.0/16, runtime: cri, listen: '0.0.0.0:6443'}")
    server.podium("up", "-d", f"--config={server.folder}/podium.yaml", f"--node-ip={server.machine.address}")
    worker.join(server, "worker")
    addresses = {name: server.run_pod(name, name) for name in ("node-1", "worker")}
    for number, (name, host) in enumerate(zip(addresses, hosts, strict=True)):
        node = server.get(f"node/{name}")
        assert node["spec"]["podCIDR"] == f"100.96.{number}.0/24"
        assert ip_address(addresses[name]) in ip_network(node["spec"]["podCIDR"])
        assert {"type": "InternalIP", "address": host.machine.address} in node["status"]["addresses"]
    server.check_connections(addresses)

    (worker.folder / "cni/10-other.conflist").write_bytes((worker.folder / "cni/99-podium.conflist").read_bytes())
    block_until(lambda: "100.96.0.0/24" not in worker.machine.run("ip", "route"), timeout_seconds=120)


def test_running_pods_keep_their_addresses_at_the_upgrade(hosts, tmp_path):
    server, worker = hosts
    server.tree = worker.tree = extract_release("5d350f43", tmp_path)
    server.podium("up", "-d", "--runtime=cri", "--listen=0.0.0.0:6443")
    worker.join(server, "worker")
    addresses = {name: server.run_pod(name, name) for name in ("node-1", "worker")}
    for host, verb in zip(hosts, ("up", "join"), strict=True):
        host.podium("down", "--keep-containers")
        host.tree = CURRENT_TREE
        host.podium(verb, "-d")
    new_address = server.run_pod("new", "worker")
    assert ip_address(new_address) in ip_network(server.get("node/worker")["spec"]["podCIDR"])
    for name, address in addresses.items():
        status = server.get(f"pod/{name}")["status"]
        assert (status["podIP"], status["containerStatuses"][0]["restartCount"]) == (address, 0)
    assert "worker" in server.podium("exec", "new", "--", "wget", "-qO-", f"http://{addresses['worker']}:8080")
    wait_for_output(lambda: (worker.folder / ".podium/daemon.json").read_text(), "former range", 60)

    server.podium("delete", "pod/worker")
    block_until(lambda: worker.machine.run("ip", "-br", "link").count("pdc") == 1, timeout_seconds=120)
    server.check_connections({"node-1": addresses["node-1"], "new": new_address})
