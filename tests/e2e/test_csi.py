"""A CSI driver that runs as a pod on Docker: its volumes in other pods, restarts, and cleanup."""

import contextlib
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

pytest.importorskip("grpclib")

from tests.csi.driver import NAME
from tests.csi.manifests import csi_driver, daemon_set, driver_pod
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.images import IMAGE, require_docker

pytestmark = pytest.mark.e2e


@pytest.fixture
def cluster(newest_kubectl: Path, tmp_path: Path) -> Iterator[Daemon]:
    require_docker()
    daemon = Daemon(tmp_path / "podium", "docker", newest_kubectl)
    daemon.up()
    try:
        yield daemon
    finally:
        with contextlib.suppress(CommandFailed):
            daemon.down()


def list_mounts_below(folder: Path) -> list[str]:
    return [line for line in Path("/proc/self/mountinfo").read_text().splitlines() if str(folder) in line]


def bound_claim(handle: str) -> list[dict[str, Any]]:
    """A volume that an administrator made, and its claim."""
    shared = {"accessModes": ["ReadWriteOnce"], "storageClassName": ""}
    spec = {**shared, "capacity": {"storage": "1Gi"}, "csi": {"driver": NAME, "volumeHandle": handle}}
    claim_spec = {**shared, "volumeName": handle, "resources": {"requests": {"storage": "1Gi"}}}
    return [
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": handle}, "spec": spec},
        {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": claim_spec},
    ]


def pod_with_volumes(name: str, script: str) -> dict[str, Any]:
    """A pod with the claim and an ephemeral volume, which runs as a user without rights of its own."""
    volumes = [
        {"name": "data", "persistentVolumeClaim": {"claimName": "data"}},
        {"name": "scratch", "csi": {"driver": NAME}},
    ]
    container = {
        "name": "main",
        "image": IMAGE,
        "command": ["sh", "-c", f"{script}; sleep 1000"],
        "volumeMounts": [{"name": volume["name"], "mountPath": f"/{volume['name']}"} for volume in volumes],
    }
    security = {"runAsUser": 1001, "fsGroup": 1001}
    spec = {
        "containers": [container],
        "volumes": volumes,
        "securityContext": security,
        "terminationGracePeriodSeconds": 0,
    }
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}


def test_a_driver_in_a_pod_serves_others_across_restarts(cluster: Daemon, tmp_path: Path) -> None:
    files = tmp_path / "driver"
    (files / "volumes/one").mkdir(parents=True)
    (files / "one.json").write_text(json.dumps({"size": 2**30}))
    pod = pod_with_volumes("a", "echo kept > /data/file && cat /scratch/about.json; echo")
    driver = [csi_driver(attachRequired=False), daemon_set(driver_pod(files))]
    cluster.apply(yaml.safe_dump_all([*driver, *bound_claim("one"), pod]))
    cluster.kubectl("wait", "--for=condition=Ready", "pod/a", "--timeout=150s", timeout=160)
    volume_context = json.loads(cluster.wait("its output", lambda: cluster.kubectl("logs", "a")))
    assert volume_context["csi.storage.k8s.io/pod.name"] == "a"
    assert (files / "volumes/one/file").read_text() == "kept\n"

    cluster.kill()
    cluster.up()
    read = ("exec", "a", "--", "cat", "/data/file")
    assert cluster.wait("the adopted container", lambda: cluster.kubectl(*read)) == "kept\n"
    cluster.kubectl("delete", "pod", "a")
    cluster.wait(
        "unmounted volumes", lambda: not [mount for mount in list_mounts_below(cluster.data_dir) if "/mount " in mount]
    )
    cluster.down()
    assert list_mounts_below(cluster.data_dir) == []
    assert (files / "volumes/one/file").read_text() == "kept\n"
