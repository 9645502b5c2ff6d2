"""The end of a cluster with real containers: what ``podium down`` gives them, and what ``podium reset`` leaves."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.e2e import workloads
from tests.e2e.daemon import CommandFailed, Daemon

pytestmark = pytest.mark.e2e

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
    one = Daemon(tmp_path, runtime, newest_kubectl)
    one.up()
    one.wait("the default account", lambda: one.kubectl("get", "serviceaccount", "default"))
    try:
        yield one
    finally:
        with contextlib.suppress(CommandFailed):
            one.down("--grace-period", "0")


def database(daemon: Daemon) -> None:
    """Run a program that needs four seconds to end after its hook, on a claim."""
    place = "data" if daemon.runtime == "process" else "/data"
    hook = {"preStop": {"exec": {"command": ["sh", "-c", HOOK.format(place)]}}}
    mounts = [{"name": "data", "mountPath": "/data"}]
    container = workloads.shell(daemon.runtime, DATABASE.format(place), lifecycle=hook, volumeMounts=mounts)
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    pod = workloads.pod("database", container, volumes=volumes, terminationGracePeriodSeconds=30)
    daemon.apply(json.dumps({"apiVersion": "v1", "kind": "List", "items": [CLAIM, pod]}))
    daemon.wait("the program", lambda: log(daemon) == ["began"])


def log(daemon: Daemon) -> list[str]:
    return "".join(path.read_text() for path in daemon.data_dir.glob("claims/*/log")).split()


def test_pods_end_with_their_hook_and_grace_period_and_run_again(own: Daemon) -> None:
    database(own)
    said = own.down()
    assert "pods still run, such as default/database" in said
    assert log(own) == ["began", "hook", "flushed"]
    own.up()
    own.wait("the next start", lambda: log(own) == ["began", "hook", "flushed", "began"])


def test_the_grace_period_can_be_cut(own: Daemon) -> None:
    database(own)
    own.down("--grace-period", "0")
    assert "flushed" not in log(own)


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
        said = own.down()
    assert said.count("Podium is down") == 3
    assert time.monotonic() - began < 40


def test_reset_removes_what_a_killed_daemon_left(own: Daemon) -> None:
    database(own)
    own.kill()
    assert "pods of a killed daemon go on" in own.down()
    own.podium("reset", "--yes", "--data-dir", str(own.data_dir))
    assert containers(own) == []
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
    with pytest.raises(CommandFailed, match="is terminated, and the node has no log of it"):
        own.kubectl("logs", "done")
    own.kill()
    own.nodes = 1
    own.up()
    assert containers(own)
    own.down()
    assert containers(own) == []


def containers(daemon: Daemon) -> list[str]:
    """The engine's containers of this data directory, and processes that run in it."""
    owner = hashlib.sha256(str(daemon.data_dir).encode()).hexdigest()[:12]
    command = ["docker", "ps", "--all", "--format", "{{.Names}} {{.Labels}}"]
    listed = subprocess.run(command, capture_output=True, text=True).stdout.splitlines()
    return [line for line in listed if owner in line] + processes(daemon.data_dir)


def processes(folder: Path) -> list[str]:
    found = []
    for process in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            if os.readlink(process / "cwd").startswith(f"{folder}/"):
                found.append(process.name)
    return found
