"""Scripts for kind run unchanged with ``podium kind``, as an ordinary user and as root."""

import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.e2e.images import IMAGE, require_docker
from tests.e2e.ordinary import ordinary_user
from tests.e2e.releases import extract_release

pytestmark = [pytest.mark.e2e, pytest.mark.skipif(os.geteuid() != 0, reason="only root can become another user")]
ROOT = Path(__file__).parents[2]
PRIVILEGED_PORT = 981
PRELUDE = """
fetch() { for _ in $(seq 600); do busybox wget -qO- "$1" 2>/dev/null && return; sleep 0.2; done; return 1; }
"""
CREATE = f"""
mkdir site; echo 'from the mount' > site/index.html
kind create cluster --name shop --wait 5m --config=- <<EOF
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
nodes:
- role: control-plane
  extraPortMappings:
  - {{containerPort: 30980, hostPort: $PORT}}
  - {{containerPort: 30980, hostPort: {PRIVILEGED_PORT}, listenAddress: 127.0.0.1}}
- role: worker
  labels: {{tier: web}}
  extraMounts: [{{hostPath: ./site, containerPath: /srv/site, readOnly: true}}]
  extraPortMappings: [{{containerPort: 982, hostPort: 982}}]
EOF
"""
DEPLOY = f"""
kind load docker-image {IMAGE} --name shop
kubectl apply -f - >&2 <<EOF
apiVersion: v1
kind: Pod
metadata: {{name: web, labels: {{app: web}}}}
spec:
  containers:
  - name: web
    image: {IMAGE}
    command: [httpd, -f, -p, "8080", -h, /www]
    ports: [{{containerPort: 8080, hostPort: 982}}]
    volumeMounts: [{{name: site, mountPath: /www}}]
  volumes: [{{name: site, hostPath: {{path: /srv/site, type: Directory}}}}]
---
apiVersion: v1
kind: Service
metadata: {{name: web}}
spec: {{type: NodePort, selector: {{app: web}}, ports: [{{port: 8080, nodePort: 30980}}]}}
EOF
"""
SCRIPT = f"""
{CREATE}{DEPLOY}
kind get clusters
kubectl config current-context
kubectl get nodes -l node-role.kubernetes.io/control-plane -o jsonpath='{{..metadata.name}} {{..taints[*].key}}'; echo
kubectl get storageclass standard -o jsonpath='{{.volumeBindingMode}}'; echo
kubectl get ingressclasses -o name
kubectl wait -n kube-system --for=condition=Ready pods --all --timeout=5m | wc -l
kubectl -n kube-system rollout status deployment/coredns --timeout=5m >&2
for port in $PORT {PRIVILEGED_PORT} 982; do fetch http://127.0.0.1:$port/; done
kubectl exec web -- touch /www/new 2>&1 | grep -o 'Read-only file system'
kubectl run agent --image={IMAGE} --dry-run=server --overrides='{{"spec": {{"hostNetwork": true}}}}' 2>&1 |
    grep -o 'Warning: spec.hostNetwork'
kind export logs logs --name shop && ls logs/pods/default
kind delete cluster --name shop
kind get clusters
kubectl config get-contexts -o name
ls -A .podium/clusters
"""
OUTPUT = """\
shop
kind-shop
shop-control-plane node-role.kubernetes.io/control-plane
WaitForFirstConsumer
8
from the mount
from the mount
from the mount
Read-only file system
Warning: spec.hostNetwork
logs
web
"""


def run_script(script, home, kubectl, user=None, **variables):
    """Run a Bash script in ``home``, with ``kind``, ``podium`` and ``kubectl`` on its PATH. Returns its output."""
    require_docker()
    python = user.python if user else sys.executable
    (home / "tools").mkdir()
    shutil.copy(kubectl, home / "tools/kubectl")
    (home / "tools/podium").write_text(f'#!/bin/sh\nexec {python} -m orchestrator.cli.main "$@"\n')
    (home / "tools/podium").chmod(0o755)
    with socket.create_server(("127.0.0.1", 0)) as probe:
        variables["PORT"] = str(probe.getsockname()[1])
    variables |= {"HOME": str(home), "PATH": f"{home}/bin:{home}/tools:{os.environ['PATH']}"}
    inherited = {name: value for name, value in os.environ.items() if name not in ("KUBECONFIG", "PODIUM_DATA_DIR")}
    environment = inherited | (user.environment if user else {}) | variables
    cleanup = "podium kind install bin; trap 'kind delete clusters --all' EXIT\n"
    command = [*(user.switch if user else ()), "bash", "-ec", cleanup + PRELUDE + script]
    process = subprocess.run(command, cwd=home, env=environment, capture_output=True, text=True, check=False)
    assert process.returncode == 0, process.stdout + process.stderr
    return process.stdout


def test_an_ordinary_user_creates_loads_maps_ports_and_deletes(newest_kubectl):
    with ordinary_user(docker=True) as user:
        assert run_script(SCRIPT, user.home, newest_kubectl, user) == OUTPUT


