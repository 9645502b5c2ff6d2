"""Karpenter with its KWOK provider creates and removes the nodes of a simulated cluster."""

import os
import subprocess
from collections.abc import Iterator

import pytest

from orchestrator import Cluster
from orchestrator.embedding.blocking import BlockingCluster
from tests.operators.building import GoModule

pytestmark = [pytest.mark.operators, pytest.mark.filterwarnings("ignore")]
MODULE = GoModule("sigs.k8s.io/karpenter", "v1.14.1", shared=False)
DEFINITIONS = ("kwok/charts/crds", "kwok/apis/crds")
SETTINGS = {"DISABLE_LEADER_ELECTION": "true", "METRICS_PORT": "0", "HEALTH_PROBE_PORT": "0", "LOG_LEVEL": "error"}
PODS = 500
WAIT_SECONDS = 600.0

POOL = """
apiVersion: karpenter.kwok.sh/v1alpha1
kind: KWOKNodeClass
metadata: {name: default}
---
apiVersion: karpenter.sh/v1
kind: NodePool
metadata: {name: default}
spec:
  disruption:
    consolidationPolicy: WhenEmptyOrUnderutilized
    consolidateAfter: 5s
    budgets: [{nodes: 100%}]
  template:
    spec:
      expireAfter: Never
      requirements:
      - {key: kubernetes.io/os, operator: In, values: [linux]}
      - {key: karpenter.sh/capacity-type, operator: In, values: [on-demand]}
      nodeClassRef: {group: karpenter.kwok.sh, kind: KWOKNodeClass, name: default}
"""
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: %d
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - {name: web, image: "web:1", resources: {requests: {cpu: "1", memory: 1Gi}}}
"""


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BlockingCluster]:
    """A cluster without nodes, and Karpenter beside it."""
    program, manifests = MODULE.program("kwok"), MODULE.folder()
    kubeconfig = tmp_path_factory.mktemp("karpenter") / "kubeconfig"
    with Cluster.start(nodes=0, serve=True) as started:
        kubeconfig.write_text(started.kubeconfig())
        for folder in DEFINITIONS:
            for definition in started.apply(manifests / folder):
                started.wait(f"crd/{definition.metadata.name}", "Established")
        started.apply(POOL)
        karpenter = subprocess.Popen([program], env={**os.environ, **SETTINGS, "KUBECONFIG": str(kubeconfig)})
        try:
            yield started
        finally:
            karpenter.terminate()
            karpenter.wait(30)


def scale(cluster: BlockingCluster, replicas: int) -> None:
    cluster.apply(WEB % replicas)
    cluster.wait(
        "deployment/web",
        lambda web: web.status.get("readyReplicas", 0) == web.status.get("replicas", 0) == replicas,
        timeout=WAIT_SECONDS,
    )


def count_cpus(cluster: BlockingCluster) -> int:
    """The CPUs of all nodes."""
    return sum(int(node.status.capacity["cpu"]) for node in cluster.list("nodes"))


def wait_for_cpus(cluster: BlockingCluster, max_cpus: int) -> None:
    """Wait until Karpenter has removed the nodes beyond ``max_cpus`` CPUs."""
    for _ in range(int(WAIT_SECONDS)):
        if count_cpus(cluster) <= max_cpus:
            return
        cluster.pause(1.0)
    raise AssertionError(f"expected at most {max_cpus} CPUs, found {count_cpus(cluster)}")


def test_nodes_follow_a_deployment(cluster: BlockingCluster) -> None:
    scale(cluster, PODS)
    assert count_cpus(cluster) >= PODS
    scale(cluster, PODS // 10)
    wait_for_cpus(cluster, PODS // 2)  # consolidated
    lost = cluster.list("pods", app="web")[0].spec.nodeName
    cluster.delete("node", lost)
    cluster.wait(f"node/{lost}", "deleted", timeout=WAIT_SECONDS)
    scale(cluster, PODS // 10)
    assert lost not in {node.metadata.name for node in cluster.list("nodes")}
    scale(cluster, 0)
    wait_for_cpus(cluster, 0)
