"""Daemons that are the members of one control plane."""

import os
import signal

import pytest

from orchestrator.daemon import datadir
from tests.e2e.daemon import COMMAND, run_command
from tests.support.polling import block_until

SECONDS = 120


class Members:
    """Daemons by the names of their data directories. ``first`` founds the cluster."""

    def __init__(self, folder):
        self.folder = folder

    def manage(self, name, *arguments):
        return self.ask(name, *arguments, "--data-dir", str(self.folder / name))

    def ask(self, name, *arguments):
        environment = {**os.environ, "HOME": str(self.folder), "KUBECONFIG": str(self.folder / name / "kubeconfig")}
        return run_command([*COMMAND, *arguments], environment, 2 * SECONDS)

    def create_join_command(self, through, *options):
        return self.ask(through, "token", "create", *options).splitlines()[0].split()[1:]

    def join(self, name, command, node_name=""):
        return self.manage(name, *command, "--detach", "--runtime", "simulated", "--node-name", node_name or name)

    def list_members(self, name):
        return [line.split()[0] for line in self.manage(name, "store", "member", "list").splitlines()]

    def wait_until_stopped(self, name):
        block_until(lambda: datadir.read_process_id(self.folder / name) is None, timeout_seconds=SECONDS)

    def kill(self, name):
        if pid := datadir.read_process_id(self.folder / name):
            os.kill(pid, signal.SIGKILL)
            self.wait_until_stopped(name)


@pytest.fixture
def members(tmp_path):
    members = Members(tmp_path)
    try:
        members.manage("first", "up", "--detach", "--runtime", "simulated", "--listen", "127.0.0.1:0")
        members.ask("first", "create", "configmap", "early")
        yield members
    finally:
        for directory in tmp_path.iterdir():
            members.kill(directory.name)
