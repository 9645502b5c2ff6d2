"""Encrypted Secrets on a real etcd, in a new cluster and after an upgrade."""

import asyncio
import json
import re
import threading
import urllib.request
from base64 import b64decode, b64encode
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from itertools import count

import pytest

from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.client.kubeconfig import load_kubeconfig
from tests.e2e.daemon import CommandFailed
from tests.e2e.members import Members
from tests.e2e.releases import extract_release, run_python
from tests.store.etcd import run_etcd
from tests.store.etcd_stores import call_etcd

pytestmark = [pytest.mark.nightly, pytest.mark.e2e]
NAMES = ("first", "second", "third")
SECRETS = "/api/v1/namespaces/default/secrets"
VALUE = b64encode(b"a-long-example-value").decode()
UP = ("up", "--listen", "127.0.0.1:0")


class Site(Members):
    """Each daemon has its own key file."""

    def __init__(self, folder, url):
        super().__init__(folder)
        self.url, self.written = url, set()

    def configure(self, name):
        config = self.folder / f"{name}.yaml"
        config.write_text(f"store: etcd{self.url[4:]}\nencryptionKeys: {self.folder / name}.keys")
        return "--detach", "--runtime", "simulated", "--config", str(config)

    def request(self, name, method, body=None):
        with closing(ApiConnection(load_kubeconfig(self.folder / name / "kubeconfig"), 60)) as connection:
            return connection.request(method, SECRETS, body=body)[1]

    def write(self, name, secret):
        self.request(name, "POST", {"metadata": {"name": secret}, "data": {"password": VALUE}})
        self.written.add(secret)

    def read_names(self, name):
        items = self.request(name, "GET")["items"]
        return {item["metadata"]["name"] for item in items if item["data"] == {"password": VALUE}}

    @contextmanager
    def keep_writing(self, prefix, *tolerated_errors):
        def write():
            for number in count():
                if done.wait(0.5):
                    return
                with suppress(*tolerated_errors):
                    self.write(NAMES[number % 3], f"{prefix}-{number}")

        with ThreadPoolExecutor() as pool:
            done = threading.Event()
            writer = pool.submit(write)
            try:
                yield
            finally:
                done.set()
            writer.result()

    def share_newest_key(self):
        for name in NAMES[1:]:
            with (self.folder / f"{name}.keys").open("a") as file:
                print((self.folder / "first.keys").read_text().split()[0], file=file)

    def encrypt_and_compact(self):
        revision = re.search(r"etcdctl compact\D*(\d+)", self.manage("first", "store", "encrypt"))[1]
        asyncio.run(call_etcd(self.url, "kv/compaction", {"revision": revision, "physical": True}))
        asyncio.run(call_etcd(self.url, "maintenance/defragment", {}))

    def snapshot_has_plaintext(self):
        with urllib.request.urlopen(f"{self.url}/v3/maintenance/snapshot", data=b"{}") as response:
            return VALUE.encode() in b"".join(b64decode(json.loads(line)["result"]["blob"]) for line in response)


@pytest.fixture
def site(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path))
    with run_etcd(tmp_path / "etcd") as url:
        site = Site(tmp_path, url)
        try:
            yield site
        finally:
            for record in list(tmp_path.glob("*/process.json")):
                site.kill(record.parent)


def test_a_new_cluster_is_encrypted_and_is_recovered_only_with_its_key_file(site, tmp_path):
    site.manage("first", *UP, *site.configure("first"))
    site.write("first", "early")
    assert not site.snapshot_has_plaintext()
    site.manage("first", "down")
    site.manage("first", "backup", "create", "--unencrypted", str(tmp_path / "archive"))
    (tmp_path / "second").mkdir()
    (tmp_path / "first/pki").rename(tmp_path / "second/pki")
    site.manage("first", "reset", "--yes")
    with pytest.raises(CommandFailed, match=r"second\.keys does not have that key"):
        site.manage("second", *UP, *site.configure("second"))
    assert not (tmp_path / "second.keys").exists()
    site.manage("second", *UP, *site.configure("first"))
    assert "the key of the Secrets is now in" in site.manage("third", "backup", "restore", str(tmp_path / "archive"))
    site.manage("third", "up", "--detach")
    assert site.read_names("second") == site.read_names("third") == {"early"}


def test_a_joining_member_receives_the_key(site, tmp_path):
    site.manage("first", *UP, *site.configure("first"))
    site.write("first", "early")
    site.manage("first", "store", "rotate", str(tmp_path / "second.keys"))
    own_key = (tmp_path / "second.keys").read_text()
    for name, options in ("second", site.configure("second")), ("third", ("--detach", "--runtime", "simulated")):
        output = site.manage(name, *site.create_join_command("first", "--control-plane"), "--node-name", name, *options)
        assert "the key of the Secrets is now in" in output
        site.write(name, name)
    assert (tmp_path / "second.keys").read_text() == own_key + (tmp_path / "first.keys").read_text()
    site.manage("third", "down")
    site.manage("third", "backup", "create", "--unencrypted", str(tmp_path / "archive"))
    site.manage("third", "up", "--detach")
    assert all(site.read_names(name) == site.written for name in NAMES)
    assert not site.snapshot_has_plaintext()
    site.manage("third", "down")
    assert "store.keys stays, because those Secrets may need it" in site.manage("third", "reset", "--yes")
    assert (tmp_path / "third/store.keys").exists()


def test_upgraded_members_encrypt_rotate_and_decrypt_under_writes(site, tmp_path, tmp_path_factory):
    release = extract_release("f8f20230", tmp_path_factory.mktemp("release"))

    def manage_old(name, *arguments):
        run_python(release, "-m", "orchestrator.cli.main", *arguments, "--data-dir", tmp_path / name)

    manage_old("first", *UP, *site.configure("first"))
    for name in NAMES[1:]:
        manage_old(
            name, *site.create_join_command("first", "--control-plane"), "--node-name", name, *site.configure(name)
        )
    site.write("first", "early")
    manage_old("first", "backup", "create", tmp_path / "archive")
    for command in ("down", "--keep-containers"), ("up", "--detach"):
        for name in NAMES:
            site.manage(name, *command)
    assert "plaintext" in site.manage("second", "status")
    with pytest.raises(CommandFailed, match="is missing at member"):
        site.manage("first", "store", "encrypt")
    assert site.snapshot_has_plaintext()

    with site.keep_writing("encrypt"):
        for _ in range(2):
            site.share_newest_key()
            site.encrypt_and_compact()
            assert not site.snapshot_has_plaintext()
            site.manage("first", "store", "rotate", str(tmp_path / "first.keys"))
    assert "plaintext" not in site.manage("second", "status")
    assert all(site.read_names(name) >= site.written for name in NAMES)

    site.manage("first", "store", "encrypt", "--undo")
    for name in NAMES:
        site.kill(name)
        assert "actor crashed" not in (tmp_path / name / "daemon.log").read_text()
    site.manage("third", "up", "--detach")
    assert site.read_names("third") >= site.written
    site.kill("third")
    site.manage("copy", "backup", "restore", str(tmp_path / "archive"))
    site.manage("copy", "up", "--detach")
    assert site.read_names("copy") == {"early"}
