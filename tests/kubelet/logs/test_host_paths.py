"""Which hostPaths below /var/log belong to the node."""

import pytest

from orchestrator.kubelet.logs import host_paths
from orchestrator.kubelet.logs.host_paths import record_legacy_names, translate_host_path


@pytest.fixture
def machine(tmp_path, monkeypatch):
    monkeypatch.setattr(host_paths, "MACHINE_LOGS", tmp_path / "machine")
    return tmp_path / "machine"


def create_folder(folder, files):
    folder.mkdir(parents=True, exist_ok=True)
    for name in files:
        (folder / name).write_text("text")


def test_only_the_logs_of_pods_belong_to_the_node(machine, tmp_path):
    root = tmp_path / "log"
    create_folder(machine / "pods", ["other"])
    record_legacy_names(root)
    create_folder(root / "shop", ["written-through-the-whole-directory"])
    for name in ("", "pods/x", "containers"):
        assert translate_host_path(machine / name, root) == root / name
    for name in ("shop", "podsx", "journal/x", "pods/../.."):
        assert translate_host_path(machine / name, root) is None


@pytest.mark.parametrize(
    ("node_files", "machine_files", "stays"),
    [(["a"], None, True), ([], None, True), (["a"], [], True), (["a"], ["b"], False), ([], [], False)],
)
def test_a_folder_of_an_earlier_release_keeps_its_place(machine, tmp_path, node_files, machine_files, stays):
    root = tmp_path / "log"
    create_folder(root / "shop", node_files)
    if machine_files is not None:
        create_folder(machine / "shop", machine_files)
    record_legacy_names(root)
    create_folder(machine / "shop", ["later"])
    record_legacy_names(root)
    assert translate_host_path(machine / "shop/a", root) == (root / "shop/a" if stays else None)
