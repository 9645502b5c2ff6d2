"""Members on a real etcd: who may join, and the upgrade of daemons that share an etcd by a copy of their keys."""

import base64
import json
import shutil
import urllib.request

import pytest

from orchestrator.cli.remote.connection import ApiConnection, ApiError
from orchestrator.client.kubeconfig import ClusterAccess
from orchestrator.client.nodes.joining import MEMBERS_PATH
from orchestrator.daemon import datadir
from orchestrator.version import __version__
from tests.e2e.daemon import CommandFailed
from tests.e2e.joining import wait_for_output
from tests.e2e.members import SECONDS, Members
from tests.e2e.releases import extract_release, run_python
from tests.store.etcd import run_etcd
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
OUTDATED = "missed a rotation.*token create --control-plane"


class EtcdMembers(Members):
    def __init__(self, folder, url, release):
        super().__init__(folder)
        self.url, self.release = url, release
        self.start = ("up", "-d", "--runtime=simulated", "--listen=127.0.0.1:0", f"--store=etcd{url[4:]}")

    def manage_old(self, name, *arguments):
        return run_python(self.release, "-m", "orchestrator.cli.main", *arguments, "--data-dir", self.folder / name)

    def follow_old_guide(self):
        self.manage_old("first", *self.start)
        shutil.copytree(self.folder / "first" / "pki", self.folder / "second" / "pki")
        self.manage_old("second", *self.start, "--nodes=0")

    def upgrade(self, name):
        self.manage(name, "down", "--keep-containers")
        self.manage(name, "up", "--detach")

    def read_key(self, name, key):
        return (self.folder / name / "pki" / f"{key}.key").read_text()

    def connect(self, name, token):
        authority = (self.folder / name / "pki" / "ca.crt").read_bytes()
        return ApiConnection(
            ClusterAccess(datadir.read_record(self.folder / name).url, authority=authority, token=token), 60
        )

    def dump_etcd(self):
        body = json.dumps({"key": "AA==", "range_end": "AA=="}).encode()
        with urllib.request.urlopen(f"{self.url}/v3/kv/range", data=body) as response:
            return {
                base64.b64decode(kv["key"]): base64.b64decode(kv.get("value", "")) for kv in json.load(response)["kvs"]
            }

    def list_leaders(self, name):
        leases = ("get", "leases", "-n", "kube-system", "kube-scheduler", "kube-controller-manager")
        return sorted(self.ask(name, *leases, "-o", "jsonpath={.items[*].spec.holderIdentity}").split())

    def check_rollout(self, through, name):
        self.ask(through, "create", "deployment", name, "--image=web", "--replicas=2")
        wait_for_output(lambda: self.ask(through, "get", "deployment", name), "2/2", SECONDS)


@pytest.fixture(scope="module")
def release(tmp_path_factory):
    return extract_release("5d350f43", tmp_path_factory.mktemp("release"))


