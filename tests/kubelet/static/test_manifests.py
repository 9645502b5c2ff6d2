"""Which pods the files of a directory stand for."""

import json
from pathlib import Path

import pytest

from orchestrator.apiserver.authorization.nodes.references import find_api_reference
from orchestrator.kubelet.static.manifests import ManifestReader
from tests.kubelet.static.manifests import WEB

POD = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}}
POD |= {"spec": {"containers": [{"name": "app", "image": "web:1"}]}}


def make_reader(path: Path, node: str = "node-1") -> ManifestReader:
    return ManifestReader(path, node, find_api_reference)


def read_pod_names(manifests: ManifestReader) -> list[str]:
    return [pod["metadata"]["name"] for pod in manifests.read().pods.values()]


@pytest.mark.parametrize(
    "text",
    [
        f"\ufeff# mine\n---\n{WEB}---\n".replace("\n", "\r\n").encode(),
        WEB.encode("utf-16"),
        json.dumps(POD, indent="\t").encode(),
        json.dumps({"apiVersion": "v1", "kind": "List", "items": [POD]}).encode(),
    ],
    ids=["windows", "utf-16", "json", "list"],
)
def test_the_same_pod_has_the_same_uid_however_it_is_saved(tmp_path: Path, text: bytes) -> None:
    (tmp_path / "web.yaml").write_text(WEB)
    (tmp_path / "other").write_bytes(text)
    result = make_reader(tmp_path / "other").read()
    assert result == make_reader(tmp_path / "web.yaml").read()
    assert result.pods.keys() != make_reader(tmp_path / "web.yaml", "node-2").read().pods.keys()


def test_copies_of_editors_are_no_manifests(tmp_path: Path) -> None:
    for name in (".web.yaml.swp", "web.yaml~", "web.yaml.bak", "#web#", "README.md"):
        (tmp_path / name).write_text(WEB)
    (tmp_path / "old").mkdir()
    assert make_reader(tmp_path).read() == make_reader(tmp_path / "missing").read() == ({}, frozenset())


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("a: [", "neither YAML nor JSON"),
        ("just words", "kind Pod"),
        (WEB.replace("Pod", "Deployment"), "kind Pod"),
        (WEB.replace("name: web", "labels: {}"), "metadata.name: Required"),
        (WEB.replace("image", "imag"), 'unknown field "spec.containers[0].imag"'),
        (WEB.replace("name: app", "name: App"), "spec.containers[0].name: Invalid value"),
        (f"{WEB}  hostNetwork: maybe", "cannot unmarshal"),
        (f"{WEB}  volumes: [{{name: a, secret: {{secretName: a}}}}]", "may not reference secrets"),
    ],
)
def test_an_invalid_file_is_named_and_its_pod_stays(tmp_path: Path, text: str, problem: str) -> None:
    manifests, file = make_reader(tmp_path), tmp_path / "web.yaml"
    file.write_text(WEB)
    before = manifests.read().pods
    file.write_text(text)
    for _ in range(3):
        pods, [message] = manifests.read()
        assert pods == before
        assert message.startswith(f"{file}: ")
        assert problem in message


def test_a_pod_stays_for_one_look_after_its_file_is_gone(tmp_path: Path) -> None:
    manifests = make_reader(tmp_path)
    (tmp_path / "web.yaml").write_text(WEB)
    manifests.read()
    (tmp_path / "web.yaml").unlink()
    assert [read_pod_names(manifests), read_pod_names(manifests)] == [["web-node-1"], []]


def test_the_first_of_two_pods_with_one_name_counts(tmp_path: Path) -> None:
    (tmp_path / "a.yaml").write_text(WEB)
    (tmp_path / "b.yaml").write_text(WEB.replace("web:1", "web:2"))
    pods, [problem] = make_reader(tmp_path).read()
    assert [pod["spec"]["containers"][0]["image"] for pod in pods.values()] == ["web:1"]
    assert "b.yaml: an earlier manifest" in problem


def test_a_renamed_file_changes_nothing(tmp_path: Path) -> None:
    manifests = make_reader(tmp_path)
    (tmp_path / "a.yaml").write_text(WEB)
    before = manifests.read()
    (tmp_path / "a.yaml").rename(tmp_path / "b.yaml")
    assert manifests.read() == before
