"""Backups of real daemons, and the files of a StatefulSet through upgrade, move, restore and a second machine."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from orchestrator.daemon.datadir import inspect_data_dir
from orchestrator.kubelet.runtime.process.shim_tree import children_of
from tests.e2e.backup_writer import check_backup_of_running_writer, start_writer
from tests.e2e.daemon import CommandFailed, Daemon
from tests.e2e.joining import wait_for_output
from tests.e2e.machines import create_machines
from tests.e2e.release_trees import find_source_tree, release_tree  # noqa: F401
from tests.e2e.space import NamespaceClient
from tests.store import etcd
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]

WAIT_SECONDS = 120
PAUSE = """
import pathlib, signal, sys
from orchestrator.cli.backup.volumes import list_volumes, open_volumes
from orchestrator.daemon.datadir import inspect_data_dir
contents = inspect_data_dir(pathlib.Path(sys.argv[1]))
with open_volumes(contents, list_volumes(contents)) as (_, members):
    print(len(next(members)), flush=True)
    signal.pause()
"""
STATEFUL_SET = """
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: NAME}
spec:
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - {name: main, image: podium/sh, command: [sleep, "900"], volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
"""


@pytest.fixture
def create_daemon(tmp_path):
    """Creates simulated daemons, and stops them after the test."""
    daemons = []

    def create(name):
        daemons.append(Daemon(tmp_path / name, "simulated", Path("none"), nodes=3))
        daemons[-1].port = 0
        return daemons[-1]

    yield create
    for daemon in daemons:
        if inspect_data_dir(daemon.data_dir).find_running_daemons():
            daemon.down()


def run_backup(daemon, *arguments):
    return daemon.podium("backup", *map(str, arguments), "--data-dir", str(daemon.data_dir))


def create_config_map(daemon, name):
    """Create a ConfigMap and return its revision."""
    daemon.podium("create", "configmap", name)
    return int(daemon.podium("get", "configmap", name, "-o", "jsonpath={.metadata.resourceVersion}"))


def restore_and_start(daemon, archive):
    run_backup(daemon, "restore", archive)
    daemon.podium("up", "--detach", "--data-dir", str(daemon.data_dir))


def kill_daemons(daemon):
    for folder in inspect_data_dir(daemon.data_dir).daemon_dirs:
        Daemon(folder, daemon.runtime, daemon.binary).kill()


@pytest.mark.parametrize("crashed", [False, True])
def test_three_members_come_back_as_one_with_their_nodes(create_daemon, tmp_path, crashed):
    original, copy = create_daemon("original"), create_daemon("copy")
    original.up("--members", "3")
    original.wait("the nodes", lambda: len(original.podium("get", "nodes", "-o", "name").split()) == 3)
    revision = create_config_map(original, "acknowledged")
    if crashed:
        kill_daemons(original)
    run_backup(original, "create", tmp_path / "archive")
    restore_and_start(copy, tmp_path / "archive")
    assert "acknowledged" in copy.podium("get", "configmaps")
    assert create_config_map(copy, "later") > revision + 10**9
    assert copy.podium("get", "nodes", "-o", "name").split() == [f"node/node-{number}-1" for number in (1, 2, 3)]
    copy.podium("run", "web", "--image", "web")
    copy.podium("wait", "pod/web", "--for", "condition=Ready", "--timeout", "60s")


def test_a_cluster_on_etcd_is_backed_up_running_and_stopped(create_daemon, tmp_path):
    original = create_daemon("original")
    with etcd.run_etcd(tmp_path / "etcd") as url:
        original.up("--store", url.replace("http://", "etcd://"))
        create_config_map(original, "running")
        run_backup(original, "create", tmp_path / "running.tar.gz")
        create_config_map(original, "stopped")
        original.down()
        run_backup(original, "create", tmp_path / "stopped.tar.gz")
    with pytest.raises(CommandFailed, match=r"podium backup create: cannot read the store: .*etcd"):
        run_backup(original, "create")
    for name in ("running", "stopped"):
        copy = create_daemon(name)
        restore_and_start(copy, tmp_path / f"{name}.tar.gz")
        assert name in copy.podium("get", "configmaps")
        copy.down()


def test_the_daemon_creates_encrypted_backups_on_schedule(create_daemon, tmp_path):
    daemon = create_daemon("data")
    setting = {"schedule": "@every 1s", "keep": 1, "destination": "saved", "encryptionKey": "key"}
    (tmp_path / "settings.yaml").write_text(yaml.safe_dump({"backup": setting}))
    daemon.up("--config", str(tmp_path / "settings.yaml"))
    daemon.wait("the Event", lambda: "BackupCreated" in daemon.podium("get", "events"), WAIT_SECONDS)
    assert re.search(r"/saved/podium-\w+-rotated-[\w.]+\.tar\.gz\.age", run_backup(daemon, "list"))


class Site:
    """A server and a second machine, with a client that keeps the cluster's first kubeconfig."""

    def __init__(self, folder, server, other):
        self.folder, self.server, self.other = folder, server, other
        self.kubeconfig = folder / "laptop"

    def podium(self, *arguments):
        return self.server.podium(*map(str, arguments), kubeconfig=str(self.kubeconfig))

    def run_in(self, name, *arguments):
        return self.podium(*arguments, "--data-dir", self.folder / name)

    def wait_for(self, text, *arguments):
        wait_for_output(lambda: self.podium(*arguments), text, WAIT_SECONDS)

    def create_stateful_set(self, name):
        (self.folder / "manifest.yaml").write_text(STATEFUL_SET.replace("NAME", name))
        self.podium("apply", "-f", self.folder / "manifest.yaml")
        self.wait_for("precious", "exec", f"{name}-0", "--", "sh", "-c", "echo precious | tee data/file")

    def expect_file(self, name):
        self.wait_for("started", "exec", f"{name}-0", "--", "echo", "started")
        assert self.podium("exec", f"{name}-0", "--", "cat", "data/file") == "precious\n"

    def wait_for_node_restart(self):
        """The joined node restarts a few seconds after a restore, and refuses ``exec`` during the restart."""

        def has_restarted():
            later_log = (self.folder / "node/daemon.log").read_text().partition("the node registers again")[2]
            return "node is ready" in later_log and (self.folder / "node/daemon.json").exists()

        block_until(has_restarted, timeout_seconds=WAIT_SECONDS, description="the restart of the joined node")

    def stop_daemons(self):
        for record in self.folder.glob("*/process.json"):  # A daemon that is restarting has no daemon.json.
            machine = self.other if record.parent.name == "node" else self.server
            machine.podium("down", "--grace-period", "0", "--data-dir", str(record.parent))


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with create_machines(2) as machines:
        site = Site(tmp_path, *machines)
        try:
            yield site
        finally:
            site.stop_daemons()


def test_files_survive_an_upgrade_a_move_a_second_machine_and_a_restore(site, tmp_path, release_tree, monkeypatch):  # noqa: F811
    options = ("--detach", "--runtime", "process", "--listen", f"{site.server.address}:6443")
    with monkeypatch.context() as patch:
        patch.chdir(release_tree)
        patch.setenv("PYTHONPATH", str(release_tree))
        site.run_in("first", "up", *options)
    shutil.copy(tmp_path / "first/kubeconfig", site.kubeconfig)
    site.create_stateful_set("old")
    assert find_source_tree(tmp_path / "first") == release_tree, "the release has provisioned the volume"
    site.run_in("first", "down")

    (tmp_path / "first").rename(tmp_path / "moved")
    site.run_in("moved", "up", *options)
    site.expect_file("old")
    site.wait_for("node-1", "get", "pv", "-o", "jsonpath={.items[0].spec.nodeAffinity}")
    assert not (tmp_path / "first").exists()

    join = re.search(r"join .*", site.podium("token", "create"))[0].split()
    site.other.podium(*join, "--detach", "--runtime", "process", "--node-name", "other", f"--data-dir={tmp_path}/node")
    site.podium("drain", "node-1")
    site.wait_for("PersistentVolume's node affinity", "get", "pod", "old-0", "-o", "json")
    site.create_stateful_set("new")
    assert [path.read_text() for path in tmp_path.glob("node/claims/*-new-0-*/file")] == ["precious\n"]
    site.podium("uncordon", "node-1")
    site.expect_file("old")

    token = site.podium("exec", "old-0", "--", "cat", "var/run/secrets/kubernetes.io/serviceaccount/token")
    site.run_in("moved", "backup", "create", tmp_path / "archive", "--volumes")
    site.run_in("moved", "down")
    site.run_in("restored", "backup", "restore", tmp_path / "archive")
    site.run_in("restored", "up", "--detach")
    site.expect_file("old")
    site.wait_for_node_restart()
    site.expect_file("new")
    site.podium("exec", "old-0", "--", "touch", "data/written-by-the-copy")
    assert [path.parts[-4] for path in tmp_path.glob("*/claims/*/written-by-the-copy")] == ["restored"]
    assert "system:serviceaccount:default:default" in ask_identity(site, token)

    site.podium("delete", "statefulset", "new")
    site.podium("delete", "pvc", "data-new-0")
    block_until(
        lambda: not any((tmp_path / "node/claims").iterdir()), timeout_seconds=WAIT_SECONDS, description="reclaim"
    )

    shutil.rmtree(next(tmp_path.glob("restored/claims/*")))
    site.podium("delete", "pod", "old-0")
    site.wait_for('" does not exist', "get", "events", "--field-selector", "reason=FailedMount")
    assert list((tmp_path / "restored/claims").iterdir()) == []


def test_a_joined_member_is_restored_alone_and_grows_again(site, tmp_path):
    def add_member(name):
        join = re.search(r"join .*", site.podium("token", "create", "--control-plane"))[0].split()
        site.other.podium(*join, "--detach", "--runtime", "process", "--node-name", name, f"--data-dir={tmp_path}/node")

    listen = ("--listen", f"{site.server.address}:6443")
    site.run_in("first", "up", "--detach", "--runtime", "process", *listen)
    shutil.copy(tmp_path / "first/kubeconfig", site.kubeconfig)
    add_member("other")
    site.podium("cordon", "node-1")
    site.create_stateful_set("db")
    site.other.podium("backup", "create", f"{tmp_path}/archive", "--volumes", f"--data-dir={tmp_path}/node")
    site.stop_daemons()
    shutil.rmtree(tmp_path / "node")

    site.run_in("restored", "backup", "restore", tmp_path / "archive")
    site.run_in("restored", "up", "--detach", *listen, "--config", tmp_path / "restored/restored-settings/config.yaml")
    site.expect_file("db")
    add_member("third")
    site.wait_for("third", "get", "nodes")
    site.expect_file("db")


def ask_identity(site, token):
    document = json.loads(site.kubeconfig.read_text())
    document["users"][0]["user"] = {"token": token}
    (site.folder / "with-token").write_text(json.dumps(document))
    return site.server.podium("auth", "whoami", kubeconfig=str(site.folder / "with-token"))


@pytest.fixture
def process_space(tmp_path, newest_kubectl):
    daemon = Daemon(tmp_path / "podium", "process", newest_kubectl)
    daemon.up()
    yield NamespaceClient(daemon, "shop")
    daemon.down("--grace-period", "0")


def test_the_volumes_of_a_running_process_pod_are_backed_up_at_one_instant(process_space):
    check_backup_of_running_writer(process_space, "process")


@pytest.mark.parametrize("survivor", ["guard", "kubelet"])
def test_the_pod_of_a_killed_backup_resumes(process_space, survivor):
    daemon = process_space.daemon
    start_writer(process_space, "process")
    [numbers] = daemon.data_dir.glob("claims/*table*/numbers")
    with subprocess.Popen([sys.executable, "-c", PAUSE, daemon.data_dir], stdout=subprocess.PIPE) as backup:
        try:
            assert backup.stdout.readline()
            size = numbers.stat().st_size
            if survivor == "guard":
                daemon.down("--keep-containers")
            else:
                os.kill(*children_of(backup.pid), signal.SIGKILL)
            assert numbers.stat().st_size == size
        finally:
            backup.kill()
    daemon.wait("further writes", lambda: numbers.stat().st_size > size)
    if survivor == "guard":
        daemon.up()
