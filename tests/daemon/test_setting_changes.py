"""What a changed setting does to an existing cluster. A new setting needs an entry in one of the three tables."""

import json
import shutil
import subprocess
import sys
from dataclasses import fields, replace
from functools import partial
from ipaddress import IPv4Network

import pytest

from orchestrator.apiserver.flags import FLAGS
from orchestrator.client.nodes.joining import KUBELET_AUTHORITY_ANNOTATION
from orchestrator.cluster.config import FIELDS_BY_YAML_NAME, ClusterConfig
from orchestrator.cluster.errors import StartError
from orchestrator.cluster.kubelet_settings import SETTING_PARSERS
from orchestrator.cluster.members.state_file import MemberState, write_member_state
from orchestrator.cluster.network import machine_ranges
from orchestrator.cluster.network.service_range import assign_service_range
from orchestrator.daemon import setting_changes
from orchestrator.daemon.datadir import read_record
from orchestrator.daemon.member import resolve_member_config
from orchestrator.daemon.service_range_gate import check_pod_range, check_range_change
from tests.e2e.releases import CURRENT_TREE, extract_release
from tests.support.polling import block_until

REFUSED = {
    "serviceCIDR": ("172.30.0.0/16", "keep `serviceCIDR: 10.96.0.0/12`"),
    "clusterDomain": ("example.test", "keep `clusterDomain: cluster.local`"),
    "clusterCIDR": ("10.244.0.0/16", 'keep `clusterCIDR: ""`'),
    "nodePrefix": ("worker", "keep `nodePrefix: node`"),
    "runtime": ("process", "`podium up NAME --runtime process` creates another cluster"),
    "store": ("etcd://127.0.0.1:1", "start it without that store"),
    "encryptionKeys": ("other.keys", "move the key file there"),
}
"""A value with which the start is refused, and a part of the message."""
CHECKED_SEPARATELY = ["podCIDR", "containerRuntimeEndpoint", "member"]
"""The settings whose refusal needs running pods or a member. Each has a test below."""
APPLIED = {
    "": """
        backup behaviours dataDir delays dns etcd exposeHostPorts faults history images ingress ingressAllowedNetworks
        joins kubeletPorts listen loadBalancerAddresses localRegistry manifests members name nodes place registryMirrors
        metricsAddresses nodeIP portMappings scheduler systemPods tlsSAN
    """,
    "apiserver.": """
        admission-control-config-file anonymous-auth audit-log-compress audit-log-maxage audit-log-maxbackup
        audit-log-maxsize audit-log-path audit-policy-file audit-webhook-batch-buffer-size audit-webhook-batch-max-size
        audit-webhook-batch-max-wait audit-webhook-config-file audit-webhook-initial-backoff authentication-config
        authentication-token-webhook-cache-ttl authentication-token-webhook-config-file authorization-config
        authorization-mode authorization-webhook-cache-authorized-ttl authorization-webhook-cache-unauthorized-ttl
        authorization-webhook-config-file disable-admission-plugins emulated-version enable-admission-plugins
        enable-bootstrap-token-auth enable-priority-and-fairness feature-gates max-mutating-requests-inflight
        authentication-token-webhook-version authorization-webhook-version
        disable-http2-serving max-requests-inflight runtime-config service-node-port-range token-auth-file api-audiences
        service-account-issuer service-account-jwks-uri service-account-key-file service-account-signing-key-file
    """,
    "kubelet.": """
        allowedUnsafeSysctls cpu crashLoopBackOff enableSystemLogHandler enableSystemLogQuery evictionHard
        evictionMaxPodGracePeriod evictionPressureTransitionPeriod evictionSoft evictionSoftGracePeriod
        imageGCHighThresholdPercent imageGCLowThresholdPercent imageMaximumGCAge imageMinimumGCAge kubeReserved labels
        maxPods memory normalEvents registerWithTaints shutdownGracePeriod shutdownGracePeriodByPodPriority
        shutdownGracePeriodCriticalPods staticPodPath strictConfinement systemReserved
        containerLogMaxFiles containerLogMaxSize hostPaths seccompDefault
    """,
}
"""The settings that every start applies. If stored objects reflect a setting, add it to ``EFFECTS`` too."""
EFFECTS = [
    ({"serviceCIDR": "10.96.0.0/16"}, "servicecidr/kubernetes", '["10.96.0.0/16"]'),
    ({"nodes": 3}, "node/node-3", '"Ready"'),
    ({"kubelet": {"maxPods": 7}}, "node/node-1", '"pods": "7"'),
    ({"ingress": {"classes": ["nginx"]}}, "ingressclass/nginx", '"controller"'),
    ({"localRegistry": "localhost:5001"}, "configmap/local-registry-hosting -n kube-public", "localhost:5001"),
    ({"loadBalancerAddresses": "192.0.2.7-192.0.2.7"}, "service/web", '"ip": "192.0.2.7"'),
]
"""A change, an object, and a text that the object has afterwards."""
INTERNAL_FIELDS = {"kernel", "node_name", "machine_address"}
FIRST_SETTINGS = {"runtime": "simulated", "nodes": 2, "listen": "127.0.0.1:0", "encryptionKeys": "first.keys"}
OBJECTS = """
{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: example}}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {type: LoadBalancer, clusterIP: 10.96.1.1, ports: [{port: 80}]}
"""


