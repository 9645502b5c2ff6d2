"""NetworkPolicies between real pods: who reaches whom must equal the reference, for each case of a matrix."""

from __future__ import annotations

import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from orchestrator.cluster.owner_labels import compute_owner_hash
from tests.e2e import workloads
from tests.e2e.conftest import RUNTIMES
from tests.e2e.daemon import Daemon
from tests.e2e.images import require_docker
from tests.e2e.space import Space
from tests.network.proxy.policy.reference import allowed

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="rules of the kernel need root")]

SERVE = "for port in 80 81; do busybox nc -ll -p $port -e echo here & done; wait"
NAMES = {80: "web", 81: "admin"}
PODS = [("x", "a"), ("x", "b"), ("y", "a"), ("y", "b")]
ASK = """for to in {}; do
  (busybox nc -w 1 ${{to%:*}} ${{to#*:}} </dev/null 2>/dev/null | busybox grep -q here && echo $to) &
done; wait"""
Object = dict[str, Any]


def isolated(*types: str, pods: Object | None = None, **rules: Any) -> Object:
    return {"podSelector": pods or {}, "policyTypes": list(types), **rules}


A, B = ({"matchLabels": {"app": name}} for name in "ab")
NOT_A = {"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["a"]}]}
TEAM = {"matchLabels": {"team": "red"}}
ANY_TEAM = {"matchExpressions": [{"key": "team", "operator": "Exists"}]}
CASES: dict[str, list[Object]] = {
    "deny all ingress": [isolated("Ingress")],
    "deny all egress": [isolated("Egress")],
    "deny ingress of one pod": [isolated("Ingress", pods=A)],
    "allow all beats deny": [isolated("Ingress"), isolated("Ingress", ingress=[{}])],
    "from pods of the namespace": [isolated("Ingress", ingress=[{"from": [{"podSelector": A}]}])],
    "from pods by expression": [isolated("Ingress", ingress=[{"from": [{"podSelector": NOT_A}]}])],
    "from a namespace": [isolated("Ingress", ingress=[{"from": [{"namespaceSelector": TEAM}]}])],
    "from a namespace by expression": [isolated("Ingress", ingress=[{"from": [{"namespaceSelector": ANY_TEAM}]}])],
    "from pods of a namespace": [
        isolated("Ingress", ingress=[{"from": [{"namespaceSelector": TEAM, "podSelector": B}]}])
    ],
    "from pods or a namespace": [
        isolated("Ingress", ingress=[{"from": [{"namespaceSelector": TEAM}, {"podSelector": B}]}])
    ],
    "to a port": [isolated("Ingress", ingress=[{"ports": [{"port": 80}]}])],
    "to a named port": [isolated("Ingress", ingress=[{"ports": [{"port": "admin"}]}])],
    "to a range of ports": [isolated("Ingress", ingress=[{"ports": [{"port": 81, "endPort": 90}]}])],
    "to a port of another protocol": [isolated("Ingress", ingress=[{"ports": [{"port": 80, "protocol": "UDP"}]}])],
    "from pods to a port": [isolated("Ingress", ingress=[{"from": [{"podSelector": A}], "ports": [{"port": 80}]}])],
    "union of policies": [
        isolated("Ingress", ingress=[{"from": [{"podSelector": A}], "ports": [{"port": 80}]}]),
        isolated("Ingress", pods=B, ingress=[{"from": [{"namespaceSelector": TEAM}], "ports": [{"port": 81}]}]),
    ],
    "egress to pods": [isolated("Egress", egress=[{"to": [{"podSelector": B}]}])],
    "egress to a namespace and port": [
        isolated("Egress", egress=[{"to": [{"namespaceSelector": TEAM}], "ports": [{"port": "web"}]}])
    ],
    "both directions": [
        isolated("Ingress", "Egress", egress=[{}], ingress=[{"from": [{"namespaceSelector": {}, "podSelector": B}]}])
    ],
    "egress allowed, ingress denied": [isolated("Egress", pods=A, egress=[{}]), isolated("Ingress", pods=B)],
    "egress of one pod to a port": [isolated("Egress", pods=A, egress=[{"ports": [{"port": 81}]}])],
    "from a block": [isolated("Ingress", ingress=[{"from": [{"ipBlock": {"cidr": "0.0.0.0/0"}}]}])],
    "from a block except a pod": [
        isolated("Ingress", ingress=[{"from": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["POD/32"]}}]}])
    ],
    "egress to a block": [isolated("Egress", egress=[{"to": [{"ipBlock": {"cidr": "POD/32"}}]}])],
}
"""The policies of namespace x. POD stands for the address of y/a."""


