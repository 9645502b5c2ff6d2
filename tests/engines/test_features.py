"""The features of pods that only a current engine has."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.e2e.conftest import daemon, space
from tests.kubelet.devices.plugin import RESOURCE

__all__ = ["daemon", "space"]
pytestmark = pytest.mark.engines


def on_runtimes(*names):
    return pytest.mark.parametrize("runtime", names, indirect=True, scope="module")


def run_pod(space, container, **spec):
    containers = [{"name": "main", "image": "busybox:e2e", "command": ["sleep", "600"], **container}]
    spec |= {"containers": containers, "terminationGracePeriodSeconds": 0}
    space.apply({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "p"}, "spec": spec})
    space.ready("p")


@on_runtimes("docker", "cri")
def test_a_container_gets_the_cdi_devices_of_a_device_plugin(space):
    devices = [{"name": name, "containerEdits": {"env": [f"FROM_CDI={name}"]}} for name in "ab"]
    Path("/run/cdi").mkdir(exist_ok=True)
    Path("/run/cdi/gadget.json").write_text(json.dumps({"cdiVersion": "0.5.0", "kind": RESOURCE, "devices": devices}))
    folder = space.daemon.data_dir / "nodes/node-1/device-plugins"
    with subprocess.Popen([sys.executable, "-m", "tests.e2e.outages.device_plugin", folder, "--cdi"]) as plugin:
        try:
            run_pod(space, {"resources": {"limits": {RESOURCE: "1"}}})
        finally:
            plugin.kill()
    assert "FROM_CDI=a" in space.exec("p", "cat /proc/1/environ")


@on_runtimes("cri")
def test_root_in_a_user_namespace_owns_its_volumes_but_is_not_root_of_the_machine(space, containerd):
    for folder in containerd.parents[:-2]:  # The pod's root must reach containerd's state, as it can reach /run.
        folder.chmod(0o711)
    mounts, volumes = [{"name": "v", "mountPath": "/v"}], [{"name": "v", "emptyDir": {}}]
    run_pod(space, {"volumeMounts": mounts}, hostUsers=False, volumes=volumes)
    owner, inside, outside, count = map(int, space.exec("p", "busybox stat -c %u /v; cat /proc/1/uid_map").split())
    assert (owner, inside, count) == (0, 0, 65536)
    assert outside >= 2**30
    assert space.json("get", "node", "node-1")["status"]["runtimeHandlers"][0]["features"]["userNamespaces"]


@on_runtimes("cri")
def test_a_recursive_read_only_mount_covers_the_mounts_below_it(space, tmp_path):
    subprocess.run(["mount", "--mkdir", "-t", "tmpfs", "tmpfs", tmp_path / "below"], check=True)
    modes = ("Disabled", "IfPossible", "Enabled")
    mounts = [{"name": "v", "mountPath": f"/{mode}", "readOnly": True, "recursiveReadOnly": mode} for mode in modes]
    run_pod(space, {"volumeMounts": mounts}, volumes=[{"name": "v", "hostPath": {"path": str(tmp_path)}}])
    space.exec("p", f"for mode in {' '.join(modes)}; do busybox touch /$mode/below/$mode; done; true")
    assert [file.name for file in (tmp_path / "below").iterdir()] == ["Disabled"]
    reported = space.json("get", "pod", "p")["status"]["containerStatuses"][0]["volumeMounts"]
    assert [mount["recursiveReadOnly"] for mount in reported[:3]] == ["Disabled", "Enabled", "Enabled"]
