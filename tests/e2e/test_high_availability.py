"""A control plane on three machines, built with the printed commands alone. A fourth machine has joined as a node.

``pytest -m nightly FILE`` runs it, on the built-in store and on an etcd.
"""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
from collections import Counter
from pathlib import Path

import pytest

from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import CommandFailed
from tests.e2e.joining import wait_for_output
from tests.e2e.machines import NEAR, Machine, create_machines
from tests.e2e.releases import extract_release
from tests.store.etcd import find_etcd_binary
from tests.support.polling import block_until

pytestmark = pytest.mark.nightly

SECONDS = 240
"""The pods of a deleted node are collected after more than a minute."""
SETTINGS = "images: {web: [python3, -m, http.server, '8080']}"
WEB = """
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {terminationGracePeriodSeconds: 1, containers: [{name: c, image: web}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
"""
DATABASE = """
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: db}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  nodeSelector: {kubernetes.io/hostname: node-1}
  terminationGracePeriodSeconds: 1
  volumes: [{name: data, persistentVolumeClaim: {claimName: db}}]
  containers:
  - name: c
    image: podium/sh
    command: [sh, -c, echo mounted; exec sleep 900]
    volumeMounts: [{name: data, mountPath: /data}]
"""


def find_process_trees(text):
    """The processes whose command line contains ``text``, and their descendants."""
    parents, pids = {}, []
    for folder in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            parents[int(folder.name)] = int((folder / "stat").read_bytes().rpartition(b")")[2].split()[1])
            if text.encode() in (folder / "cmdline").read_bytes():
                pids.append(int(folder.name))
    for pid in pids:  # The list grows during the loop.
        pids += [child for child, parent in parents.items() if parent == pid and child not in pids]
    return pids


class Site:
    """Machines by the names of their nodes. Each has a data directory of that name."""

    def __init__(self, folder, machines, store=""):
        self.store = store
        self.folder = folder
        self.machines = machines
        (folder / "settings.yaml").write_text(SETTINGS)
        self.start_options = ("--detach", "--runtime", "process", "--config", str(folder / "settings.yaml"))

    def manage(self, name, *arguments):
        """Run a command on the data directory of a machine."""
        return self.machines[name].podium(*arguments, "--data-dir", str(self.folder / name), timeout=2 * SECONDS)

    def ask(self, name, *arguments):
        """Run a command against the API server of a machine."""
        return self.machines[name].podium(*arguments, kubeconfig=str(self.folder / name / "kubeconfig"))

    def found(self):
        self.manage(
            "node-1", "up", "--listen", "0.0.0.0", *self.start_options, *(["--store", self.store] if self.store else [])
        )
        (self.folder / "web.yaml").write_text(WEB)
        self.ask("node-1", "apply", "-f", str(self.folder / "web.yaml"))

    def join(self, name, through, *token_options):
        command = self.ask(through, "token", "create", *token_options).split()[1:]
        return self.manage(name, *command, "--node-name", name, *self.start_options)

    def move_leadership(self):
        """Stop the first daemon until another daemon leads the controllers."""
        self.manage("node-1", "down", "--keep-containers")
        lease = (
            "get",
            "lease",
            "kube-controller-manager",
            "-n",
            "kube-system",
            "-o",
            "jsonpath={.spec.holderIdentity}",
        )
        block_until(
            lambda: self.ask("second", *lease).strip() in ("podium-2", "podium-3"),
            timeout_seconds=SECONDS,
            interval_seconds=2,
            retry_on=(CommandFailed,),
        )
        self.manage("node-1", "up", "--detach")

    def kill(self, name):
        """Cut the machine off, so that its connections fall silent, and kill its daemon and its pods."""
        machine = self.machines[name]
        machine.unplug()
        listing = subprocess.run(["ip", "netns", "pids", machine.name], capture_output=True, check=True)
        # Pods have network namespaces of their own, but the command line of a pod's shim names the data directory.
        for pid in [*map(int, listing.stdout.split()), *find_process_trees(f"{self.folder / name}/nodes/")]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)

    def change_address(self, name, address):
        script = f"ip -4 addr flush dev eth0; ip addr add {address}/24 dev eth0; ip route add default via {NEAR}.1"
        self.machines[name].run("sh", "-c", script)

    def list_objects(self, through, kind):
        return json.loads(self.ask(through, "get", kind, "-o", "json"))["items"]

    def list_voters(self, through):
        return [
            line.split()[0]
            for line in self.manage(through, "store", "member", "list").splitlines()
            if "learner" not in line
        ]

    def wait_for_pod_network(self, through, nodes):
        """Wait until each of the nodes runs a pod that reaches all other pods. Returns the pods by node."""

        def find_connected_pods():
            pods = {pod["spec"].get("nodeName"): pod for pod in self.list_objects(through, "pods")}
            addresses = [pod["status"].get("podIP") for pod in pods.values()]
            if pods.keys() != set(nodes) or not all(addresses):
                raise LookupError({node: pod["status"].get("podIP") for node, pod in pods.items()})
            assert len(set(addresses)) == len(addresses)
            code = f"import urllib.request as r; [r.urlopen(f'http://{{ip}}:8080', timeout=3) for ip in {addresses}]"
            for pod in pods.values():
                self.ask(through, "exec", pod["metadata"]["name"], "--", "python3", "-c", code)
            return pods

        return block_until(
            find_connected_pods, timeout_seconds=SECONDS, interval_seconds=2, retry_on=(CommandFailed, LookupError)
        )

    def check_new_claim(self, through):
        """A pod of the first machine gets a new volume, and its log can be read through another daemon."""
        manifest = self.folder / "db.yaml"
        manifest.write_text(DATABASE)
        self.ask(through, "apply", "-f", str(manifest))
        wait_for_output(lambda: self.ask(through, "logs", "db"), "mounted", SECONDS)
        self.ask(through, "delete", "-f", str(manifest))

    def wait_until_stopped(self, name):
        block_until(lambda: not (self.folder / name / "process.json").exists(), timeout_seconds=SECONDS)


