"""``podium store move``, and the daemons that an etcd accepts."""

import asyncio
import json
import os
import re
import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

import pytest

from orchestrator.cli.main import main
from orchestrator.store.etcd_backend.moving import EtcdMove
from tests.e2e.binaries import skip_unavailable
from tests.e2e.daemon import COMMAND, CommandFailed, run_command
from tests.e2e.joining import wait_for_output
from tests.e2e.members import Members
from tests.e2e.releases import extract_release, run_python
from tests.store.etcd import run_etcd
from tests.store.etcd_stores import call_etcd, encode_key

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
UP = ("up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0")
DOWN = ("down", "--keep-containers")


class Site(Members):
    def __init__(self, folder, url):
        super().__init__(folder)
        self.url, self.store = url, ("--store", url.replace("http", "etcd"))
        self.move = ("store", "move", *self.store)

    def expect_refusal(self, reason, name, *arguments):
        with pytest.raises(CommandFailed, match=reason):
            self.manage(name, *arguments)

    def list_uids(self, name):
        items = json.loads(self.ask(name, "get", "configmaps,nodes,secrets", "-o", "json"))["items"]
        return {item["metadata"]["name"]: item["metadata"]["uid"] for item in items}

    def write(self, name, config_map):
        """Returns the revision of the write."""
        return int(self.ask(name, "create", "configmap", config_map, "-o", "jsonpath={.metadata.resourceVersion}"))

    def watch_from(self, name, revision):
        return self.ask(name, "get", "--raw", f"/api/v1/configmaps?watch=1&timeoutSeconds=2&resourceVersion={revision}")

    def call_etcd(self, path, **fields):
        asyncio.run(call_etcd(self.url, path, {name: encode_key(text) for name, text in fields.items()}))


@pytest.fixture
def site(tmp_path, request):
    with run_etcd(tmp_path / "etcd", *getattr(request, "param", ())) as url:
        site = Site(tmp_path, url)
        try:
            yield site
        finally:
            for record in list(tmp_path.rglob("process.json")):
                site.kill(record.parent)


def test_a_killed_cluster_moves_and_goes_back_with_rising_revisions(site):
    site.manage("first", *UP)
    before, uids = site.write("first", "before"), site.list_uids("first")
    site.expect_refusal("--keep-containers", "first", *site.move)
    site.kill("first")
    for _ in range(2):
        assert "loses all later writes" in site.manage("first", *site.move)
    site.expect_refusal("--undo", "first", *UP, "--forget-options")
    site.manage("first", "up", "--detach")
    assert site.list_uids("first") == uids
    assert '"code":410' in site.watch_from("first", before)
    assert '"incarnation": 1' in site.manage("first", "status", "-o", "json")
    after = site.write("first", "after")
    site.manage("first", *DOWN)
    site.expect_refusal("already", "first", *site.move)

    site.manage("first", "store", "move", "--undo")
    shutil.copytree(site.folder / "first/pki", site.folder / "second/pki")
    site.expect_refusal("has gone back", "second", *UP, *site.store)
    site.manage("first", "up", "--detach")
    assert site.list_uids("first") == uids
    assert before < after < site.write("first", "again")
    assert '"code":410' in site.watch_from("first", after)
    site.manage("first", *DOWN)
    site.expect_refusal("holds a cluster already", "first", *site.move)


def test_an_undo_leaves_the_copy_in_etcd_usable_unless_the_old_log_opens(site):
    keys, config, log = site.folder / "keys", site.folder / "podium.yaml", site.folder / "first/store/moved.sqlite"
    config.write_text(f"encryptionKeys: {keys}")
    site.manage("first", *UP, "--config", str(config))
    site.ask("first", "create", "secret", "generic", "db", "--from-literal", "password=example")
    uids, old_key = site.list_uids("first"), keys.read_text()
    for command in DOWN, site.move, ("up", "--detach"), ("store", "rotate", str(keys)), ("store", "encrypt"):
        site.manage("first", *command)
    new_key = keys.read_text().removesuffix(old_key)
    keys.write_text(old_key + new_key)
    site.expect_refusal("is retired", "first", "store", "encrypt")
    keys.write_text(new_key)
    site.manage("first", *DOWN)
    for flags in (), ("--force",):
        site.expect_refusal("does not open: .* is encrypted with key", "first", "store", "move", "--undo", *flags)
    log.rename(site.folder / "log")
    site.expect_refusal("is gone", "first", "store", "move", "--undo")
    (site.folder / "log").rename(log)
    site.manage("first", "up", "--detach")
    assert site.list_uids("first") == uids
    keys.write_text(new_key + old_key)
    for command in DOWN, ("store", "move", "--undo"), ("up", "--detach"):
        site.manage("first", *command)
    assert site.list_uids("first") == uids


