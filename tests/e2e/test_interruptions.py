"""Commands that are killed at each of their steps: ``status`` tells the truth, and repeating them finishes the work."""

import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from orchestrator.daemon.datadir import read_process_id, read_record
from tests.e2e.daemon import COMMAND
from tests.e2e.machines import create_machines
from tests.support.polling import block_until

pytestmark = [pytest.mark.nightly, pytest.mark.e2e, pytest.mark.timeout(2400)]
UP = "up --detach --runtime simulated --nodes 3"


class Home:
    """Runs commands on a machine, for the default cluster of a home directory."""

    def __init__(self, path, machine):
        path.mkdir()
        self.path, self.data_dir, self.machine = path, path / ".podium", machine

    def start(self, line, *arguments, step=0):
        program = (sys.executable, "-m", "tests.e2e.interrupt", str(step)) if step else COMMAND
        command = ["ip", "netns", "exec", self.machine.name, *program, *line.split(), *arguments]
        environment = {**os.environ, "HOME": str(self.path), "KUBECONFIG": str(self.data_dir / "kubeconfig")}
        environment["PODIUM_DATA_DIR"] = str(self.data_dir)
        return subprocess.Popen(command, env=environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)

    def run(self, line, *arguments, check=True):
        process = self.start(line, *arguments)
        output = process.communicate()[0]
        assert not (check and process.returncode), output
        assert "Traceback" not in output
        return output

    def interrupt(self, line, step):
        """Returns False if the command has fewer steps."""
        process = self.start(line, step=step)
        output = process.communicate()[0]
        print("step", step, output)
        assert process.returncode in (0, -signal.SIGKILL)
        return bool(process.returncode)

    def list_processes(self):
        """The command lines of the processes that were started for this home, by their IDs."""
        processes = {}
        for folder in Path("/proc").glob("[0-9]*"):
            with suppress(OSError):
                command = (folder / "cmdline").read_bytes()
                if os.fsencode(self.path) in command + (folder / "environ").read_bytes():
                    processes[int(folder.name)] = command
        return processes

    def check_status(self):
        """The daemon may start or end meanwhile, so the status must match its state before or after."""
        states = [read_process_id(self.data_dir) is None]
        status = self.run("status", check=False)
        assert ("is not running" in status) in [*states, read_process_id(self.data_dir) is None], status

    def wait_until_idle(self):
        block_until(lambda: not self.list_processes(), timeout_seconds=30, interval_seconds=0.1)

    def delete(self):
        self.run("down --grace-period 0")
        self.wait_until_idle()
        self.run("reset --yes")


@pytest.fixture
def homes(tmp_path_factory):
    with create_machines(1) as [machine]:
        homes = [Home(tmp_path_factory.mktemp("h") / "home", machine) for _ in range(2)]
        yield homes
        for home in reversed(homes):
            home.run("down --grace-period 0", check=False)
            home.run("reset --yes", check=False)


@pytest.fixture
def home(homes):
    return homes[0]


@pytest.mark.parametrize("next_command", [UP, "down"], ids=["repeated", "stopped"])
def test_an_interrupted_up_leaves_no_unknown_daemon(home, next_command):
    for step in itertools.count(1):
        if not home.interrupt(UP, step):
            break
        home.check_status()
        home.run(next_command)
        if next_command == UP:
            home.run("down")
            assert "3 nodes" in home.run("up --detach")
        else:
            home.wait_until_idle()
        home.delete()
    assert step > 4


def test_a_daemon_that_is_killed_during_its_first_start_starts_again(home):
    for step in itertools.count(1):
        with home.start(UP.replace("--detach", ""), step=step) as daemon:
            if any("is up" in line for line in daemon.stdout):
                daemon.terminate()
                break
        assert "is not running" in home.run("status", check=False)
        assert "3 nodes" in home.run(UP), step
        home.delete()
    assert step > 10


def start_pod(home):
    """Run a pod that ignores its stop signal."""
    home.run("up --detach --runtime process")
    home.run("run web --image podium/sh -- sh -c", "trap '' TERM; sleep 600; :", str(home.path), check=False)
    home.run("wait pod/web --for condition=Ready --timeout 60s")


@pytest.mark.parametrize("is_daemon_killed", [False, True])
def test_a_repeated_down_ends_all_pods(home, is_daemon_killed):
    stopping_steps = 0
    for step in itertools.count(1):
        start_pod(home)
        if not home.interrupt("down --grace-period 1", step):
            break
        home.check_status()
        if (record := read_record(home.data_dir)) and record.stopping:
            stopping_steps += 1
            assert "is stopping" in home.run("status", check=False)
            if is_daemon_killed:
                os.kill(record.pid, signal.SIGKILL)
                assert "its stop was interrupted" in home.run("status", check=False)
        home.run("down --grace-period 1")
        home.wait_until_idle()
        assert home.run("status", check=False).endswith("starts it\n")
    assert stopping_steps


@pytest.mark.parametrize("role", ["", "--control-plane"], ids=["node", "member"])
def test_a_repeated_join_adds_the_machine(homes, role):
    server, machine = homes
    for step in itertools.count(1):
        server.run(UP)
        join = re.search(r"podium (join .*)", server.run(f"token create {role}"))[1]
        join += " --detach --runtime simulated --node-name added"
        if not machine.interrupt(join, step):
            break
        machine.check_status()
        output = machine.run(join)
        assert not role or "has 2 voters" in output
        server.run("wait node/added --for condition=Ready --timeout 60s")
        for home in homes:
            os.kill(read_process_id(home.data_dir), signal.SIGKILL)
            home.wait_until_idle()
            shutil.rmtree(home.data_dir)
    assert step > 5


def test_a_repeated_reset_deletes_everything(home):
    (home.path / "podium.yaml").write_text("encryptionKeys: secrets.key")
    home.run(UP, "--config", str(home.path / "podium.yaml"))
    home.run("down")
    saved = shutil.copytree(home.path, home.path.with_name("saved"), ignore=shutil.ignore_patterns("*.sock"))
    for step in itertools.count(1):
        shutil.copytree(saved, home.path, dirs_exist_ok=True)
        files = set(home.path.rglob("*"))
        if not home.interrupt("reset --yes", step):
            break
        if not files <= set(home.path.rglob("*")):
            assert "partly deleted" in home.run("status", check=False)
        home.run("reset --yes")
        assert sorted(path.name for path in home.path.rglob("*")) == [".podium", "podium.yaml"]
    assert step > 20


def test_a_frozen_worker_is_a_problem_in_status(home):
    home.run(f"{UP} --place scheduler=worker")
    [worker] = set(home.list_processes()) - {read_process_id(home.data_dir)}
    for number, is_problem in ((signal.SIGSTOP, True), (signal.SIGCONT, False)):
        os.kill(worker, number)
        block_until(
            lambda expected=is_problem: ("worker process does not respond" in home.run("status")) == expected,
            timeout_seconds=60,
        )
    os.kill(worker, signal.SIGSTOP)
    home.delete()
