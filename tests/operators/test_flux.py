"""Flux's kustomize-controller applies, prunes and corrects what archives declare, beside a simulated cluster."""

import functools
import hashlib
import io
import os
import subprocess
import tarfile
import threading
from collections.abc import Iterator
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.client.kinds import Kind
from orchestrator.embedding.blocking import BlockingCluster
from tests.operators.building import GoModule

pytestmark = [pytest.mark.operators, pytest.mark.filterwarnings("ignore")]
MODULE = GoModule(
    "github.com/fluxcd/kustomize-controller",
    "v1.9.6",
    replaced=("github.com/opencontainers/go-digest v1.0.1-0.20220411205349-bde1400a84be",),
)
SOURCES = GoModule("github.com/fluxcd/source-controller", "v1.9.6")
FLAGS = ("--metrics-addr=0", "--health-addr=127.0.0.1:0", "--log-level=error", "--watch-all-namespaces")
REPOSITORIES = Kind("source.toolkit.fluxcd.io", "v1", "gitrepositories", "GitRepository")

SYNC = """
apiVersion: v1
kind: ServiceAccount
metadata: {name: deployer}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: deployer}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: admin}
subjects: [{kind: ServiceAccount, name: deployer, namespace: default}]
---
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: shop}
spec: {interval: 1h, url: "https://example.com/shop"}
---
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {name: shop}
spec:
  interval: 1h
  prune: true
  wait: true
  timeout: 2m
  serviceAccountName: deployer
  targetNamespace: default
  sourceRef: {kind: GitRepository, name: shop}
"""
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:1"}]}
"""
SETTINGS = """
apiVersion: v1
kind: ConfigMap
metadata: {name: settings}
data: {mode: fast}
"""


@pytest.fixture(scope="module")
def archives(tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[Path, str]]:
    """A folder and the URL under which it is served."""
    folder = tmp_path_factory.mktemp("archives")
    server = ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(SimpleHTTPRequestHandler, directory=str(folder)))
    threading.Thread(target=server.serve_forever, daemon=True).start()
    yield folder, f"http://127.0.0.1:{server.server_port}"
    server.shutdown()
    server.server_close()


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BlockingCluster]:
    program = MODULE.program()
    kubeconfig = tmp_path_factory.mktemp("flux") / "kubeconfig"
    with Cluster.start(nodes=1, serve=True) as started:
        kubeconfig.write_text(started.kubeconfig())
        for module in (MODULE, SOURCES):
            for definition in started.apply(module.folder() / "config/crd/bases"):
                started.wait(f"crd/{definition.metadata.name}", "Established")
        environment = {**os.environ, "KUBECONFIG": str(kubeconfig), "RUNTIME_NAMESPACE": "default"}
        controller = subprocess.Popen([program, *FLAGS], env=environment)
        try:
            yield started
        finally:
            controller.terminate()
            controller.wait(30)


def publish(cluster: BlockingCluster, archives: tuple[Path, str], revision: str, manifests: str) -> None:
    """Do the work of Flux's source-controller: the repository has ``manifests`` at ``revision``."""
    folder, url = archives
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w:gz") as tar:
        entry = tarfile.TarInfo("all.yaml")
        entry.size = len(manifests)
        tar.addfile(entry, io.BytesIO(manifests.encode()))
    (folder / f"{revision}.tar.gz").write_bytes(content.getvalue())
    artifact = {
        "path": f"{revision}.tar.gz",
        "url": f"{url}/{revision}.tar.gz",
        "revision": f"main@sha1:{revision}",
        "digest": f"sha256:{hashlib.sha256(content.getvalue()).hexdigest()}",
        "lastUpdateTime": "2026-01-01T00:00:00Z",
    }
    ready = {"type": "Ready", "status": "True", "reason": "Succeeded", "message": "stored"}
    conditions = [{**ready, "lastTransitionTime": "2026-01-01T00:00:00Z"}]
    repository = cluster.get("gitrepository/shop")
    repository["status"] = {"artifact": artifact, "conditions": conditions, "observedGeneration": 1}
    cluster.client.update_status(REPOSITORIES, repository)
    cluster.wait(
        "kustomization/shop",
        lambda kustomization: kustomization.get("status", {}).get("lastAppliedRevision") == f"main@sha1:{revision}",
        timeout=120,
    )


def test_a_repository_is_applied_pruned_and_corrected(cluster: BlockingCluster, archives: tuple[Path, str]) -> None:
    cluster.apply(SYNC)
    publish(cluster, archives, "a1", f"{WEB}---{SETTINGS}")
    assert cluster.get("deployment/web").status.readyReplicas == 2
    assert cluster.get("configmap/settings").data.mode == "fast"
    cluster.apply(WEB.replace("replicas: 2", "replicas: 5"))
    publish(cluster, archives, "b2", WEB)
    assert cluster.get("deployment/web").spec.replicas == 2
    assert cluster.find("configmap/settings") is None
