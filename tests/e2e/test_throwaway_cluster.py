"""``podium test --runtime docker`` runs real containers and leaves nothing behind, and Tilt works in its cluster."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from tests.e2e.binaries import needs_program
from tests.e2e.images import IMAGE, require_docker

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
ROOT = Path(__file__).parents[2]
RUN_POD = f"""
podium run sleeper --image {IMAGE} -- sh -c 'echo started; sleep 1000'
podium wait pod/sleeper --for condition=Ready --timeout 2m
podium get pod sleeper -o jsonpath='{{.status.containerStatuses[0].containerID}}' > container
echo "$PODIUM_DATA_DIR" > data-dir
"""
REBUILD = """
page_is() { until podium exec deploy/hello -- wget -qO- 127.0.0.1:8080 2>/dev/null | grep "$1"; do sleep 1; done; }
tilt up --stream --port 0 &
trap 'kill $!' EXIT
page_is 'Hello from Podium'
echo 'Edited' > index.html
page_is Edited
"""


@pytest.fixture
def run_script(tmp_path):
    """Runs a command in ``tmp_path``, and returns when every process that has its output has ended."""
    require_docker()
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"

    def run(*command, **variables):
        environment = {**os.environ, "PATH": path, "HOME": str(tmp_path), **variables}
        return subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False)

    return run


def assert_nothing_is_left(folder):
    container = (folder / "container").read_text().removeprefix("docker://")
    assert len(container.strip()) == 64
    assert subprocess.run(["docker", "inspect", container.strip()], capture_output=True).returncode == 1
    assert not Path((folder / "data-dir").read_text().strip()).exists()
    assert not (folder / ".kube").exists()


def test_the_action_passes_on_the_exit_code_and_exports_the_logs(run_script, tmp_path):
    [step] = [
        step for step in yaml.safe_load((ROOT / "action.yml").read_text())["runs"]["steps"] if step.get("id") == "test"
    ]
    inputs = {"PODIUM_SCRIPT": f"{RUN_POD}exit 3", "PODIUM_RUNTIME": "docker", "PODIUM_NODES": "1"}
    process = run_script("bash", "-ec", step["run"], RUNNER_TEMP=str(tmp_path), **inputs)
    assert process.returncode == 3, process.stderr
    assert "sleeper" in process.stderr
    files = ("podium-logs/pods/default/sleeper/sleeper.log", "podium-logs/daemon/daemon.log")
    assert "started" in subprocess.check_output(["tar", "-xOf", tmp_path / "podium-logs.tar.gz", *files], text=True)
    assert_nothing_is_left(tmp_path)


def test_the_cluster_is_deleted_after_sigkill(run_script, tmp_path):
    process = run_script("podium", "test", "--runtime", "docker", "--", "sh", "-ec", f"{RUN_POD}kill -9 $PPID")
    assert process.returncode == -9, process.stderr
    assert_nothing_is_left(tmp_path)


@needs_program("tilt")
def test_tilt_builds_deploys_and_rebuilds_the_example(run_script, tmp_path):
    example = shutil.copytree(ROOT / "examples/devloop", tmp_path / "devloop")
    (example / "Dockerfile").write_text((example / "Dockerfile").read_text().replace("busybox:1.37", IMAGE))
    command = ["podium", "test", "--runtime", "docker", "--", "timeout", "240", "bash", "-ec", f"cd devloop{REBUILD}"]
    process = run_script(*command, TILT_DISABLE_ANALYTICS="1")
    assert process.returncode == 0, process.stdout + process.stderr
