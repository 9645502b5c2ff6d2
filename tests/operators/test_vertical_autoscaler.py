"""The recommender of VerticalPodAutoscalers reads the metrics of a simulated cluster."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.embedding.blocking import BlockingCluster
from tests.operators.building import GoModule

pytestmark = [pytest.mark.operators, pytest.mark.filterwarnings("ignore")]
MODULE = GoModule("k8s.io/autoscaler/vertical-pod-autoscaler", "v1.8.1")
FLAGS = ("--recommender-interval=2s", "--address=127.0.0.1:0")

WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:1"}]}
---
apiVersion: autoscaling.k8s.io/v1
kind: VerticalPodAutoscaler
metadata: {name: web}
spec:
  targetRef: {apiVersion: apps/v1, kind: Deployment, name: web}
  updatePolicy: {updateMode: "Off"}
"""


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[BlockingCluster]:
    program, kubeconfig = MODULE.program("pkg/recommender"), tmp_path / "kubeconfig"
    with Cluster.start(nodes=1, serve=True) as started:
        kubeconfig.write_text(started.kubeconfig())
        for definition in started.apply(MODULE.folder() / "deploy/vpa-v1-crd-gen.yaml"):
            started.wait(f"crd/{definition.metadata.name}", "Established")
        recommender = subprocess.Popen([program, f"--kubeconfig={kubeconfig}", *FLAGS], stderr=subprocess.DEVNULL)
        try:
            yield started
        finally:
            recommender.terminate()
            recommender.wait(30)


def test_a_deployment_gets_a_recommendation(cluster: BlockingCluster) -> None:
    cluster.apply(WEB)
    autoscaler = cluster.wait("verticalpodautoscaler/web", "RecommendationProvided", timeout=120)
    [container] = autoscaler.status.recommendation.containerRecommendations
    assert container.containerName == "web"
    assert set(container.target) == {"cpu", "memory"}
