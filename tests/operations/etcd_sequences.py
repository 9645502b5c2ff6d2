"""Plays a random sequence of the manual's procedures on a real etcd, and compares each step with a plain model.

The machines are data directories whose daemons run simulated nodes at the loopback address. A failed seed keeps its
files. A seed determines the procedures, but not their timing. Seeds that end in 4 or 9 encrypt the Secrets and remove
keys. To play other seeds than those of the tests::

    python -m tests.operations.etcd_sequences $(seq 4 30)
"""

import asyncio
import random
import shutil
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from itertools import count
from pathlib import Path

import pytest

from orchestrator.cli.errors import CommandError
from orchestrator.cli.remote.connection import ApiConnection
from orchestrator.client.kubeconfig import load_kubeconfig
from orchestrator.cluster.members.state_file import read_member_state
from orchestrator.daemon.encryption_key import read_key_record
from tests.e2e.daemon import CommandFailed
from tests.e2e.joining import wait_for_output
from tests.e2e.members import SECONDS, Members
from tests.store.etcd import run_etcd
from tests.store.etcd_stores import call_etcd, encode_key
from tests.support.polling import block_until

STEPS = 8
SECRETS = "/api/v1/namespaces/default/secrets"
UP = ("up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0")


class Site(Members):
    """The model has the node of each running machine, the Nodes that a restore has left, and the written names."""

    def __init__(self, folder, url, generator, *, on_etcd):
        super().__init__(folder)
        self.url, self.store, self.generator, self.on_etcd = url, f"--store=etcd{url[4:]}", generator, on_etcd
        self.names = (f"box{number}" for number in count(1))
        self.nodes, self.left_nodes, self.written = {next(self.names): "node-1"}, set(), set()
        self.saved = self.before_move = None

    @property
    def server(self):
        return next(iter(self.nodes))

    def list_possible_steps(self):
        size = len(self.nodes)
        weights = {
            "join": 3 - size,
            "remove": size > 1,
            "lose": size > (1 if self.on_etcd else 2),
            "move": 3 * (not self.on_etcd),
            "undo": 2 * bool(self.before_move and self.before_move[0].keys() <= self.nodes.keys()),
            "back_up": 1 if self.saved else 2,
            "restore": 2 * bool(self.saved),
            "recover": self.on_etcd or size > 1,
            "rotate": 1,
        }
        return [step for step, weight in weights.items() for _ in range(weight)]

    def list_start_options(self):
        return []

    def perform(self, step):
        print(f"{self.folder.name}: {step}", flush=True)
        getattr(self, f"_{step}")()
        for name in self.nodes:
            check = partial(self._matches_model, name)
            block_until(check, timeout_seconds=SECONDS, interval_seconds=1, retry_on=(AssertionError, CommandError))
            secret = self._request(name, "POST", SECRETS, {"metadata": {"generateName": f"{name}-"}})
            self.written.add(secret["metadata"]["name"])
        for log in self.folder.glob("*/daemon.log"):
            assert "actor crashed" not in log.read_text(), f"an actor has crashed: {log}"

    def _matches_model(self, name):
        members = {entry["member"] for entry in self._request(name, "GET", "/podium/v1/status")["members"]}
        assert (members or {1}) == set(map(self._read_number, self.nodes)), f"{name} has the members {members}"
        for path, expected in ("/api/v1/nodes", {*self.nodes.values(), *self.left_nodes}), (SECRETS, self.written):
            found = {item["metadata"]["name"] for item in self._request(name, "GET", path)["items"]}
            assert found == expected, f"{name} has {found} instead of {expected}"
        return True

    def _request(self, name, method, path, body=None):
        with closing(ApiConnection(load_kubeconfig(self.folder / name / "kubeconfig"), 60)) as connection:
            return connection.request(method, path, body=body)[1]

    def _read_number(self, name):
        state = read_member_state(self.folder / name)
        return state.member if state else 1

    def _run_on_all(self, *arguments):
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: self.manage(name, *arguments), self.nodes))

    def _start(self):
        self.manage(self.server, *UP, *self.list_start_options(), *[self.store] * self.on_etcd)

    def _join(self):
        """A former member comes back before a new machine joins."""
        name = min((node for node in self.left_nodes if node.startswith("box")), default="") or next(self.names)
        self.join(name, self.create_join_command(self.server, "--control-plane"))
        self.nodes[name] = name
        self.left_nodes.discard(name)

    def _remove(self, *, is_lost=False):
        name = self.generator.choice(list(self.nodes))
        del self.nodes[name]
        if is_lost:
            self.kill(name)
        self._remove_member(name)
        self.wait_until_stopped(name)

    def _remove_member(self, name):
        remove = partial(self.manage, self.server, "store", "member", "remove", str(self._read_number(name)))
        wait_for_output(remove, "member-", SECONDS)  # An election may be in progress.

    def _lose(self):
        self._remove(is_lost=True)

    def _move(self):
        self._run_on_all("down", "--keep-containers")
        keys = {"key": encode_key("podium/"), "range_end": encode_key("podium0")}
        asyncio.run(call_etcd(self.url, "kv/deleterange", keys))
        for name in self.nodes:
            self.manage(name, "store", "move", self.store)
        self._run_on_all("up", "--detach")
        self.on_etcd, self.before_move = True, (dict(self.nodes), set(self.left_nodes), set(self.written))

    def _undo(self):
        self._run_on_all("down", "--keep-containers")
        (self.nodes, self.left_nodes, self.written), self.before_move, self.on_etcd = self.before_move, None, False
        for name in self.nodes:
            wait_for_output(partial(self.manage, name, "store", "move", "--undo"), "is back", SECONDS)
        self._run_on_all("up", "--detach")

    def _back_up(self):
        name = self.generator.choice(list(self.nodes))
        self.manage(name, "backup", "create", "--unencrypted", str(self.folder / "archive"))
        self.saved = name, self.nodes[name], {*self.nodes.values(), *self.left_nodes}, set(self.written)

    def _restore(self):
        self._run_on_all("down")
        name, node, all_nodes, written = self.saved
        self.manage(name, "backup", "restore", "--force", str(self.folder / "archive"))
        self.manage(name, "up", "--detach")
        self.nodes, self.left_nodes, self.written = {name: node}, all_nodes - {node}, set(written)
        self.on_etcd, self.before_move = False, None

    def _recover(self):
        """On etcd, all machines are lost. On the built-in store, one member survives."""
        lost, server = list(self.nodes), self.server
        for name in lost:
            self.kill(name)
        if not self.on_etcd:
            self.manage(server, "store", "member", "recover", "--yes")
            self.manage(server, "up", "--detach")
            self.nodes = {server: self.nodes[server]}
            return
        name = next(self.names)
        (self.folder / name).mkdir(0o700)
        shutil.copytree(self.folder / server / "pki", self.folder / name / "pki")
        self.manage(name, *UP, *self.list_start_options(), self.store)
        if read_member_state(self.folder / server):
            self.nodes = {name: f"node-{self._read_number(name)}-1"}
            for member in lost:
                self._remove_member(member)
        else:
            self.nodes, self.left_nodes = {name: "node-1"}, {*self.left_nodes, self.nodes[server]} - {"node-1"}

    def _rotate(self):
        rotate = partial(self.manage, self.server, "certificate", "rotate", "service-account")
        rotate()
        rotate("--finish", "--force")
        files = [self.folder / name / "pki/tokens.key" for name in self.nodes]
        block_until(lambda: len({file.read_text() for file in files}) == 1, timeout_seconds=SECONDS, interval_seconds=1)


