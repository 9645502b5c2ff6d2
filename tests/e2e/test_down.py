"""The end of a cluster with real containers: what ``podium down`` gives them, and what ``podium reset`` leaves."""

import contextlib
import hashlib
import json
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from orchestrator.daemon.datadir import STOP_MARKER
from tests.e2e import workloads
from tests.e2e.containerd import list_running_pods
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.pod_processes import works_below
from tests.support.pace import measure_slowdown

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

CLAIM = {
    "apiVersion": "v1",
    "kind": "PersistentVolumeClaim",
    "metadata": {"name": "data"},
    "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
}
DATABASE = "trap 'sleep 4; echo flushed >> {0}/log; exit 0' TERM; echo began >> {0}/log; while :; do sleep 0.1; done"
HOOK = "sleep 1; echo hook >> {0}/log"


@pytest.fixture
def own(runtime: str, newest_kubectl: Path, tmp_path: Path) -> Iterator[Daemon]:
    """A daemon of the test's own, because it does not survive."""
    daemon = Daemon(tmp_path, runtime, newest_kubectl)
    daemon.up()
    daemon.wait("the default account", lambda: daemon.kubectl("get", "serviceaccount", "default"))
    try:
        yield daemon
    finally:
        with contextlib.suppress(CommandFailed):
            daemon.down("--grace-period", "0")


def start_database(daemon: Daemon) -> None:
    """Run a program that needs four seconds to end after its hook, on a claim."""
    mount_path = "data" if daemon.runtime == "process" else "/data"
    hook = {"preStop": {"exec": {"command": ["sh", "-c", HOOK.format(mount_path)]}}}
    mounts = [{"name": "data", "mountPath": "/data"}]
    container = workloads.shell(daemon.runtime, DATABASE.format(mount_path), lifecycle=hook, volumeMounts=mounts)
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    pod = workloads.pod("database", container, volumes=volumes, terminationGracePeriodSeconds=30)
    daemon.apply(json.dumps({"apiVersion": "v1", "kind": "List", "items": [CLAIM, pod]}))
    daemon.wait("the program", lambda: read_database_log(daemon) == ["began"])


def read_database_log(daemon: Daemon) -> list[str]:
    return "".join(path.read_text() for path in daemon.data_dir.glob("claims/*/log")).split()


def test_pods_end_with_their_hook_and_grace_period_and_run_again(own: Daemon) -> None:
    start_database(own)
    output = own.down()
    assert "pods still run, such as default/database" in output
    assert f"podium down --grace-period 0 --data-dir {own.data_dir}" in output
    assert read_database_log(own) == ["began", "hook", "flushed"]
    own.up()
    own.wait("the next start", lambda: read_database_log(own) == ["began", "hook", "flushed", "began"])


@pytest.mark.parametrize("restores", [False, True], ids=["down", "restore"])
def test_exits_and_logs_outlast_the_containers(own: Daemon, tmp_path_factory, restores: bool) -> None:
    script = "trap 'exit 3' TERM; echo began; while :; do sleep 0.1; done"
    for name, policy in (("once", "Never"), ("web", "Always")):
        container = workloads.shell(own.runtime, script)
        own.apply(json.dumps(workloads.pod(name, container, restartPolicy=policy, terminationGracePeriodSeconds=30)))
    for name in ("once", "web"):
        own.wait("the program", lambda name=name: own.kubectl("logs", name) == "began\n")
    if restores:
        archive = str(tmp_path_factory.mktemp("backups") / "backup.tar.gz")
        own.podium("backup", "create", archive, "--data-dir", str(own.data_dir))
        own.kill()
        own.podium("backup", "restore", "--force", archive, "--data-dir", str(own.data_dir))
    else:
        own.down()
    own.up()
    own.kubectl("wait", "pod/once", "--for=jsonpath={.status.phase}=Failed")
    own.kubectl("wait", "pod/web", "--for=jsonpath={.status.containerStatuses[0].restartCount}=1")
    [once] = own.json("get", "pod", "once")["status"]["containerStatuses"]
    assert (once["restartCount"], once["state"]["terminated"]["exitCode"]) == (0, 137 if restores else 3)
    assert own.json("get", "pod", "once")["status"].get("reason") == (None if restores else "Terminated")
    assert own.kubectl("logs", "once").startswith("began\n")
    assert own.kubectl("logs", "web", "--previous").startswith("began\n")