@contextlib.contextmanager
def run_etcd_at_router(router, folder):
    """Yield the setting ``store``. The first daemon waits until etcd answers."""
    program, url = find_etcd_binary() or skip_unavailable("etcd is not installed"), f"http://{NEAR}.1:2379"
    machine = Machine(router, f"{NEAR}.1", router)
    machine.run("ip", "link", "set", "lo", "up")
    options = ("--listen-client-urls", url, "--advertise-client-urls", url, "--logger", "zap", "--log-level", "error")
    with machine.start(program, "--data-dir", str(folder / "etcd"), *options):
        yield url.replace("http", "etcd")


@pytest.fixture(params=["built-in", "etcd"])
def site(tmp_path, request):
    with create_machines(near=4) as machines, contextlib.ExitStack() as stack:
        store = stack.enter_context(run_etcd_at_router(machines[0].router, tmp_path)) if request.param == "etcd" else ""
        site = Site(tmp_path, dict(zip(("node-1", "second", "third", "worker"), machines, strict=True)), store)
        try:
            site.found()
            yield site
        finally:
            for name in site.machines:
                site.kill(name)


class SteadyClient:
    """Writes through all members and requests the Service, from the machine ``worker``."""

    def __init__(self, site):
        service_address = site.ask("node-1", "get", "service", "web", "-o", "jsonpath={.spec.clusterIP}").strip()
        servers = [f"https://{site.machines[name].address}:6443" for name in ("node-1", "second", "third")]
        program = [sys.executable, "-m", "tests.e2e.steady_client", site.folder / "node-1" / "kubeconfig"]
        command = ["ip", "netns", "exec", site.machines["worker"].name, *program, f"http://{service_address}", *servers]
        self._output = site.folder / "client.log"
        with self._output.open("w") as output:
            self.process = subprocess.Popen(command, stdout=output)

    def list_acknowledged_writes(self):
        return [line for line in self._output.read_text().split("\n")[:-1] if line.startswith("write-")]

    def count_outcomes(self):
        return Counter(line.partition("-")[0] for line in self._output.read_text().splitlines())

    def wait_for_progress(self):
        target = self.count_outcomes() + Counter({"write": 10, "request answered": 10})
        block_until(lambda: self.count_outcomes() >= target, timeout_seconds=SECONDS, description="writes and requests")


