"""The CDI specs of drivers that name files below /var/lib/kubelet."""

import json

import pytest
import yaml

from orchestrator.kubelet.csi.root import KubeletRoot
from orchestrator.kubelet.dra.cdi import CdiSpecs

DEVICES = ["example.com/gpu=0", "example.com/other=0"]


@pytest.fixture
def root(tmp_path):
    root = KubeletRoot(tmp_path / "node", tmp_path / "kubelet")
    (root.real / "plugins/gpu").mkdir(parents=True)
    (root.real / "plugins/gpu/hook").touch()
    return root


@pytest.fixture
def folder(tmp_path):
    (folder := tmp_path / "cdi").mkdir()
    (folder / "damaged.json").write_text("{")
    (folder / "strange.yaml").write_text("devices: [1, {containerEdits: {hooks: 2}}]")
    return folder


def write_spec(folder, path):
    hooks = [{"hookName": name, "path": path} for name in ("createContainer", "startContainer")]
    device = {"name": 0, "containerEdits": {"mounts": [{"hostPath": path, "containerPath": path}]}}
    spec = {"cdiVersion": "0.5.0", "kind": "example.com/gpu", "devices": [device], "containerEdits": {"hooks": hooks}}
    (folder / "gpu.yaml").write_text(yaml.safe_dump(spec))


def test_a_pod_gets_a_copy_with_the_real_paths_until_it_ends(root, folder):
    seen, real = (str(base / "plugins/gpu/hook") for base in (root.driver_path, root.real))
    write_spec(folder, seen)
    specs = CdiSpecs(root, [folder / "missing", folder])
    names = specs.translate_devices("a", DEVICES)
    [file] = folder.glob("podium-*")
    copy = json.loads(file.read_text())
    assert names == (f"{copy['kind']}=0", DEVICES[1]) == specs.translate_devices("a", DEVICES)
    assert [hook["path"] for hook in copy["containerEdits"]["hooks"]] == [real, seen]
    assert copy["devices"][0]["containerEdits"]["mounts"] == [{"hostPath": real, "containerPath": seen}]
    assert specs.translate_devices("b", DEVICES)[0] not in (names[0], DEVICES[0])
    specs.remove_copies("b")
    assert list(folder.glob("podium-*")) == [file]


def test_a_spec_whose_paths_the_machine_has_is_not_copied(root, folder):
    root.driver_path.symlink_to(root.real)
    write_spec(folder, str(root.driver_path / "plugins/gpu/hook"))
    assert CdiSpecs(root, [folder]).translate_devices("a", DEVICES) == tuple(DEVICES)
    assert not list(folder.glob("podium-*"))


@pytest.mark.parametrize(
    ("error", "remedy"),
    [
        ("fork/exec {seen}/hook: no such file or directory", "sudo ln -s {real} {seen}`"),
        ("error executing hook `{seen}/hook` (exit code: 1)", "sudo ln -s {real} {seen}`"),
        ("fork/exec {real}/hook: permission denied", "without noexec"),
        ("setting up CDI devices: unresolvable CDI devices a/b=c", 'cdi_spec_dirs = ["/etc/cdi", "/var/run/cdi"]'),
        ('exec: "/app": no such file or directory', ""),
    ],
)
def test_a_failed_start_gets_the_remedy_for_its_cause(root, error, remedy):
    paths = {"seen": root.driver_path / "plugins/gpu", "real": root.real / "plugins/gpu"}
    found = CdiSpecs(root).find_remedy(error.format(**paths))
    assert remedy.format(**paths) in found if remedy else found == ""