def test_every_setting_has_one_decision():
    yaml_names = {field: name for name, field in FIELDS_BY_YAML_NAME.items()}
    sections = {"apiserver": FLAGS, "kubelet": SETTING_PARSERS}
    names = {yaml_names.get(field.name, field.name) for field in fields(ClusterConfig)} - INTERNAL_FIELDS
    names = names - set(sections) | {f"{section}.{name}" for section, table in sections.items() for name in table}
    applied = [section + name for section, text in APPLIED.items() for name in text.split()]
    assert sorted([*REFUSED, *CHECKED_SEPARATELY, *applied]) == sorted(names)


def run_podium(home, *arguments, tree=CURRENT_TREE):
    environment = {"HOME": str(home), "PYTHONPATH": str(tree), "KUBECONFIG": str(home / ".podium/kubeconfig")}
    command = [sys.executable, "-m", "orchestrator.cli.main", *arguments]
    return subprocess.run(command, cwd=home, env=environment, capture_output=True, text=True, timeout=120)


def start_cluster(home, changes, tree=CURRENT_TREE):
    (home / "podium.yaml").write_text(json.dumps(FIRST_SETTINGS | changes))
    return run_podium(home, "up", "--detach", "--config", "podium.yaml", tree=tree)


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    return extract_release("7b8cd725", tmp_path_factory.mktemp("release"))


@pytest.fixture(scope="module")
def released_home(tmp_path_factory, release):
    """A home directory with the stopped cluster of a release that did not check its settings."""
    home = tmp_path_factory.mktemp("home")
    (home / "objects.yaml").write_text(OBJECTS)
    try:
        start_cluster(home, {}, release).check_returncode()
        run_podium(home, "apply", "-f", "objects.yaml").check_returncode()
    finally:
        run_podium(home, "down")
    (home / ".podium/nodes/node-1").mkdir(parents=True, exist_ok=True)  # As a real node would have.
    return home


@pytest.fixture
def home(released_home, tmp_path):
    yield shutil.copytree(released_home, tmp_path / "h", ignore=shutil.ignore_patterns("*.sock"))
    run_podium(tmp_path / "h", "down")


@pytest.mark.slow
def test_refused_changes_name_a_remedy_and_leave_the_cluster_usable(home):
    for name, (value, remedy) in REFUSED.items():
        result = start_cluster(home, {name: value})
        assert (bool(result.returncode), read_record(home / ".podium")) == (True, None), name
        assert remedy in result.stderr
    assert "the nodes from node-2 on remain" in start_cluster(home, {"nodes": 1}).stdout
    assert "10.96.1.1" in run_podium(home, "get", "service/web", "secret/login").stdout


@pytest.mark.slow
def test_applied_changes_reach_the_stored_objects(home):
    start_cluster(home, {name: value for change, *_ in EFFECTS for name, value in change.items()}).check_returncode()

    def has_text(target, text):
        return text in json.dumps(json.loads(run_podium(home, "get", *target.split(), "-o", "json").stdout or "{}"))

    for change, target, text in EFFECTS:
        block_until(partial(has_text, target, text), timeout_seconds=30, description=str(change))


@pytest.mark.slow
def test_changes_that_an_earlier_release_has_accepted_stay_valid(home, release):
    changes = {"serviceCIDR": "172.30.0.0/16", "clusterDomain": "example.test"}
    start_cluster(home, changes, release).check_returncode()
    (home / "objects.yaml").write_text(OBJECTS.replace("web", "later").replace("clusterIP: 10.96.1.1,", ""))
    run_podium(home, "apply", "-f", "objects.yaml").check_returncode()
    run_podium(home, "down")
    start_cluster(home, changes).check_returncode()
    assert {"172.30.0.1", "10.96.1.1"} <= set(run_podium(home, "get", "services").stdout.split())


