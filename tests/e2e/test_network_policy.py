"""NetworkPolicies between real pods: who reaches whom must equal the reference, for each case of a matrix."""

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
from tests.e2e.ordinary import OrdinaryDaemon
from tests.e2e.owners import daemon_of_each_owner  # noqa: F401
from tests.e2e.space import NamespaceClient
from tests.network.proxy.policy.reference import is_allowed

pytestmark = [
    pytest.mark.nightly,
    pytest.mark.e2e,
    pytest.mark.skipif(os.geteuid() != 0, reason="rules of the kernel need root"),
]

SERVE_SCRIPT = "for port in 80 81; do busybox nc -ll -p $port -e echo here & done; wait"
PORT_NAMES = {80: "web", 81: "admin"}
PODS = [("x", "a"), ("x", "b"), ("y", "a"), ("y", "b")]
CONNECT_SCRIPT = """for to in {}; do
  (busybox nc -w 1 ${{to%:*}} ${{to#*:}} </dev/null 2>/dev/null | busybox grep -q here && echo $to) &
done; wait"""
Object = dict[str, Any]


def policy_spec(*types: str, pods: Object | None = None, **rules: Any) -> Object:
    return {"podSelector": pods or {}, "policyTypes": list(types), **rules}


A, B = ({"matchLabels": {"app": name}} for name in "ab")
NOT_A = {"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["a"]}]}
TEAM = {"matchLabels": {"team": "red"}}
ANY_TEAM = {"matchExpressions": [{"key": "team", "operator": "Exists"}]}
CASES: dict[str, list[Object]] = {
    "deny all ingress": [policy_spec("Ingress")],
    "deny all egress": [policy_spec("Egress")],
    "deny ingress of one pod": [policy_spec("Ingress", pods=A)],
    "allow all beats deny": [policy_spec("Ingress"), policy_spec("Ingress", ingress=[{}])],
    "from pods of the namespace": [policy_spec("Ingress", ingress=[{"from": [{"podSelector": A}]}])],
    "from pods by expression": [policy_spec("Ingress", ingress=[{"from": [{"podSelector": NOT_A}]}])],
    "from a namespace": [policy_spec("Ingress", ingress=[{"from": [{"namespaceSelector": TEAM}]}])],
    "from a namespace by expression": [policy_spec("Ingress", ingress=[{"from": [{"namespaceSelector": ANY_TEAM}]}])],
    "from pods of a namespace": [
        policy_spec("Ingress", ingress=[{"from": [{"namespaceSelector": TEAM, "podSelector": B}]}])
    ],
    "from pods or a namespace": [
        policy_spec("Ingress", ingress=[{"from": [{"namespaceSelector": TEAM}, {"podSelector": B}]}])
    ],
    "to a port": [policy_spec("Ingress", ingress=[{"ports": [{"port": 80}]}])],
    "to a named port": [policy_spec("Ingress", ingress=[{"ports": [{"port": "admin"}]}])],
    "to a range of ports": [policy_spec("Ingress", ingress=[{"ports": [{"port": 81, "endPort": 90}]}])],
    "to a port of another protocol": [policy_spec("Ingress", ingress=[{"ports": [{"port": 80, "protocol": "UDP"}]}])],
    "from pods to a port": [policy_spec("Ingress", ingress=[{"from": [{"podSelector": A}], "ports": [{"port": 80}]}])],
    "union of policies": [
        policy_spec("Ingress", ingress=[{"from": [{"podSelector": A}], "ports": [{"port": 80}]}]),
        policy_spec("Ingress", pods=B, ingress=[{"from": [{"namespaceSelector": TEAM}], "ports": [{"port": 81}]}]),
    ],
    "egress to pods": [policy_spec("Egress", egress=[{"to": [{"podSelector": B}]}])],
    "egress to a namespace and port": [
        policy_spec("Egress", egress=[{"to": [{"namespaceSelector": TEAM}], "ports": [{"port": "web"}]}])
    ],
    "both directions": [
        policy_spec("Ingress", "Egress", egress=[{}], ingress=[{"from": [{"namespaceSelector": {}, "podSelector": B}]}])
    ],
    "egress allowed, ingress denied": [policy_spec("Egress", pods=A, egress=[{}]), policy_spec("Ingress", pods=B)],
    "egress of one pod to a port": [policy_spec("Egress", pods=A, egress=[{"ports": [{"port": 81}]}])],
    "from a block": [policy_spec("Ingress", ingress=[{"from": [{"ipBlock": {"cidr": "0.0.0.0/0"}}]}])],
    "from a block except a pod": [
        policy_spec("Ingress", ingress=[{"from": [{"ipBlock": {"cidr": "0.0.0.0/0", "except": ["POD/32"]}}]}])
    ],
    "egress to a block": [policy_spec("Egress", egress=[{"to": [{"ipBlock": {"cidr": "POD/32"}}]}])],
}
"""The policies of namespace x. POD stands for the address of y/a."""


class PodMatrix:
    """Four pods in two namespaces, each serving two ports."""

    def __init__(self, daemon: Daemon) -> None:
        self.spaces = {name: NamespaceClient(daemon, name) for name in "xy"}
        self.spaces["y"]("label", "namespace", "y", "team=red")
        self.namespaces = {"x": {}, "y": {"team": "red"}}
        ports = [{"name": name, "containerPort": number} for number, name in PORT_NAMES.items()]
        for space in self.spaces.values():
            container = workloads.shell(daemon.runtime, SERVE_SCRIPT, ports=ports)
            space.apply(*(workloads.pod(name, container) for name in "ab"))
        for namespace, name in PODS:
            self.spaces[namespace].ready(name)
        self.pods = [self._describe_pod(*key) for key in PODS]

    def _describe_pod(self, namespace: str, name: str) -> Object:
        """The pod as the reference wants it."""
        stored = self.spaces[namespace].json("get", "pod", name)
        ports = [{"name": name, "protocol": "TCP", "containerPort": number} for number, name in PORT_NAMES.items()]
        labels = stored["metadata"]["labels"]
        return {"namespace": namespace, "name": name, "labels": labels, "ip": stored["status"]["podIP"], "ports": ports}

    def reached(self) -> set[tuple[str, str]]:
        """Every pair of a pod and an address with port that answers it."""
        with ThreadPoolExecutor(len(self.pods)) as pool:
            results = pool.map(self._list_reachable_from, self.pods)
            return {(pod["ip"], target) for pod, targets in zip(self.pods, results, strict=True) for target in targets}

    def _list_reachable_from(self, pod: Object) -> list[str]:
        targets = " ".join(f"{other['ip']}:{port}" for other in self.pods if other is not pod for port in PORT_NAMES)
        return self.spaces[pod["namespace"]].exec(pod["name"], CONNECT_SCRIPT.format(targets)).split()

    def expected(self, policies: list[Object]) -> set[tuple[str, str]]:
        return {
            (source["ip"], f"{target['ip']}:{port}")
            for source in self.pods
            for target in self.pods
            for port in PORT_NAMES
            if source is not target and is_allowed(policies, self.namespaces, source, target, "TCP", port)
        }

    def put(self, specs: list[Object]) -> None:
        """Make these the only policies of namespace x that select a pod."""
        padded_specs = [*specs, policy_spec("Ingress", pods={"matchLabels": {"app": "none"}})][:2]
        self.spaces["x"].apply(*(policy(f"p{index}", spec) for index, spec in enumerate(padded_specs)))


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
def field(daemon: Daemon) -> PodMatrix:
    return PodMatrix(daemon)


@pytest.mark.parametrize("name", CASES)
def test_pods_reach_what_the_policies_allow(field: PodMatrix, name: str) -> None:
    check_policy_case(field, name)


def check_policy_case(matrix: PodMatrix, name: str) -> None:
    """Apply the policies of a case, and compare who reaches whom with the reference."""
    specs: list[Object] = json.loads(json.dumps(CASES[name]).replace("POD", matrix.pods[2]["ip"]))
    matrix.put(specs)
    expected = matrix.expected([{"namespace": "x", "spec": spec} for spec in specs])
    matrix.spaces["x"].wait(name, lambda: matrix.reached() == expected, 20)


def test_policies_hold_for_service_addresses(field: PodMatrix) -> None:
    """By its ClusterIP and its NodePort: the rules see the pod that connects, not the proxy. A pod reaches itself."""
    space = field.spaces["x"]
    space.apply(workloads.service("b", type="NodePort", ports=[{"port": 80}]))
    node = space.json("get", "nodes")["items"][0]["status"]["addresses"][0]["address"]
    spec = space.json("get", "service", "b")["spec"]
    targets = [f"{spec['clusterIP']}:80", f"{node}:{spec['ports'][0]['nodePort']}"]

    def list_reachable() -> set[tuple[str, str]]:
        results = {name: space.exec(name, CONNECT_SCRIPT.format(" ".join(targets))).split() for name in "ab"}
        return {(name, target) for name, reachable in results.items() for target in reachable}

    field.put([])
    space.wait(
        "both pods reach it", lambda: list_reachable() == {(name, target) for name in "ab" for target in targets}, 20
    )
    field.put([policy_spec("Ingress", pods=B)])
    space.wait("only the pod itself reaches it", lambda: list_reachable() == {("b", target) for target in targets}, 20)
    field.put([policy_spec("Ingress", pods=B, ingress=[{"from": [{"podSelector": A}]}])])
    space.wait(
        "the allowed pod reaches it",
        lambda: list_reachable() == {(name, target) for name in "ab" for target in targets},
        20,
    )


def test_a_pod_is_isolated_from_its_first_packet(field: PodMatrix) -> None:
    """Its only program connects as soon as it runs."""
    space = field.spaces["x"]
    field.put([policy_spec("Egress", pods={"matchLabels": {"app": "early"}})])
    space.wait("the policy", lambda: space.exec("a", CONNECT_SCRIPT.format(f"{field.pods[1]['ip']}:80")), 20)
    script = f"busybox nc -w 1 {field.pods[0]['ip']} 80 </dev/null; echo done"
    space.apply(workloads.pod("early", workloads.shell("docker", script), restartPolicy="Never"))
    log = space.wait("its end", lambda: "done" in space("logs", "early") and space("logs", "early"), 30)
    assert "here" not in log


def test_the_rules_outlive_a_killed_daemon(field: PodMatrix, daemon: Daemon) -> None:
    if isinstance(daemon, OrdinaryDaemon):
        pytest.skip("the tables are in the router, which tests/e2e/pod_network/ checks")
    field.put([policy_spec("Ingress")])
    expected = field.expected([{"namespace": "x", "spec": policy_spec("Ingress")}])
    field.spaces["x"].wait("the rules", lambda: field.reached() == expected, 20)
    daemon.kill()
    [table] = [
        name for name in list_nft_tables() if name.endswith(compute_owner_hash(daemon.data_dir)) and "policies" in name
    ]
    daemon.up()
    field.spaces["x"].wait("the same rules", lambda: table in list_nft_tables() and field.reached() == expected, 20)
    field.spaces["x"]("delete", "networkpolicies", "--all")
    field.spaces["x"].wait("no rules", lambda: table not in list_nft_tables(), 10)


def list_nft_tables() -> list[str]:
    result = subprocess.run(["nft", "list", "tables"], capture_output=True, text=True, check=True)
    return [line.split()[-1] for line in result.stdout.splitlines()]


@pytest.mark.parametrize("other", ["process", "cri"] if "cri" in RUNTIMES else ["process"])
def test_policies_hold_on_other_runtimes(
    other: str, newest_kubectl: Path, tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    if other == "cri":
        request.getfixturevalue("containerd")
    instance = Daemon(tmp_path, other, newest_kubectl)
    instance.up()
    try:
        matrix = PodMatrix(instance)
        for name in ("deny all ingress", "from pods of a namespace", "both directions"):
            check_policy_case(matrix, name)
    finally:
        instance.down("--grace-period", "2")