@pytest.mark.nightly
def test_root_runs_the_same_script(tmp_path, newest_kubectl):
    assert run_script(SCRIPT, tmp_path, newest_kubectl) == OUTPUT


@pytest.mark.nightly
def test_a_cluster_with_a_long_name_has_its_ranges_and_survives_a_restart(tmp_path, newest_kubectl):
    script = f"""
    export KIND_CLUSTER_NAME=end-to-end.tests-of-a-long-branch-name-12345
    echo '{{kind: Cluster, apiVersion: kind.x-k8s.io/v1alpha4,
        networking: {{podSubnet: 10.231.0.0/16, serviceSubnet: 10.232.0.0/16}}}}' > kind.yaml
    kind create cluster --config kind.yaml --image kindest/node:v1.35.0
    name=$(podium list -o name); podium down $name >&2; podium up --detach $name >&2
    kind load image-archive <(docker save {IMAGE})
    kubectl config get-contexts -o name
    kubectl run sleeper --image {IMAGE} -- sleep 1000 >&2
    kubectl wait --for=condition=Ready pod/sleeper --timeout=5m >&2
    kubectl get pod/sleeper service/kubernetes -o jsonpath='{{..podIP}} {{..clusterIP}}' | grep -o '10\\.23.'
    kubectl get --raw /version | grep -o '"emulationMinor": *"35"' | wc -l
    """
    lines = ["kind-end-to-end.tests-of-a-long-branch-name-12345", "10.231", "10.232", "1"]
    assert run_script(script, tmp_path, newest_kubectl).split() == lines


@pytest.mark.nightly
def test_the_action_offers_kind_and_deletes_the_clusters_of_the_run(tmp_path, newest_kubectl):
    steps = yaml.safe_load((ROOT / "action.yml").read_text())["runs"]["steps"]
    [step] = [step["run"] for step in steps if step.get("id") == "test"]
    inner = "kind create cluster; kind get nodes; echo $PODIUM_DATA_DIR > data-dir; podium list -o json > clusters.json"
    script = f"{step}\ntest ! -e $(cat data-dir); test ! -e .kube; docker ps -aq --filter name=action-control-plane"
    variables = {"PODIUM_SCRIPT": inner, "PODIUM_KIND": "true", "KIND_CLUSTER_NAME": "action"}
    assert run_script(script, tmp_path, newest_kubectl, **variables) == "action-control-plane\n"
    assert yaml.safe_load((tmp_path / "clusters.json").read_text())[0]["context"] == "kind-action"


@pytest.mark.nightly
def test_podium_test_has_system_pods_with_real_containers(tmp_path, newest_kubectl):
    wait = "kubectl -n kube-system wait deployment/coredns --for=condition=Available --timeout=5m"
    output = run_script(f"podium test --runtime docker --system-pods -- {wait}", tmp_path, newest_kubectl)
    assert output == "deployment.apps/coredns condition met\n"


RUN_WITH_HOST_PATH = f"""
run() {{
    kubectl run $1 --image {IMAGE} --override-type strategic --overrides '{{"spec": {{
        "terminationGracePeriodSeconds": 0,
        "containers": [{{"name": "'$1'", "volumeMounts": [{{"name": "node", "mountPath": "/node"}}]}}],
        "volumes": [{{"name": "node", "hostPath": {{"path": "'$PWD/$2'"}}}}]}}}}' -- sleep 1000 >&2
    kubectl wait --for=condition=Ready pod/$1 --timeout=5m >&2
}}
"""


@pytest.mark.nightly
def test_the_files_of_a_node_outlive_a_restart_but_not_the_cluster(newest_kubectl):
    script = """
    mkdir data; echo machine > data/file; kind create cluster
    run writer data; kubectl exec writer -- sh -c 'rm -rf /node/*; mkdir -m 700 /node/db; echo node > /node/db/file'
    podium down kind-kind --grace-period 0 >&2; podium up --detach kind-kind >&2
    run reader data; kubectl exec reader -- cat /node/db/file
    kind delete cluster; cat data/file; ls -A .podium/clusters
    """
    with ordinary_user(docker=True) as user:
        assert run_script(RUN_WITH_HOST_PATH + script, user.home, newest_kubectl, user) == "node\nmachine\n"


@pytest.mark.nightly
@pytest.mark.parametrize("option", ["--keep-containers", "--grace-period 0"])
def test_a_cluster_of_0_7_keeps_the_files_of_its_pods(tmp_path, tmp_path_factory, newest_kubectl, option):
    release = extract_release("1f2faf91", tmp_path_factory.mktemp("release"))
    script = f"""
    mkdir data; PYTHONPATH={release} podium kind create cluster
    run old data; kubectl exec old -- sh -c 'echo kept > /node/file'; cat data/file
    podium down kind-kind {option} >&2; podium up --detach kind-kind >&2
    until kubectl exec old -- cat /node/file; do sleep 1; done
    kubectl delete pod old >&2; run successor data; kubectl exec successor -- cat /node/file
    run other new; test ! -e new
    """
    assert run_script(RUN_WITH_HOST_PATH + script, tmp_path, newest_kubectl) == 3 * "kept\n"