def test_a_real_cluster_keeps_its_range_on_the_simulated_runtime(tmp_path):
    (tmp_path / "service-range").write_text("10.80.0.0/18")
    assert assign_service_range(ClusterConfig(tmp_path, runtime="simulated")).service_cidr == "10.80.0.0/18"


ADDRESSES = {"default/kubernetes": ["10.96.0.1"], "shop/web": ["10.97.0.5", "fd00::5"], "shop/extra": ["192.0.2.1"]}


@pytest.mark.parametrize("wanted", ["10.96.0.0/16,fd00::/112", "10.96.0.0/12,fd01::/112"])
def test_the_services_outside_of_a_new_range_are_named(wanted):
    with pytest.raises(StartError, match=r"lacks the addresses of shop/web; .* delete these Services first"):
        check_range_change(["10.96.0.0/12", "fd00::/112"], wanted.split(","), ADDRESSES)


def test_a_range_that_was_changed_under_an_earlier_release_is_accepted():
    assert not check_range_change(["172.30.0.0/16"], ["10.96.0.0/12"], ADDRESSES)


def test_a_refused_start_keeps_the_range_of_the_network_container(tmp_path):
    path = tmp_path / "network/service-range"
    path.parent.mkdir()
    path.write_text("10.160.0.0/19")

    def start_with_new_range():
        path.write_text("172.30.0.0/16")
        check_range_change(["10.160.0.0/19"], ["172.30.0.0/16"], {})

    with pytest.raises(StartError), setting_changes.keep_container_range_if_refused(tmp_path):
        start_with_new_range()
    assert path.read_text() == "10.160.0.0/19"


def test_the_pod_range_changes_only_without_running_pods(tmp_path, monkeypatch):
    ranges = machine_ranges.MachineRanges(pods=IPv4Network("10.244.0.0/20"))
    monkeypatch.setattr(machine_ranges, "read_machine_ranges", lambda data_dir: ranges)
    config = ClusterConfig(tmp_path, kernel=True, pod_cidr="10.200.0.0/20")
    (tmp_path / "kubeconfig").touch()
    setting_changes.check_setting_changes(config)
    (tmp_path / "nodes/node-1/pods/uid").mkdir(parents=True)
    setting_changes.check_setting_changes(replace(config, pod_cidr="10.244.0.0/20"))
    with pytest.raises(StartError, match=r"podCIDR cannot change from 10.244.0.0/20 .* `podium down`"):
        setting_changes.check_setting_changes(config)


def test_the_runtime_endpoint_changes_only_without_running_pods(tmp_path):
    folder, old, new = tmp_path / "nodes/node-1/cri", tmp_path / "old.sock", tmp_path / "new.sock"
    folder.mkdir(parents=True)
    for path in (folder / "socket", old, new):
        path.write_text(str(old))
    config = ClusterConfig(tmp_path, runtime="cri", container_runtime_endpoint=f"unix://{new}")
    setting_changes.check_runtime_endpoint(config)
    (folder / "uid").mkdir()
    setting_changes.check_runtime_endpoint(replace(config, container_runtime_endpoint=str(old)))
    with pytest.raises(StartError, match="that runtime still has pods"):
        setting_changes.check_runtime_endpoint(config)


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"service_cidr": "10.81.0.0/18"}, "keep `serviceCIDR: 10.80.0.0/18`"),
        ({"member": 2, "members": {2: "tcp://127.0.0.1:2"}}, "holds member 1"),
    ],
)
def test_a_member_keeps_its_number_and_the_range_of_its_group(tmp_path, change, message):
    state = MemberState(member=1, members={1: "tcp://127.0.0.1:1"}, settings={"serviceCIDR": "10.80.0.0/18"})
    write_member_state(tmp_path, state)
    with pytest.raises(StartError, match=message):
        resolve_member_config(ClusterConfig(tmp_path, ("127.0.0.1", 1), **change))


def test_the_pod_range_must_not_overlap_that_of_a_joined_node():
    metadata = {"name": "second", "annotations": {KUBELET_AUTHORITY_ANNOTATION: ""}}
    nodes = [{"metadata": metadata, "spec": {"podCIDR": "10.240.0.0/20"}}]
    check_pod_range(IPv4Network("10.241.0.0/16"), nodes)
    with pytest.raises(StartError, match="of the node second"):
        check_pod_range(IPv4Network("10.240.0.0/16"), nodes)
