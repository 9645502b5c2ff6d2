"""Reloader restarts the workloads whose settings have changed, beside a simulated cluster."""

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.embedding.blocking import BlockingCluster
from tests.operators.building import GoModule

pytestmark = [pytest.mark.operators, pytest.mark.filterwarnings("ignore")]
MODULE = GoModule("github.com/stakater/Reloader", "v1.4.22", replaced=("k8s.io/kubectl v0.37.2",))

WEB = """
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {mode: slow}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, annotations: {reloader.stakater.com/auto: "true"}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers: [{name: web, image: "web:1", envFrom: [{configMapRef: {name: settings}}]}]
"""


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[BlockingCluster]:
    with Cluster.start(nodes=1, serve=True) as started:
        (tmp_path / "kubeconfig").write_text(started.kubeconfig())
        environment = {**os.environ, "KUBECONFIG": str(tmp_path / "kubeconfig")}
        controller = subprocess.Popen([MODULE.program()], env=environment, stderr=subprocess.PIPE, text=True)
        try:
            assert controller.stderr is not None
            while "resource type: configmaps" not in controller.stderr.readline():
                assert controller.poll() is None
            yield started
        finally:
            controller.terminate()
            controller.wait(30)


def test_a_deployment_is_rolled_out_with_new_settings(cluster: BlockingCluster) -> None:
    cluster.apply(WEB)
    cluster.wait("deployment/web", "Available")
    cluster.apply(WEB.replace("slow", "fast"))
    cluster.wait("deployment/web", lambda deployment: deployment.status.get("observedGeneration") == 2)
    [variable] = cluster.get("deployment/web").spec.template.spec.containers[0].env
    assert variable.name == "STAKATER_SETTINGS_CONFIGMAP"
