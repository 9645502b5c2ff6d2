"""Static pods, the shutdown of a machine and the deletion of images, with real containers."""

import contextlib
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from uuid import uuid4

import pytest

from orchestrator.cluster.nodes.runtimes.host import PULLED_IMAGES_FILE
from tests.e2e import workloads
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.images import IMAGE
from tests.e2e.registry import PASSWORD, USER, serve_registry

pytestmark = pytest.mark.e2e

PROGRAM = "trap 'exit 0' TERM; echo began; while :; do sleep 0.1; done"


@pytest.fixture
def own(runtime: str, newest_kubectl: Path, tmp_path: Path) -> Iterator[Daemon]:
    """A daemon that is not started yet."""
    daemon = Daemon(tmp_path, runtime, newest_kubectl)
    yield daemon
    with contextlib.suppress(CommandFailed):
        daemon.down("--grace-period", "0")


def start_with_kubelet_settings(daemon: Daemon, **settings: object) -> None:
    file = daemon.data_dir / "podium.yaml"
    file.write_text(json.dumps({"kubelet": settings}))
    daemon.up("--config", str(file))
    daemon.wait("the default account", lambda: daemon.kubectl("get", "serviceaccount", "default"))


@pytest.mark.parametrize("runtime", ["docker"], indirect=True)
def test_after_a_shutdown_pods_have_failed_and_static_pods_run_again(own: Daemon) -> None:
    start_with_kubelet_settings(own, staticPodPath="manifests")
    container = workloads.shell(own.runtime, PROGRAM)
    (own.data_dir / "manifests").mkdir()
    (own.data_dir / "manifests" / "agent.json").write_text(json.dumps(workloads.pod("agent", container)))
    own.apply(json.dumps(workloads.pod("web", container)))
    for name in ("agent-node-1", "web"):
        own.wait(name, lambda name=name: own.kubectl("logs", name) == "began\n")
    own.down("--shutdown")
    start_with_kubelet_settings(own, staticPodPath="manifests")
    own.wait("the static pod", lambda: own.kubectl("exec", "agent-node-1", "--", "echo", "here") == "here\n")
    status = own.json("get", "pod", "web")["status"]
    assert (status["phase"], status["reason"]) == ("Failed", "Terminated")
    assert status["containerStatuses"][0]["state"]["terminated"]["exitCode"] == 0


@pytest.mark.nightly
@pytest.mark.parametrize("runtime", ["docker", "cri"], indirect=True)
def test_a_full_disk_takes_the_pulled_image_and_no_other(own: Daemon) -> None:
    with serve_registry(author=uuid4().hex) as host:
        pulled = f"{host}/team/unused:1"
        try:
            start_with_kubelet_settings(own)
            create = ("create", "secret", "docker-registry", "login", f"--docker-server={host}")
            own.kubectl(*create, f"--docker-username={USER}", f"--docker-password={PASSWORD}")
            containers = [
                {"name": f"c{n}", "image": image, "command": ["sleep", "0"]} for n, image in enumerate((pulled, IMAGE))
            ]
            spec = {"containers": containers, "restartPolicy": "Never", "imagePullSecrets": [{"name": "login"}]}
            own.apply(json.dumps(workloads.pod("both", containers[0], **spec)))
            own.wait("the pod", lambda: own.json("get", "pod", "both")["status"]["phase"] == "Succeeded")
            own.down()
            file = own.data_dir / "nodes" / PULLED_IMAGES_FILE
            [(image_id, entry)] = json.loads(file.read_text()).items()
            file.write_text(json.dumps({image_id: entry | {"pulled_at": 0, "used_at": 0}}))
            start_with_kubelet_settings(own, evictionHard={"imagefs.available": "1Ei"})
            assert f"{host}/team/unused" in own.podium("image", "list")
            own.wait("the deletion", lambda: f"{host}/team/unused" not in own.podium("image", "list"))
            assert IMAGE.partition(":")[0] in own.podium("image", "list")
        finally:
            if own.runtime == "docker":
                subprocess.run(["docker", "image", "rm", "-f", pulled], capture_output=True)