class Field:
    """Four pods in two namespaces, each serving two ports."""

    def __init__(self, daemon: Daemon) -> None:
        self.spaces = {name: Space(daemon, name) for name in "xy"}
        self.spaces["y"]("label", "namespace", "y", "team=red")
        self.namespaces = {"x": {}, "y": {"team": "red"}}
        ports = [{"name": name, "containerPort": number} for number, name in NAMES.items()]
        for space in self.spaces.values():
            container = workloads.shell(daemon.runtime, SERVE, ports=ports)
            space.apply(*(workloads.pod(name, container) for name in "ab"))
        for namespace, name in PODS:
            self.spaces[namespace].ready(name)
        self.pods = [self._seen(*one) for one in PODS]

    def _seen(self, namespace: str, name: str) -> Object:
        """The pod as the reference wants it."""
        found = self.spaces[namespace].json("get", "pod", name)
        ports = [{"name": name, "protocol": "TCP", "containerPort": number} for number, name in NAMES.items()]
        labels = found["metadata"]["labels"]
        return {"namespace": namespace, "name": name, "labels": labels, "ip": found["status"]["podIP"], "ports": ports}

    def reached(self) -> set[tuple[str, str]]:
        """Every pair of a pod and an address with port that answers it."""
        with ThreadPoolExecutor(len(self.pods)) as pool:
            answers = pool.map(self._reached_from, self.pods)
            return {(pod["ip"], to) for pod, found in zip(self.pods, answers, strict=True) for to in found}

    def _reached_from(self, pod: Object) -> list[str]:
        targets = " ".join(f"{other['ip']}:{port}" for other in self.pods if other is not pod for port in NAMES)
        return self.spaces[pod["namespace"]].exec(pod["name"], ASK.format(targets)).split()

    def expected(self, policies: list[Object]) -> set[tuple[str, str]]:
        return {
            (source["ip"], f"{target['ip']}:{port}")
            for source in self.pods
            for target in self.pods
            for port in NAMES
            if source is not target and allowed(policies, self.namespaces, source, target, "TCP", port)
        }

    def put(self, specs: list[Object]) -> None:
        """Make these the only policies of namespace x that select a pod."""
        both = [*specs, isolated("Ingress", pods={"matchLabels": {"app": "none"}})][:2]
        self.spaces["x"].apply(*(policy(f"p{at}", spec) for at, spec in enumerate(both)))


def policy(name: str, spec: Object) -> Object:
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": name},
        "spec": spec,
    }


@pytest.fixture(scope="module", params=["docker"])
def runtime(request: pytest.FixtureRequest) -> str:
    """The whole matrix runs on Docker."""
    require_docker()
    name: str = request.param
    return name


@pytest.fixture(scope="module")
def field(daemon: Daemon) -> Field:
    return Field(daemon)


@pytest.mark.parametrize("name", CASES)
def test_pods_reach_what_the_policies_allow(field: Field, name: str) -> None:
    hold(field, name)


def hold(field: Field, name: str) -> None:
    """Apply the policies of a case, and compare who reaches whom with the reference."""
    specs: list[Object] = json.loads(json.dumps(CASES[name]).replace("POD", field.pods[2]["ip"]))
    field.put(specs)
    expected = field.expected([{"namespace": "x", "spec": spec} for spec in specs])
    field.spaces["x"].wait(name, lambda: field.reached() == expected, 20)


def test_policies_hold_for_service_addresses(field: Field) -> None:
    """By its ClusterIP and its NodePort: the rules see the pod that connects, not the proxy. A pod reaches itself."""
    space = field.spaces["x"]
    space.apply(workloads.service("b", type="NodePort", ports=[{"port": 80}]))
    node = space.json("get", "nodes")["items"][0]["status"]["addresses"][0]["address"]
    spec = space.json("get", "service", "b")["spec"]
    targets = [f"{spec['clusterIP']}:80", f"{node}:{spec['ports'][0]['nodePort']}"]

    def reached() -> set[tuple[str, str]]:
        answers = {name: space.exec(name, ASK.format(" ".join(targets))).split() for name in "ab"}
        return {(name, to) for name, found in answers.items() for to in found}

    field.put([])
    space.wait("both pods reach it", lambda: reached() == {(name, to) for name in "ab" for to in targets}, 20)
    field.put([isolated("Ingress", pods=B)])
    space.wait("only the pod itself reaches it", lambda: reached() == {("b", to) for to in targets}, 20)
    field.put([isolated("Ingress", pods=B, ingress=[{"from": [{"podSelector": A}]}])])
    space.wait("the allowed pod reaches it", lambda: reached() == {(name, to) for name in "ab" for to in targets}, 20)


def test_a_pod_is_isolated_from_its_first_packet(field: Field) -> None:
    """Its only program connects as soon as it runs."""
    space = field.spaces["x"]
    field.put([isolated("Egress", pods={"matchLabels": {"app": "early"}})])
    space.wait("the policy", lambda: space.exec("a", ASK.format(f"{field.pods[1]['ip']}:80")), 20)
    script = f"busybox nc -w 1 {field.pods[0]['ip']} 80 </dev/null; echo done"
    space.apply(workloads.pod("early", workloads.shell("docker", script), restartPolicy="Never"))
    said = space.wait("its end", lambda: "done" in space("logs", "early") and space("logs", "early"), 30)
    assert "here" not in said


def test_the_rules_outlive_a_killed_daemon(field: Field, daemon: Daemon) -> None:
    field.put([isolated("Ingress")])
    expected = field.expected([{"namespace": "x", "spec": isolated("Ingress")}])
    field.spaces["x"].wait("the rules", lambda: field.reached() == expected, 20)
    daemon.kill()
    [table] = [name for name in tables() if name.endswith(compute_owner_hash(daemon.data_dir)) and "policies" in name]
    daemon.up()
    field.spaces["x"].wait("the same rules", lambda: table in tables() and field.reached() == expected, 20)
    field.spaces["x"]("delete", "networkpolicies", "--all")
    field.spaces["x"].wait("no rules", lambda: table not in tables(), 10)


def tables() -> list[str]:
    listed = subprocess.run(["nft", "list", "tables"], capture_output=True, text=True, check=True)
    return [line.split()[-1] for line in listed.stdout.splitlines()]


@pytest.mark.parametrize("other", ["process", "cri"] if "cri" in RUNTIMES else ["process"])
def test_policies_hold_on_other_runtimes(
    other: str, newest_kubectl: Path, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    if other == "cri":
        request.getfixturevalue("containerd")
    one = Daemon(tmp_path, other, newest_kubectl)
    one.up()
    try:
        field = Field(one)
        for name in ("deny all ingress", "from pods of a namespace", "both directions"):
            hold(field, name)
    finally:
        one.down("--grace-period", "2")
