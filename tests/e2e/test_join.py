"""A node joins from another machine, and pods of both work together."""

import json
import re
import sys
from pathlib import Path

import pytest

from tests.e2e import workloads
from tests.e2e.joining import BALANCER, FIREWALL, SETTINGS, stop_daemon, wait_for_output
from tests.e2e.machines import create_machines

pytestmark = pytest.mark.e2e
PODS = """
apiVersion: v1
kind: Pod
metadata: {name: near, labels: {app: near}}
spec: {nodeName: node-1, containers: [{name: c, image: web}]}
---
apiVersion: v1
kind: Pod
metadata: {name: far, labels: {app: far}}
spec: {nodeName: other, containers: [{name: c, image: web}]}
---
apiVersion: v1
kind: Service
metadata: {name: far}
spec: {selector: {app: far}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: near}
spec: {type: LoadBalancer, selector: {app: near}, ports: [{port: 80, targetPort: 8080, nodePort: 30080}]}
"""


def test_pods_of_two_machines_talk_and_the_server_reaches_both(tmp_path: Path) -> None:
    (tmp_path / "settings.yaml").write_text(SETTINGS)
    (tmp_path / "pods.yaml").write_text(PODS)
    server_dir, node_dir = tmp_path / "server", tmp_path / "other"
    config, kubeconfig = ("--config", str(tmp_path / "settings.yaml")), str(server_dir / "kubeconfig")
    with create_machines(2, 1) as (server, other, stranger):

        def podium(*arguments: str) -> str:
            return server.podium(*arguments, kubeconfig=kubeconfig)

        try:
            server.run("sh", "-ec", FIREWALL)
            server.podium(
                "up", "-d", "--runtime", "process", "--data-dir", str(server_dir), "--listen", "0.0.0.0", *config
            )
            command = podium("token", "create").split()
            assert command[:3] == ["podium", "join", f"https://{server.address}:6443"]
            join = (*command[1:], "-d", "--runtime", "process", "--node-name", "other", "--data-dir", str(node_dir))
            assert "Node other has joined" in other.podium(*join, *config)
            podium("apply", "-f", str(tmp_path / "pods.yaml"))
            podium("wait", "pod/near", "pod/far", "--for", "condition=Ready", "--timeout", "20s")
            for source, target in (("near", "far"), ("far", "near")):
                get = (
                    "exec",
                    source,
                    "--",
                    "python3",
                    "-c",
                    f"import urllib.request as u; u.urlopen('http://{target}')",
                )
                wait_for_output(lambda get=get: podium(*get) + "done", "done")
            for endpoint in (f"{server.address}:30080", BALANCER):
                get = f"import urllib.request as u; u.urlopen('http://{endpoint}')"
                for machine in (other, stranger):
                    machine.run(sys.executable, "-c", get)
            address = podium("get", "pod", "near", "-o", "jsonpath={.status.podIP}").strip()
            assert re.match(rf"{re.escape(address)} .*GET / ", podium("logs", "far")), "the pod sees the pod's address"
            assert "ready · 1 pods" in other.podium("status", "--data-dir", str(node_dir))
        finally:
            stop_daemon(other, node_dir)
            stop_daemon(server, server_dir)


@pytest.mark.nightly
def test_a_joined_machine_runs_static_pods_while_its_server_is_away(tmp_path: Path) -> None:
    server_dir, node_dir, manifests = tmp_path / "server", tmp_path / "other", tmp_path / "manifests"
    manifests.mkdir()
    taints = "registerWithTaints: [{key: far, effect: NoSchedule}]"
    (tmp_path / "first.yaml").write_text(f"kubelet: {{{taints}, labels: {{rack: b}}}}")
    (tmp_path / "second.yaml").write_text("kubelet: {staticPodPath: manifests}")
    agent = workloads.build_pod("agent", "echo began >>/log; exec sleep 1000", {"/log": tmp_path / "log"})
    agent["spec"]["terminationGracePeriodSeconds"] = 1
    (manifests / "agent.json").write_text(json.dumps(agent))
    (tmp_path / "log").touch()
    isolated = workloads.pod("isolated", workloads.shell("process", "exec sleep 1000"))
    isolated["metadata"]["namespace"] = "kube-public"
    (manifests / "isolated.json").write_text(json.dumps(isolated))
    policy = {"apiVersion": "networking.k8s.io/v1", "kind": "NetworkPolicy", "metadata": {"name": "deny"}}
    (tmp_path / "policy.json").write_text(json.dumps(policy | {"spec": {"podSelector": {}}}))
    with create_machines(2) as (server, other):

        def podium(*arguments: str) -> str:
            return server.podium(*arguments, kubeconfig=str(server_dir / "kubeconfig"))

        up = ("up", "-d", "--runtime", "process", "--data-dir", str(server_dir), "--listen", "0.0.0.0")
        join = ("-d", "--data-dir", str(node_dir), "--config")
        try:
            server.podium(*up)
            podium("apply", "-n", "kube-public", "-f", str(tmp_path / "policy.json"))
            command = podium("token", "create").split()[1:]
            other.podium(*command, "--runtime", "process", "--node-name", "other", *join, str(tmp_path / "first.yaml"))
            wait_for_output(lambda: podium("get", "nodes", "-l", "rack=b", "-o", "jsonpath={..taints}"), '"far"')
            stop_daemon(other, node_dir)
            stop_daemon(server, server_dir)
            other.podium("join", *join, str(tmp_path / "second.yaml"))
            wait_for_output((tmp_path / "log").read_text, "began")
            wait_for_output((node_dir / "daemon.log").read_text, 'container cannot start" pod=kube-public/isolated')
            server.podium(*up)
            wait_for_output(lambda: podium("get", "pod", "-n", "kube-public", "isolated-other"), "1/1", seconds=40)
            wait_for_output(lambda: podium("get", "pod", "agent-other"), "1/1", seconds=40)
            assert podium("exec", "agent-other", "--", "echo", "here") == "here\n"
            assert (tmp_path / "log").read_text() == "began\n"
        finally:
            stop_daemon(other, node_dir)
            stop_daemon(server, server_dir)