def test_a_repeated_down_gives_the_pods_of_a_killed_daemon_their_signal(own: Daemon) -> None:
    start_database(own)
    (own.data_dir / STOP_MARKER).touch()
    own.kill()
    own.down("--grace-period", "600")
    assert (read_database_log(own), list_containers(own)) == (["began", "flushed"], [])
    assert own.down() == f"Podium is not running in {own.data_dir}\n"


def test_the_grace_period_can_be_cut(own: Daemon) -> None:
    start_database(own)
    own.down("--grace-period", "0")
    assert "flushed" not in read_database_log(own)


def test_members_stop_together_after_the_pods_of_all(runtime: str, newest_kubectl: Path, tmp_path: Path) -> None:
    """A member that is left alone has no majority, and would wait for it."""
    own = Daemon(tmp_path, runtime, newest_kubectl, nodes=3)
    own.port = 0
    own.up("--members", "3")
    try:
        own.wait("the default account", lambda: own.kubectl("get", "serviceaccount", "default"))
        node = {"nodeName": "node-2-1", "terminationGracePeriodSeconds": 6}
        container = workloads.shell(runtime, "trap '' TERM; while :; do sleep 0.1; done")
        own.apply(json.dumps(workloads.pod("stubborn", container) | {"spec": {"containers": [container], **node}}))
        own.wait("the pod", lambda: own.json("get", "pod", "stubborn")["status"]["phase"] == "Running")
    finally:
        began = time.monotonic()
        output = own.down()
    assert output.count("Podium is down") == 3
    assert time.monotonic() - began < 40 * measure_slowdown()


def test_reset_removes_what_a_killed_daemon_left(own: Daemon) -> None:
    start_database(own)
    own.kill()
    assert "pods of a killed daemon go on" in own.down()
    own.podium("reset", "--yes", "--data-dir", str(own.data_dir))
    assert list_containers(own) == []
    assert not list(own.data_dir.glob("[!.]*"))


def test_a_start_without_options_has_the_same_nodes_and_down_ends_those_of_earlier_starts(own: Daemon) -> None:
    own.down()
    own.nodes = 2
    own.up()
    for name, script, policy in (("far", "exec sleep 600", "Always"), ("done", "echo hello", "Never")):
        container = workloads.shell(own.runtime, script)
        own.apply(json.dumps(workloads.pod(name, container, nodeName="node-2", restartPolicy=policy)))
    own.kubectl("wait", "pod/done", "--for=jsonpath={.status.phase}=Succeeded")
    own.down()
    assert f":{own.port} · 2 nodes · {own.runtime} runtime" in own.podium("up", "-d", "--data-dir", str(own.data_dir))
    own.wait("the pod", lambda: own.kubectl("exec", "far", "--", "sh", "-c", "echo here"))
    assert own.kubectl("logs", "done") == "hello\n"
    own.kill()
    own.nodes = 1
    own.up()
    assert list_containers(own)
    own.down()
    assert list_containers(own) == []


def list_containers(daemon: Daemon) -> list[str]:
    """The engine's containers of this data directory, and processes that run in it."""
    if daemon.runtime == "cri":
        return list_running_pods()
    owner = hashlib.sha256(str(daemon.data_dir).encode()).hexdigest()[:12]
    command = ["docker", "ps", "--all", "--format", "{{.Names}} {{.Labels}}"]
    lines = subprocess.run(command, capture_output=True, text=True).stdout.splitlines()
    return [line for line in lines if owner in line] + list_processes_in(daemon.data_dir)


def list_processes_in(folder: Path) -> list[str]:
    pids = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if works_below(process, folder):
                pids.append(process.name)
    return pids