def test_neither_copy_starts_after_an_interruption_until_the_move_is_repeated(site, monkeypatch):
    site.manage("first", *UP)
    site.write("first", "last")
    uids, put_value = site.list_uids("first"), EtcdMove._put_value
    site.manage("first", *DOWN)

    async def fail_at_last_object(move, value, ttl_seconds):
        if value.key.endswith("/last"):
            raise OSError("interrupted")
        await put_value(move, value, ttl_seconds)

    monkeypatch.setattr(EtcdMove, "_put_value", fail_at_last_object)
    assert main([*site.move, "--data-dir", str(site.folder / "first")]) == 1
    site.expect_refusal("is incomplete", "first", "up", "--detach")
    site.expect_refusal("set the log", "first", *UP, "--forget-options")
    site.manage("first", *site.move)
    site.manage("first", "up", "--detach")
    assert site.list_uids("first") == uids


def test_members_move_with_the_writes_that_a_stopped_member_has_missed_and_go_back(site):
    names = ("first", "second", "third")
    site.manage("first", *UP)
    site.join("worker", site.create_join_command("first"))
    for name in names[1:]:
        site.join(name, site.create_join_command("first", "--control-plane"))
    site.manage("first", *DOWN)
    site.write("second", "missed")
    uids = site.list_uids("second")
    assert "at these members too: 2, 3" in site.manage("first", *site.move)
    site.expect_refusal("is incomplete", "first", "up", "--detach")
    for command in (DOWN, site.move):
        for name in names[1:]:
            site.manage(name, *command)
    for name in names:
        site.manage(name, "up", "--detach")
        assert site.list_members(name) == ["1", "2", "3"]
        assert site.list_uids(name) == uids
    for node in ("node-1", "second", "third"):
        site.ask("first", "cordon", node)
    site.ask("first", "run", "late", "--image", "app")
    site.ask("first", "wait", "pod/late", "--for", "condition=Ready", "--timeout", "120s")
    after = site.write("first", "after")

    site.manage("first", *DOWN)
    site.expect_refusal("still run", "first", "store", "move", "--undo")
    for name in names[1:]:
        site.manage(name, *DOWN)
    for name in names:
        wait_for_output(partial(site.manage, name, "store", "move", "--undo"), "is back", 60)
    with ThreadPoolExecutor() as pool:
        list(pool.map(lambda name: site.manage(name, "up", "--detach"), names))
    assert all(site.list_uids(name) == uids for name in names)
    assert site.write("first", "again") > after


def test_a_group_on_one_machine_moves_with_one_command(site):
    site.manage("group", *UP, "--members", "3", "--nodes", "3")
    site.write("group", "early")
    uids = site.list_uids("group")
    site.manage("group", *DOWN)
    assert "moved the cluster" in site.manage("group", *site.move)
    assert "3 members" in site.manage("group", "up", "--detach")
    assert site.list_uids("group") == uids
    site.manage("group", *DOWN)
    assert "remain in etcd://" in site.manage("group", "reset", "--yes")


@pytest.mark.parametrize("flags", [(), ("--allow-unencrypted",)], ids=["encrypted", "plaintext"])
def test_an_encrypted_cluster_moves_in_plaintext_only_with_consent(site, flags):
    config, other_config = site.folder / "config.yaml", site.folder / "other.yaml"
    config.write_text("encryptionKeys: keys")
    other_config.write_text(f"store: {site.store[1]}")
    site.manage("first", *UP, "--config", str(config))
    site.ask("first", "create", "secret", "generic", "password", "--from-literal", "a=b")
    site.manage("first", *DOWN)
    site.expect_refusal("lacks its settings encryptionKeys", "first", "store", "move", "--config", str(other_config))
    config.write_text("nodes: 1")
    site.expect_refusal("does not cover etcd", "first", *site.move)
    config.write_text("encryptionKeys: keys")
    site.manage("first", *site.move, *flags)
    assert any(b"Yg==" in path.read_bytes() for path in site.folder.glob("etcd/member/wal/*.wal")) == bool(flags)
    site.manage("first", "up", "--detach")
    assert ("plaintext" in site.manage("first", "status")) == bool(flags)
    assert site.ask("first", "get", "secret", "password", "-o", "jsonpath={.data.a}").strip() == "Yg=="


