from pathlib import Path

import pytest

from orchestrator import Cluster
from orchestrator.cli.main import main


def test_a_selector_is_only_for_faults_of_nodes(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["fault", "fail-pull", "-l", "zone=a", "--kubeconfig", str(tmp_path / "none")]) == 2
    assert "not for fail-pull" in capsys.readouterr().err


@pytest.mark.slow
def test_the_selector_of_fail_pod_chooses_a_later_pod(tmp_path: Path) -> None:
    with Cluster.start(serve=True, clock="virtual") as cluster:
        (kubeconfig := tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
        assert main(["fault", "fail-pod", "evict", "-l", "app=b", "--after", "5", "--kubeconfig", str(kubeconfig)]) == 0
        for name in "ab":
            metadata, spec = {"name": name, "labels": {"app": name}}, {"containers": [{"name": "main", "image": "x"}]}
            cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
        cluster.advance(10)
        assert [pod.status.get("reason") for pod in cluster.list("pods")] == [None, "Evicted"]


@pytest.mark.slow
@pytest.mark.parametrize("pod", [[], ["task"]])
def test_fail_pod_stays_in_the_given_namespace(tmp_path, pod):
    with Cluster.start(serve=True, clock="virtual") as cluster:
        (kubeconfig := tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
        assert main(["fault", "fail-pod", "evict", *pod, "-n", "kube-public", "--kubeconfig", str(kubeconfig)]) == 0
        for namespace, reason in ("default", None), ("kube-public", "Evicted"):
            metadata, spec = {"name": "task", "namespace": namespace}, {"containers": [{"name": "main", "image": "x"}]}
            cluster.apply({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})
            cluster.advance(10)
            assert cluster.get("pod/task", namespace=namespace).status.get("reason") == reason