def test_each_machine_is_killed_in_turn_and_one_is_replaced(site):
    site.join("worker", "node-1")
    first_pods = site.wait_for_pod_network("node-1", ["node-1", "worker"])
    client = SteadyClient(site)
    try:
        client.wait_for_progress()
        assert ("member 2" if site.store else "2 voters") in site.join("second", "node-1", "--control-plane")
        assert ("member 3" if site.store else "3 voters") in site.join("third", "second", "--control-plane")
        site.move_leadership()
        pods = site.wait_for_pod_network("third", site.machines)
        assert pods["node-1"]["status"] == first_pods["node-1"]["status"], "growing did not disturb the pod"
        assert len(site.ask("second", "top", "nodes").splitlines()) == 1 + len(site.machines)
        site.check_new_claim("second")
        for name, survivor in ("second", "third"), ("third", "node-1"), ("node-1", "second"):
            site.kill(name)
            client.wait_for_progress()
            wait_for_output(lambda survivor=survivor: site.manage(survivor, "status"), "is not reachable", SECONDS)
            site.machines[name].plug_in()
            if name != "node-1":
                site.manage(name, "up", "--detach")
        site.machines["fourth"] = site.machines.pop("node-1")
        assert "member 4, in place of member 1" in site.join("fourth", "third", "--control-plane")
        assert site.list_voters("fourth") == ["2", "3", "4"]
        client.wait_for_progress()
        last_pods = site.wait_for_pod_network("fourth", site.machines)
    finally:
        client.process.kill()
        client.process.wait()
    print(client.count_outcomes())
    assert last_pods["fourth"]["status"]["podIP"] not in {pod["status"]["podIP"] for pod in pods.values()}
    for name in ("second", "third", "fourth"):
        stored_names = {config_map["metadata"]["name"] for config_map in site.list_objects(name, "configmaps")}
        assert stored_names >= set(client.list_acknowledged_writes())


def test_machines_follow_their_addresses_and_the_group_shrinks(site):
    site.join("worker", "node-1")
    site.change_address("node-1", f"{NEAR}.21")
    wait_for_output(lambda: site.ask("node-1", "token", "create"), f"https://{NEAR}.21:6443", SECONDS)
    site.manage("worker", "join", f"{NEAR}.21")
    for name in ("second", "third"):
        site.join(name, "node-1", "--control-plane")
    site.move_leadership()
    site.change_address("second", f"{NEAR}.22")
    site.change_address("worker", f"{NEAR}.24")
    site.wait_for_pod_network("third", site.machines)

    site.manage("second", "store", "member", "remove", "1")
    site.wait_until_stopped("node-1")
    site.wait_for_pod_network("third", ["second", "third", "worker"])
    site.manage("third", "store", "member", "remove", "3")
    site.wait_until_stopped("third")
    site.wait_for_pod_network("second", ["second", "worker"])
    assert site.list_voters("second") == ["2"]


def test_a_rotation_of_the_authority_reaches_all_machines(site):
    site.join("second", "node-1", "--control-plane")
    site.join("worker", "second")
    site.manage("second", "certificate", "rotate", "authority")
    site.join("third", "node-1", "--control-plane")
    site.move_leadership()
    old_authority = (site.folder / "third" / "pki" / "ca.key").read_text()
    finish = ("certificate", "rotate", "authority", "--finish")
    block_until(
        lambda: site.manage("node-1", *finish), timeout_seconds=SECONDS, interval_seconds=5, retry_on=(CommandFailed,)
    )

    def read_authority_keys():
        return {(site.folder / name / "pki" / "ca.key").read_text() for name in ("node-1", "second", "third")}

    block_until(lambda: old_authority not in read_authority_keys(), timeout_seconds=SECONDS)
    assert len(read_authority_keys()) == 1
    site.manage("third", "down", "--keep-containers")
    site.manage("third", "up", "--detach")
    site.wait_for_pod_network("third", site.machines)


def test_daemons_of_the_old_etcd_guide_reach_all_pods_after_their_upgrade(tmp_path, tmp_path_factory):
    release = extract_release("5d350f43", tmp_path_factory.mktemp("release"))
    with create_machines(near=2) as machines, run_etcd_at_router(machines[0].router, tmp_path) as store:
        site = Site(tmp_path, dict(zip(("node-1", "second"), machines, strict=True)), store)
        try:
            with pytest.MonkeyPatch.context() as patch:
                patch.chdir(release)
                patch.setenv("PYTHONPATH", str(release))
                site.found()
                shutil.copytree(tmp_path / "node-1" / "pki", tmp_path / "second" / "pki")
                site.manage("second", "up", "--listen=0.0.0.0", "--nodes=0", "--store", store, *site.start_options)
            assert not (tmp_path / "second" / "member.json").exists()
            [pod] = site.wait_for_pod_network("node-1", ["node-1"]).values()
            for name in ("second", "node-1"):
                site.manage(name, "down", "--keep-containers")
                site.manage(name, "up", "--detach")
            site.check_new_claim("second")
            site.manage("second", "down")
            site.manage("second", "up", "--detach", "--keep-options", "--nodes=1")
            pods = site.wait_for_pod_network("second", ["node-1", "node-1-1"])
            assert pods["node-1"]["status"] == pod["status"], "the upgrade did not disturb the pod"
        finally:
            for name in site.machines:
                site.kill(name)
