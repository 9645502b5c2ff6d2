"""Machines in two networks: all pods talk, a policy holds, one machine is lost, returns and is deleted.

``pytest -m nightly FILE`` runs it.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from itertools import permutations
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.e2e.joining import SETTINGS, stop_daemon, wait_for_output
from tests.e2e.machines import Machine, create_machines

pytestmark = pytest.mark.nightly
POD = """
apiVersion: v1
kind: Pod
metadata: {{name: {node}, labels: {{app: {node}}}}}
spec: {{nodeName: {node}, containers: [{{name: c, image: web}}]}}
---
apiVersion: v1
kind: Service
metadata: {{name: {node}}}
spec: {{ipFamilyPolicy: PreferDualStack, selector: {{app: {node}}}, ports: [{{port: 80, targetPort: 8080}}]}}
---
"""
BOTH_FAMILIES = """
serviceCIDR: 10.96.0.0/12,fd00:10:96::/112
images: {web: [python3, -m, http.server, '8080', --bind, '::']}
"""
POLICY = """
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: third}
spec:
  podSelector: {matchLabels: {app: third}}
  policyTypes: [Ingress]
  ingress: [{from: [{podSelector: {matchLabels: {app: second}}}]}]
"""
MOVING = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: moving}
spec:
  selector: {matchLabels: {app: moving}}
  template:
    metadata: {labels: {app: moving}}
    spec:
      terminationGracePeriodSeconds: 1
      affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [
        {weight: 100, preference: {matchExpressions: [
          {key: kubernetes.io/hostname, operator: In, values: [second]}]}}]}}
      tolerations:
      - {key: node.kubernetes.io/unreachable, operator: Exists, effect: NoExecute, tolerationSeconds: 1}
      containers: [{name: c, image: web}]
"""
NODES = ("node-1", "second", "third")


def make_fetch_command(podium: Callable[..., str], source: str, url: str) -> Callable[[], str]:
    """Return a function that fetches ``url`` from the pod ``source``, and returns "answered" or "silent"."""
    code = (
        "import urllib.request as u\n"
        f"try: u.urlopen('{url}', timeout=2); print('answered')\n"
        "except OSError as e: print('silent')"
    )
    return lambda: podium("exec", source, "--", "python3", "-c", code)


def get_url_hosts(podium: Callable[..., str], kind: str, name: str, path: str) -> list[str]:
    """The addresses at the JSONPath ``path`` of an object, written as in URLs."""
    addresses = podium("get", kind, name, "-o", f"jsonpath={path}").split()
    return [f"[{address}]" if ":" in address else address for address in addresses]


def has_pod_elsewhere(pods: str) -> bool:
    """Whether a pod runs on a machine other than the second."""
    return any("Running" in line and " second " not in line for line in pods.splitlines())


class MachinesHarness(NamedTuple):
    """A server and the machines that have joined it, by the names of their nodes."""

    folder: Path
    machines: dict[str, Machine]

    def podium(self, *arguments: str) -> str:
        return self.machines["node-1"].podium(*arguments, kubeconfig=str(self.folder / "node-1" / "kubeconfig"))

    def apply(self, manifest: str) -> None:
        (self.folder / "manifest.yaml").write_text(manifest)
        self.podium("apply", "-f", str(self.folder / "manifest.yaml"))


@contextmanager
def start_joined_machines(folder: Path, near: int, far: int, settings: str = SETTINGS) -> Iterator[MachinesHarness]:
    (folder / "settings.yaml").write_text(settings)
    config = ("-d", "--runtime", "process", "--config", str(folder / "settings.yaml"))
    with create_machines(near, far) as created:
        harness = MachinesHarness(folder, dict(zip(NODES, created, strict=False)))
        try:
            for name, machine in harness.machines.items():
                options = ("--data-dir", str(folder / name), *config)
                if name == "node-1":
                    machine.podium("up", "--listen", "0.0.0.0", *options)
                else:
                    machine.podium(*harness.podium("token", "create").split()[1:], "--node-name", name, *options)
            yield harness
        finally:
            for name, machine in reversed(harness.machines.items()):
                stop_daemon(machine, folder / name)


@pytest.mark.parametrize(("settings", "families"), [(SETTINGS, 1), (BOTH_FAMILIES, 2)], ids=["ipv4", "both"])
def test_pods_of_three_machines_talk_as_policies_allow(tmp_path: Path, settings: str, families: int) -> None:
    with start_joined_machines(tmp_path, 2, 1, settings) as harness:
        podium = harness.podium
        harness.apply("".join(POD.format(node=node) for node in NODES))
        podium("wait", *(f"pod/{node}" for node in NODES), "--for", "condition=Ready", "--timeout", "60s")
        for source, target in permutations(NODES, 2):
            addresses = get_url_hosts(podium, "pod", target, "{.status.podIPs[*].ip}")
            services = get_url_hosts(podium, "service", target, "{.spec.clusterIPs[*]}")
            assert len(addresses) == len(services) == families
            for host in (*(f"{address}:8080" for address in addresses), *services, target):
                wait_for_output(make_fetch_command(podium, source, f"http://{host}"), "answered")
        harness.apply(POLICY)
        for host in (*get_url_hosts(podium, "service", "third", "{.spec.clusterIPs[*]}"), "third"):
            wait_for_output(make_fetch_command(podium, "node-1", f"http://{host}"), "silent")
            assert "answered" in make_fetch_command(podium, "second", f"http://{host}")()


def test_a_lost_machine_returns_and_a_deleted_one_leaves(tmp_path: Path) -> None:
    with start_joined_machines(tmp_path, 2, 0) as harness:
        podium, second = harness.podium, harness.machines["second"]

        def pods() -> str:
            return podium("get", "pods", "-o", "wide")

        harness.apply(MOVING)
        wait_for_output(pods, " second ")
        second.unplug()
        wait_for_output(lambda: podium("get", "node", "second"), "NotReady", 180)
        wait_for_output(lambda: "moved" if has_pod_elsewhere(pods()) else "", "moved", 60)
        second.plug_in()
        wait_for_output(lambda: podium("get", "node", "second").replace("NotReady", ""), "Ready", 60)
        wait_for_output(lambda: "" if "Terminating" in pods() else "ended", "ended", 60)
        podium("delete", "node", "second")
        record = tmp_path / "second" / "daemon.json"
        wait_for_output(lambda: "" if record.exists() else "left", "left", 60)
        assert "second" not in podium("get", "nodes")
