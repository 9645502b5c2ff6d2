"""Clusters for code without an event loop."""

import gc
import json
import os
import ssl
import subprocess
import threading
from pathlib import Path
from urllib.request import urlopen

import pytest
from kubernetes import client, config

from orchestrator import Cluster, Unmet
from orchestrator.client.kinds import NODES
from orchestrator.embedding.faults import Compact
from tests.embedding.manifests import POD, WEB

pytestmark = pytest.mark.dev_packages

UNVERIFIED = ssl._create_unverified_context()


def test_each_verb_blocks_and_the_thread_ends_with_the_cluster() -> None:
    before = set(threading.enumerate())
    with Cluster.start(nodes=2, clock="virtual") as cluster:
        cluster.apply(WEB)
        assert cluster.wait("deployment/web", "Available") is not None
        cluster.kill("node-1")
        cluster.advance(minutes=6)
        assert {pod.spec.nodeName for pod in cluster.list("pods", app="web")} == {"node-2"}
        with pytest.raises(Unmet, match="it is not there"):
            cluster.wait("deployment/other", "Available", timeout=1.0)
    assert set(threading.enumerate()) <= before


@pytest.mark.slow
def test_a_served_cluster_leaves_no_thread_and_no_file_descriptor() -> None:
    def start_and_count_resources() -> tuple[int, int]:
        with (
            Cluster.start(serve=True) as cluster,
            urlopen(get_health_url(cluster.kubeconfig()), context=UNVERIFIED) as response,
        ):
            assert response.status == 200
        return len(set(threading.enumerate()) - earlier_threads), len(os.listdir("/proc/self/fd"))

    earlier_threads = set(threading.enumerate())
    gc.collect()  # The garbage of earlier tests may hold descriptors.
    assert start_and_count_resources() == start_and_count_resources() == start_and_count_resources()


def get_health_url(kubeconfig: str) -> str:
    server = json.loads(kubeconfig)["clusters"][0]["cluster"]["server"]
    return f"{server}/healthz"


def test_a_failed_start_raises_in_the_calling_thread(tmp_path: Path) -> None:
    (tmp_path / "store").write_text("no directory")
    with pytest.raises(Exception, match="store"):
        Cluster.start(data_dir=tmp_path)


@pytest.mark.e2e
def test_kubectl_can_use_an_embedded_cluster(tmp_path: Path) -> None:
    with Cluster.start(nodes=2, serve=True) as cluster:
        (tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
        command = ["kubectl", "--kubeconfig", str(tmp_path / "kubeconfig"), "get", "nodes", "-o", "name"]
        result = subprocess.run(command, capture_output=True, text=True, check=False)
    assert result.stdout.split() == ["node/node-1", "node/node-2"], result.stderr


def test_the_client_and_every_fault_can_be_used() -> None:
    with Cluster.start(nodes=1) as cluster:
        assert cluster.do(Compact()) is True
        assert cluster.client.get(NODES, "node-1")["metadata"]["name"] == "node-1"


@pytest.mark.slow
def test_reading_a_log_over_https_leaves_no_undelivered_message() -> None:
    with Cluster.start(nodes=1, serve=True) as cluster:
        cluster.apply(POD)
        cluster.wait("pod/one", "Ready")
        core = client.CoreV1Api(config.new_client_from_config_dict(json.loads(cluster.kubeconfig())))
        for _ in range(20):
            core.read_namespaced_pod_log("one", "default")
        core.api_client.close()
        assert cluster.cluster.system.statistics().dead_letters == {}