@pytest.fixture
def daemons(tmp_path, release, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with run_etcd(tmp_path / "etcd") as url:
        daemons = EtcdMembers(tmp_path, url, release)
        try:
            yield daemons
        finally:
            for name in ("first", "second", "third"):
                daemons.kill(name)


def test_a_member_joins_shares_the_leadership_and_is_removed_when_lost(daemons):
    daemons.manage("first", *daemons.start)
    command = daemons.create_join_command("first", "--control-plane")
    assert "member 2" in daemons.join("second", command)
    assert "is up already" in daemons.join("second", command)
    block_until(
        lambda: daemons.list_leaders("second") == ["podium-1", "podium-2"], timeout_seconds=SECONDS, interval_seconds=1
    )
    status = daemons.manage("second", "status")
    assert "2 members on etcd" in status
    assert datadir.read_record(daemons.folder / "first").url in status

    stored = b"".join(daemons.dump_etcd().values())
    token_secret = command[command.index("--token") + 1].partition(".")[2]
    keys = [daemons.read_key("first", key) for key in ("ca", "front-proxy-ca", "tokens", "admin")]
    for secret in (token_secret, *keys, *(key.splitlines()[2] for key in keys)):
        assert secret.encode() not in stored
        assert base64.b64encode(secret.encode()) not in stored

    daemons.kill("first")
    assert "revoke the etcd credentials of member 1" in daemons.manage("second", "store", "member", "remove", "1")
    daemons.check_rollout("second", "web")
    with pytest.raises(CommandFailed, match="member 1 was removed"):
        daemons.manage("first", "up", "--detach")
    with pytest.raises(CommandFailed, match="the last member"):
        daemons.manage("second", "store", "member", "remove", "2")


def test_a_token_admits_no_machine_that_has_not_written_to_the_clusters_etcd(daemons, tmp_path):
    daemons.manage("first", *daemons.start)
    command = daemons.create_join_command("first", "--control-plane")
    connection = daemons.connect("first", command[command.index("--token") + 1])
    for proof, code in ("", 428), ("unwritten", 409):
        with pytest.raises(ApiError) as caught:
            connection.request(
                "POST", MEMBERS_PATH, body={"address": "tcp://127.0.0.1:1", "release": __version__, "etcdProof": proof}
            )
        assert caught.value.code == code
    connection.close()
    command += ["--config", str(tmp_path / "other.yaml")]
    with run_etcd(tmp_path / "other") as other_url:
        (tmp_path / "other.yaml").write_text(f"store: etcd{other_url[4:]}")
        with pytest.raises(CommandFailed, match="another etcd"):
            daemons.join("second", command)
    with pytest.raises(CommandFailed, match="cannot write to etcd://"):
        daemons.join("second", command)
    assert not (tmp_path / "second" / "pki").exists()
    assert not (tmp_path / "first" / "member.json").exists()


def test_daemons_of_the_old_guide_become_members_and_share_rotated_keys(daemons):
    daemons.follow_old_guide()
    readable_command = daemons.create_join_command("first", "--control-plane")
    daemons.manage_old("first", "certificate", "rotate", "service-account")
    for name in ("second", "first"):
        daemons.upgrade(name)
        daemons.check_rollout(name, f"after-{name}")
    assert daemons.list_members("first") == ["1", "2"]
    assert daemons.ask("second", "get", "nodes", "-o", "name").split() == ["node/node-1"]
    old_key = daemons.read_key("second", "tokens")
    daemons.manage("first", "certificate", "rotate", "service-account", "--finish", "--force")
    block_until(lambda: daemons.read_key("second", "tokens") != old_key, timeout_seconds=SECONDS)
    with pytest.raises(CommandFailed, match="does not know this token"):
        daemons.join("third", readable_command)


@pytest.mark.parametrize("order", [("first", "second"), ("second", "first")], ids="-".join)
@pytest.mark.parametrize(("rotation", "key"), [("authority", "ca"), ("service-account", "tokens")])
def test_an_upgrade_revives_no_retired_key(daemons, rotation, key, order):
    daemons.follow_old_guide()
    daemons.manage_old("first", "certificate", "rotate", rotation)
    daemons.manage_old("first", "certificate", "rotate", rotation, "--finish", "--force")
    current_key = daemons.read_key("first", key)
    assert current_key != daemons.read_key("second", key)
    # Only the first daemon knows that the token key is retired. After its upgrade, it passes the new key on.
    is_refused = (key, order[0]) != ("tokens", "second")
    for name in order:
        if name == "second" and is_refused:
            with pytest.raises(CommandFailed, match=OUTDATED):
                daemons.upgrade(name)
        else:
            daemons.upgrade(name)
    if is_refused:
        daemons.join("second", daemons.create_join_command("first", "--control-plane"))
    block_until(lambda: daemons.read_key("second", key) == current_key, timeout_seconds=SECONDS)
    for name in order:
        keyring = json.loads((daemons.folder / name / "pki" / "keyring.json").read_text())
        assert [entry["key"] for entry in keyring["entries"][key]] == [current_key]
    assert len(daemons.list_members("second")) == 2


def test_a_running_member_stops_when_it_learns_that_its_authority_is_retired(daemons):
    daemons.follow_old_guide()
    daemons.upgrade("second")
    daemons.manage_old("first", "certificate", "rotate", "authority")
    daemons.manage_old("first", "certificate", "rotate", "authority", "--finish", "--force")
    daemons.upgrade("first")
    daemons.wait_until_stopped("second")
    with pytest.raises(CommandFailed, match=OUTDATED):
        daemons.manage("second", "status")
    daemons.join("second", daemons.create_join_command("first", "--control-plane"))
    assert daemons.read_key("second", "ca") == daemons.read_key("first", "ca")


def test_members_that_start_together_found_one_cluster(daemons):
    try:
        daemons.manage("trio", *daemons.start, "--members=3", "--nodes=3")
        assert daemons.list_members("trio") == ["1", "2", "3"]
        daemons.check_rollout("trio", "web")
    finally:
        for number in (1, 2, 3):
            daemons.kill(f"trio/member-{number}")
