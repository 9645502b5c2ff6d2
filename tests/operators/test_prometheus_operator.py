"""prometheus-operator runs Prometheus and writes its configuration, beside a simulated cluster."""

import base64
import gzip
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import yaml

from orchestrator import Cluster
from orchestrator.embedding.blocking import BlockingCluster
from tests.operators.building import GoModule

pytestmark = [pytest.mark.operators, pytest.mark.filterwarnings("ignore")]
MODULE = GoModule("github.com/prometheus-operator/prometheus-operator", "v0.92.1")
FLAGS = ("--web.listen-address=127.0.0.1:0", "--log-level=error")

MONITORING = """
apiVersion: monitoring.coreos.com/v1
kind: Prometheus
metadata: {name: main}
spec: {replicas: 2, serviceMonitorSelector: {}, ruleSelector: {}}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {name: shop}
spec: {selector: {matchLabels: {app: shop}}, endpoints: [{port: web, interval: 15s}]}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: alerts}
spec: {groups: [{name: shop, rules: [{alert: Down, expr: up == 0, for: 5m}]}]}
"""


def write_credential_flags(kubeconfig: str, folder: Path) -> list[str]:
    """The flags that stand for a kubeconfig, which this operator does not read."""
    config = yaml.safe_load(kubeconfig)
    server, user = config["clusters"][0]["cluster"], config["users"][0]["user"]
    flags = [f"--apiserver={server['server']}"]
    for flag, data in (
        ("ca-file", server["certificate-authority-data"]),
        ("cert-file", user["client-certificate-data"]),
        ("key-file", user["client-key-data"]),
    ):
        (folder / flag).write_bytes(base64.b64decode(data))
        flags.append(f"--{flag}={folder / flag}")
    return flags


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[BlockingCluster]:
    program = MODULE.program("cmd/operator")
    with Cluster.start(nodes=1, serve=True) as started:
        for definition in started.apply(MODULE.folder() / "example/prometheus-operator-crd"):
            started.wait(f"crd/{definition.metadata.name}", "Established")
        operator = subprocess.Popen([program, *write_credential_flags(started.kubeconfig(), tmp_path), *FLAGS])
        try:
            yield started
        finally:
            operator.terminate()
            operator.wait(30)


def test_a_prometheus_runs_with_what_its_monitors_say_and_goes(cluster: BlockingCluster) -> None:
    cluster.apply(MONITORING)
    cluster.wait("prometheus/main", "Available", timeout=120)
    assert cluster.get("statefulset/prometheus-main").status.readyReplicas == 2
    written = cluster.get("secret/prometheus-main").data["prometheus.yaml.gz"]
    assert "serviceMonitor/default/shop/0" in gzip.decompress(base64.b64decode(written)).decode()
    [rules] = [
        config_map
        for config_map in cluster.list("configmaps")
        if config_map.metadata.name.startswith("prometheus-main-rulefiles")
    ]
    assert "alert: Down" in "".join(rules.data.values())
    cluster.delete("prometheus/main")
    cluster.wait("statefulset/prometheus-main", "deleted", timeout=60)