def test_an_etcd_of_the_last_release_accepts_only_its_own_cluster(site, tmp_path_factory):
    release = extract_release("5d350f43", tmp_path_factory.mktemp("release"))
    run_python(release, "-m", "orchestrator.cli.main", *UP, *site.store, "--data-dir", site.folder / "first")
    site.write("first", "early")
    uids = site.list_uids("first")
    site.expect_refusal("token create --control-plane", "stranger", *UP, *site.store)
    site.manage("first", *DOWN)
    site.manage("first", "up", "--detach")
    site.manage("first", *DOWN)
    shutil.copytree(site.folder / "first/pki", site.folder / "second/pki")
    assert "remain in etcd://" in site.manage("first", "reset", "--yes")
    site.manage("second", *UP, *site.store)
    assert site.list_uids("second") == uids
    site.manage("second", *DOWN)

    site.call_etcd("kv/put", key="podium/members/founder", value="none")
    site.manage("stranger", *UP, *site.store)
    assert site.list_uids("stranger") == uids
    site.expect_refusal("holds another cluster", "first", *UP, *site.store)
    site.manage("stranger", *DOWN)
    site.call_etcd("kv/deleterange", key="podium/", range_end="podium0")
    site.expect_refusal("does not hold the cluster", "stranger", "up", "--detach")


@pytest.mark.parametrize("size", [1_700_000, 2_500_000], ids=["limit of etcd", "limit of gRPC"])
def test_a_move_changes_nothing_if_an_object_is_too_large(site, size):
    header = {"apiVersion": "apps/v1", "kind": "ControllerRevision", "metadata": {"name": "large"}, "revision": 1}
    (site.folder / "large.json").write_text(json.dumps(header | {"data": {"text": "a" * size}}))
    site.manage("first", *UP)
    site.ask("first", "create", "-f", str(site.folder / "large.json"))
    site.manage("first", *DOWN)
    site.expect_refusal("default/large.*--max-request-bytes", "first", *site.move)
    site.manage("first", "up", "--detach")
    site.ask("first", "delete", "controllerrevision", "large")
    site.manage("first", *DOWN)
    assert "moved the cluster" in site.manage("first", *site.move)


def test_a_reset_keeps_the_key_that_a_restore_has_put_into_the_data_directory(site):
    config, archive = site.folder / "config.yaml", str(site.folder / "backup.tar.gz")
    config.write_text("encryptionKeys: keys")
    site.manage("first", *UP, "--config", str(config))
    site.manage("first", "backup", "create", "--unencrypted", archive)
    site.manage("first", *DOWN)
    key = (site.folder / "keys").read_text()
    (site.folder / "keys").unlink()
    site.manage("second", "backup", "restore", archive)
    site.manage("second", "up", "--detach")
    site.manage("second", *DOWN)
    site.manage("second", *site.move)
    output = site.manage("second", "reset", "--yes")
    [kept] = (site.folder / "second").rglob("*keys")
    assert kept.read_text() == key
    assert f"the encryption key {kept} stays" in output


@pytest.mark.parametrize("site", [["--quota-backend-bytes=500000"]], indirect=True, ids=["small quota"])
def test_a_move_changes_nothing_if_the_state_exceeds_the_quota(site):
    if asyncio.run(call_etcd(site.url, "maintenance/status", {}))["version"].startswith(("3.4.", "3.5.")):
        pytest.skip("etcd reports its quota since version 3.6")
    (site.folder / "text").write_text("a" * 600_000)
    site.manage("first", *UP)
    site.ask("first", "create", "configmap", "large", "--from-file", str(site.folder / "text"))
    site.manage("first", *DOWN)
    site.expect_refusal("of its 500,000 bytes; raise --quota-backend-bytes", "first", *site.move)
    site.manage("first", "up", "--detach")
    assert "large" in site.list_uids("first")


@pytest.mark.parametrize("on_etcd", [False, True], ids=["built-in", "etcd"])
def test_the_runbook_rolls_an_upgrade_back(site, on_etcd):
    def follow(heading):
        text = (Path(__file__).parents[2] / "docs/guides/runbook.md").read_text().partition(f"# {heading}\n")[2]
        script = f'podium() {{ {shlex.join(COMMAND)} "$@"; }}\n' + re.search("(?s)```sh(.*?)```", text)[1]
        environment = {"PATH": os.environ["PATH"], "HOME": str(site.folder), "ETCDCTL_ENDPOINTS": site.url}
        run_command(["sh", "-ec", script], environment, 600)

    if on_etcd and not shutil.which("etcdctl"):
        skip_unavailable("etcdctl is not installed")
    site.manage(".podium", *UP, *(site.store if on_etcd else ()))
    site.write(".podium", "before")
    uids = site.list_uids(".podium")
    follow("Upgrade")
    site.manage(".podium", "up", "--detach")
    undone = site.write(".podium", "undone")
    follow("Roll back on etcd" if on_etcd else "Roll back")
    assert site.list_uids(".podium") == uids
    assert site.write(".podium", "after") > undone
    assert json.loads(site.manage(".podium", "status", "-o", "json"))["onEtcd"] == on_etcd
