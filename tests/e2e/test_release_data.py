"""Data directories, backups and joined nodes of earlier releases, on machines that are network namespaces."""

import json
import shutil
from contextlib import suppress

import pytest

from orchestrator.daemon import datadir
from tests.e2e.daemon import COMMAND, CommandFailed
from tests.e2e.joining import wait_for_output
from tests.e2e.machines import create_machines
from tests.e2e.releases import CURRENT_TREE, RELEASES, install_release
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.timeout(1200)]
BEFORE_INCARNATIONS, WITH_MAPPED_LOGS = "b3de7e72", "7b8cd725"
SECONDS = 180
START = ("--detach", "--runtime", "process")


class Host:
    """A machine with a data directory. ``tree`` is the source of the version that is installed on it."""

    def __init__(self, machine, folder, tree):
        folder.mkdir()
        self.machine, self.folder, self.data_dir, self.tree = machine, folder, folder / "data", tree

    def ask(self, *arguments):
        environment = {"HOME": self.folder, "KUBECONFIG": self.data_dir / "kubeconfig", "PYTHONPATH": self.tree}
        command = ("env", "-C", self.folder, *COMMAND, *arguments)
        variables = {name: str(value) for name, value in environment.items()}
        return self.machine.run(*map(str, command), timeout=SECONDS, environment=variables)

    def manage(self, *arguments):
        return self.ask(*arguments, "--data-dir", self.data_dir)

    def found_cluster(self, *options):
        self.manage("up", *START, "--listen", "0.0.0.0:6443", *options)

    def join(self, server, *options, control_plane=False):
        command = server.ask("token", "create", *["--control-plane"] * control_plane).splitlines()[0].split()[1:]
        return self.manage(*command, *START, *options)

    def restore(self, archive):
        self.manage("down")
        self.manage("backup", "restore", "--force", archive)
        self.manage("up", "--detach")

    def read_incarnation(self):
        return json.loads(self.manage("status", "-o", "json"))["cluster"]["incarnation"]

    def create(self, kind, name, spec):
        file = self.folder / "object.json"
        file.write_text(json.dumps({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, "spec": spec}))
        wait_for_output(lambda: self.ask("apply", "-f", file), name, SECONDS)

    def create_claim(self, name):
        spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
        self.create("PersistentVolumeClaim", name, spec)
        wait_for_output(lambda: self.ask("get", "pvc", name), "Bound", SECONDS)

    def create_pod(self, name, claim, script, **spec):
        """The script runs in the claim's volume."""
        command, mounts = ["sh", "-c", f"cd $PODIUM_ROOT/d && {script}"], [{"name": "d", "mountPath": "/d"}]
        container = {"name": "c", "image": "podium/sh", "command": command, "volumeMounts": mounts}
        volumes = [{"name": "d", "persistentVolumeClaim": {"claimName": claim}}]
        self.create(
            "Pod", name, {"containers": [container], "volumes": volumes, "terminationGracePeriodSeconds": 1} | spec
        )

    def wait_for_log(self, pod, text):
        wait_for_output(lambda: self.ask("logs", pod), text, SECONDS)

    def check_file(self, pod, claim, **spec):
        """Check that a new pod finds the file of ``write_file`` in the claim."""
        self.create_pod(pod, claim, "cat file || echo missing; echo end", restartPolicy="Never", **spec)
        self.wait_for_log(pod, "end")
        assert self.ask("logs", pod).split() == ["kept", "end"]

    def write_file(self, claim, node):
        self.create_pod(f"write-{claim}", claim, "echo kept >file; echo end", restartPolicy="Never", nodeName=node)
        self.wait_for_log(f"write-{claim}", "end")


@pytest.fixture(scope="module", params=RELEASES[RELEASES.index(BEFORE_INCARNATIONS) :])
def release(request, tmp_path_factory):
    return install_release(request.param, tmp_path_factory.mktemp("release"))


@pytest.fixture
def hosts(release, tmp_path_factory):
    """Two machines on which the release is installed."""
    folder = tmp_path_factory.mktemp("r")
    with create_machines(2) as machines:
        hosts = [Host(machine, folder / str(number), release) for number, machine in enumerate(machines)]
        try:
            yield hosts
        finally:
            for host in reversed(hosts):
                host.tree = CURRENT_TREE
                with suppress(CommandFailed):
                    host.manage("down", "--grace-period", "0")


