"""Real databases that go back to an earlier state: ``back_up`` takes that state, and ``restore`` returns to it."""

import os
import shutil
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager
from pathlib import Path

from actors.durable.etcd import EtcdStore
from orchestrator.cluster.host.ports import find_free_ports
from tests.actors.durable.postgres import USER, find_binary, run_postgres
from tests.store.etcd import run_etcd


class LaggingStandby:
    """The standby gets nothing after its base backup, and then takes the place of the primary."""

    def __init__(self, folder, url):
        self._folder, self._url = folder, url

    def create_store(self, lease_seconds):
        from actors.durable.postgres import PostgresStore

        return PostgresStore(self._url, lease_seconds=lease_seconds)

    def _run(self, program, *arguments):
        user = {"user": USER} if os.getuid() == 0 else {}
        command = [find_binary(program), *arguments]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL, cwd=self._folder, **user)

    def back_up(self):
        self._run("pg_basebackup", "-Dstandby", f"-h{self._folder}", "-Utest", "--checkpoint=fast", "--no-sync")
        (self._folder / "standby" / "standby.signal").touch()

    def restore(self):
        self._run("pg_ctl", "-Ddata", "-w", "-mimmediate", "stop")
        shutil.rmtree(self._folder / "data")
        (self._folder / "standby").rename(self._folder / "data")
        options = f"-k {self._folder} -c listen_addresses='' -c fsync=off"
        self._run("pg_ctl", "-Ddata", "-w", "-llog", "-o", options, "start")
        self._run("pg_ctl", "-Ddata", "-w", "promote")


class EtcdSnapshot:
    """The restored member has the address of the first one."""

    def __init__(self, folder, stack):
        self._folder, self._stack = folder, stack
        self._ports = find_free_ports(3)
        self._url = stack.enter_context(run_etcd(folder / "first", ports=self._ports))

    def create_store(self, lease_seconds):
        return EtcdStore(self._url, lease_seconds=lease_seconds)

    def _run(self, program, *arguments):
        subprocess.run([program, *arguments], check=True, capture_output=True, cwd=self._folder)

    def back_up(self):
        self._run("etcdctl", f"--endpoints={self._url}", "snapshot", "save", "snapshot")

    def restore(self):
        self._stack.close()
        peer = f"http://127.0.0.1:{self._ports[0]}"
        options = "--name=second", f"--initial-cluster=second={peer}", f"--initial-advertise-peer-urls={peer}"
        self._run(
            shutil.which("etcdutl") or "etcdctl", "snapshot", "restore", "snapshot", "--data-dir=second", *options
        )
        self._stack.enter_context(run_etcd(self._folder / "second", ports=self._ports))


@contextmanager
def run_database(name):
    with tempfile.TemporaryDirectory() as text, ExitStack() as stack:
        folder = Path(text)
        if name == "etcd":
            yield EtcdSnapshot(folder, stack)
        else:
            yield LaggingStandby(folder, stack.enter_context(run_postgres(folder)))
