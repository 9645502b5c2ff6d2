import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from orchestrator import Cluster
from orchestrator.cli.errors import CommandError
from orchestrator.cli.main import main
from orchestrator.cli.remote.connection import ApiError
from orchestrator.cli.verb.nodes.node import (
    check_server_simulates_nodes,
    clone_node,
    generate_free_names,
    read_node_manifest,
)

BIG = """
apiVersion: v1
kind: Node
metadata: {name: big, uid: a, labels: {size: big, kubernetes.io/hostname: big}}
spec: {podCIDR: 10.0.0.0/24, taints: [{key: a, effect: NoSchedule}]}
status: {capacity: {cpu: "64"}, conditions: [{type: Ready, status: "False"}]}
"""


def test_names_continue_where_they_are_free() -> None:
    assert list(generate_free_names("n", {"n-1", "n-3"}, 3)) == ["n-2", "n-4", "n-5"]


def test_a_copy_has_the_machine_but_not_the_identity(tmp_path: Path) -> None:
    (tmp_path / "big.yaml").write_text(BIG)
    clone = clone_node(read_node_manifest(str(tmp_path / "big.yaml")), "big-1")
    assert clone["metadata"] == {"name": "big-1", "labels": {"size": "big", "kubernetes.io/hostname": "big-1"}}
    assert clone["spec"] == {"taints": [{"key": "a", "effect": "NoSchedule"}]}
    assert clone["status"] == {"capacity": {"cpu": "64"}}


def test_only_one_node_can_be_copied(tmp_path: Path) -> None:
    (tmp_path / "two.yaml").write_text(f"{BIG}---{BIG}")
    with pytest.raises(CommandError, match="expected one Node, found Node, Node"):
        read_node_manifest(str(tmp_path / "two.yaml"))


@pytest.mark.parametrize(("code", "warned"), [(404, True), (403, False)])
def test_a_server_without_a_status_is_not_refused(code: int, warned: bool, capsys: pytest.CaptureFixture[str]) -> None:
    class OtherServer:
        def get(self, path: str) -> Any:
            raise ApiError({"code": code})

    check_server_simulates_nodes(OtherServer())  # type: ignore[arg-type]
    assert ("KWOK" in capsys.readouterr().err) is warned


@pytest.mark.slow
def test_a_cluster_with_real_containers_gets_only_nodes_for_kwok(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    Path("kwok.yaml").write_text(BIG.replace("uid: a", "annotations: {kwok.x-k8s.io/node: fake}"))
    with Cluster.start(nodes=0, runtime="process", data_dir=tmp_path / "data", serve=True) as cluster:
        Path("kubeconfig").write_text(cluster.kubeconfig())
        assert main(["node", "add", "--kubeconfig", "kubeconfig"]) == 1
        assert "would never become Ready" in capsys.readouterr().err
        assert main(["node", "add", "--kubeconfig", "kubeconfig", "--like", "kwok.yaml"]) == 0
        assert [node.metadata.name for node in cluster.list("nodes")] == ["big-1"]


@pytest.mark.slow
def test_added_nodes_become_ready(tmp_path: Path) -> None:
    (tmp_path / "big.yaml").write_text(BIG)
    with Cluster.start(nodes=1, serve=True) as cluster:
        (tmp_path / "kubeconfig").write_text(cluster.kubeconfig())
        arguments = ["node", "add", "--count", "20", "--like", "big.yaml", "--kubeconfig", "kubeconfig"]
        program = [sys.executable, "-m", "orchestrator.cli.main", *arguments]
        root = str(Path(__file__).parents[4])
        result = subprocess.run(
            program, cwd=tmp_path, env={"PYTHONPATH": root, "HOME": str(tmp_path)}, capture_output=True, text=True
        )
        assert result.stdout.splitlines()[-1] == "node/big-20 created", result.stderr
        for number in range(1, 21):
            cluster.wait(f"node/big-{number}", "Ready")
        assert cluster.get("node/big-7").status.capacity["cpu"] == "64"