def test_the_pods_volumes_keys_and_backups_of_a_server_outlast_the_upgrade(hosts):
    server, spare = hosts
    archive, key_file = server.folder / "backup.tar.gz", server.folder / "store.keys"
    (server.folder / "podium.yaml").write_text(f"encryptionKeys: {key_file}")
    server.found_cluster("--config", "podium.yaml")
    has_recorded_users = (server.folder / "store.keys.clusters").exists()
    server.ask("create", "secret", "generic", "early", "--from-literal", "key=value")
    server.create_claim("data")
    server.write_file("data", "node-1")
    server.create_pod("once", "data", "echo >>once; echo started; exec sleep 999", restartPolicy="Never")
    server.create_pod("always", "data", "echo >>always; echo start $(wc -l <always); exec sleep 999")
    server.wait_for_log("once", "started")
    server.wait_for_log("always", "start 1")
    consent = ["--unencrypted"] * ("--unencrypted" in server.manage("backup", "create", "--help"))
    server.manage("backup", "create", "--volumes", *consent, archive)
    cluster_id = server.ask("get", "namespace", "kube-system", "-o", "jsonpath={.metadata.uid}").strip()
    server.manage("down", "--keep-containers")

    server.tree = spare.tree = CURRENT_TREE
    assert "degraded" not in server.manage("up", "--detach")
    assert json.loads(server.manage("status", "-o", "json"))["cluster"] == {"id": cluster_id, "incarnation": 1}
    assert (server.data_dir / "encryption-key-path").read_text() == str(key_file)
    assert server.ask("logs", "always").split() == ["start", "1"], "the pod of the release still runs"

    server.manage("down")
    server.manage("up", "--detach")
    server.wait_for_log("always", "start 2")
    wait_for_output(lambda: server.ask("get", "pod", "once", "-o", "jsonpath={.status.phase}"), "Failed", SECONDS)
    assert "started" in server.ask("logs", "once"), "the log is in the pod's container archive"
    [starts] = server.data_dir.glob("claims/*/once")
    assert (starts.read_text(), server.read_incarnation()) == ("\n", 1)

    spare.manage("backup", "restore", archive)
    spare.manage("up", "--detach")
    server.restore(archive)
    for host in hosts:
        status = json.loads(host.manage("status", "-o", "json"))
        assert (status["cluster"]["id"], status["cluster"]["incarnation"]) == (cluster_id, 2)
        assert host.ask("get", "secret", "early", "-o", "jsonpath={.data.key}").strip() == "dmFsdWU="
        host.check_file("read", "data")
    server.manage("down")
    server.manage("reset", "--yes")
    assert key_file.exists() != has_recorded_users, "a key file whose users are unknown is kept"


@pytest.mark.parametrize("release", [WITH_MAPPED_LOGS], indirect=True)
def test_files_that_the_release_has_put_below_var_log_are_still_found(hosts):
    server = hosts[0]
    spec = {"volumes": [{"name": "d", "hostPath": {"path": "/var/log/podium-upgrade", "type": "DirectoryOrCreate"}}]}
    server.found_cluster()
    server.create_pod("write", "", "echo kept >file; echo end", restartPolicy="Never", **spec)
    server.wait_for_log("write", "end")
    server.manage("down")
    server.tree = CURRENT_TREE
    server.manage("up", "--detach")
    server.check_file("read", "", **spec)
    assert json.loads((server.data_dir / "nodes/node-1/log-paths.json").read_text()) == {"names": ["podium-upgrade"]}


def test_a_joined_node_works_before_and_after_its_upgrade_and_joins_again_after_a_restore(hosts):
    server, node = hosts
    before_join, archive = server.folder / "before-join.tar.gz", node.folder / "volumes.tar.gz"
    server.found_cluster()
    server.ask("apply", "-f", write_late_binding_claim(server))
    server.manage("backup", "create", before_join)
    node.join(server, "--node-name", "other")
    server.create_claim("data")
    server.write_file("data", "other")
    server.manage("down", "--keep-containers")

    server.tree = CURRENT_TREE
    server.manage("up", "--detach")
    server.create("Pod", "plain", {"nodeName": "other", "containers": [{"name": "c", "image": "podium/web"}]})
    wait_for_output(lambda: server.ask("get", "pod", "plain"), "Running", SECONDS)
    assert "inside" in server.ask("exec", "plain", "--", "echo", "inside")

    node.manage("down", "--keep-containers")
    node.tree = CURRENT_TREE
    node.manage("join", "--detach")
    assert node.read_incarnation() == 1
    wait_for_output(lambda: server.ask("get", "pv", "-o", "jsonpath={.items[*].spec.nodeAffinity}"), "other", SECONDS)
    server.check_file("read", "data")
    server.create_pod("write", "late", "echo kept >file; echo end", restartPolicy="Never", nodeSelector=on("other"))
    server.wait_for_log("write", "end")
    assert "of the node other" in node.manage("backup", "create", "--volumes", archive)

    server.restore(before_join)
    server.create_pod("read", "late", "cat file; echo end", restartPolicy="Never")
    wait_for_output(lambda: server.ask("get", "events"), "node other was in the cluster before", SECONDS)
    server.ask("delete", "pod", "read")
    block_until(lambda: "must join again" in (node.data_dir / "daemon.log").read_text(), timeout_seconds=SECONDS)
    assert "Node other has joined" in node.join(server)
    server.check_file("read-again", "late")
    assert not list(server.data_dir.glob("claims/*late*"))

    server.ask("delete", "node", "other")
    block_until(lambda: datadir.read_process_id(node.data_dir) is None, timeout_seconds=SECONDS)
    assert (node.data_dir / "joined/former-node.json").exists()
    shutil.rmtree(node.data_dir / "claims")
    assert "of the node other" in node.manage("backup", "restore", "--volumes-only", archive)
    assert "Node other has joined" in node.join(server)
    server.check_file("read-restored", "late")


def on(node):
    return {"kubernetes.io/hostname": node}


def write_late_binding_claim(host):
    """A file with the claim ``late``, which gets its volume when a pod uses it."""
    file = host.folder / "late.yaml"
    file.write_text("""
{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: late}, provisioner: podium.io/local,
 volumeBindingMode: WaitForFirstConsumer}
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: late},
 spec: {storageClassName: late, accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
""")
    return file


@pytest.mark.parametrize("release", [RELEASES[-1]], indirect=True)
def test_a_new_member_needs_the_release_of_its_cluster(hosts):
    server, member = hosts
    server.tree = CURRENT_TREE
    server.found_cluster()
    with pytest.raises(CommandFailed, match=r"a new member needs Podium .*upgrade this machine"):
        member.join(server, "--node-name", "other", control_plane=True)
    assert not (server.data_dir / "member.json").exists()
    member.tree = CURRENT_TREE
    assert "Member 2 votes" in member.join(server, "--node-name", "other", control_plane=True)