class EncryptedSite(Site):
    """One machine with encrypted Secrets, whose operator removes each key that has been replaced."""

    has_key_of_old_log = True

    def list_possible_steps(self):
        return [step for step in super().list_possible_steps() if step != "join"] + ["remove_key"] * 2 * self.on_etcd

    def list_start_options(self):
        config = self.folder / "podium.yaml"
        config.write_text(f"encryptionKeys: {read_key_record(self.folder / self.server) or self.folder / 'keys'}")
        return [f"--config={config}"]

    def _remove_key(self):
        keys = Path(read_key_record(self.folder / self.server))
        self.manage(self.server, "store", "rotate", str(keys))
        self.manage(self.server, "store", "encrypt")
        keys.write_text(keys.read_text().split()[0])
        self.has_key_of_old_log = False
        self._run_on_all("down", "--keep-containers")
        self._run_on_all("up", "--detach")

    def _move(self):
        super()._move()
        self.has_key_of_old_log = True

    def _undo(self):
        if self.has_key_of_old_log:
            super()._undo()
            return
        self._run_on_all("down", "--keep-containers")
        with pytest.raises(CommandFailed, match="nothing was undone"):
            self.manage(self.server, "store", "move", "--undo")
        self._run_on_all("up", "--detach")


@contextmanager
def start_site(folder, seed, *, on_etcd, is_encrypted=False):
    with run_etcd(folder / "etcd") as url:
        site = (EncryptedSite if is_encrypted else Site)(folder, url, random.Random(seed), on_etcd=on_etcd)
        try:
            site.perform("start")
            yield site
        finally:
            for record in list(folder.glob("*/process.json")):
                site.kill(record.parent)


def run_seed(seed: int) -> None:
    folder = Path(tempfile.mkdtemp(prefix=f"podium-etcd-{seed}-"))
    with start_site(folder, seed, on_etcd=seed % 2 == 0, is_encrypted=seed % 5 == 4) as site:
        for _ in range(STEPS):
            site.perform(site.generator.choice(site.list_possible_steps()))
    shutil.rmtree(folder)
    print(f"passed {seed}", flush=True)


if __name__ == "__main__":
    for argument in sys.argv[1:]:
        run_seed(int(argument))
