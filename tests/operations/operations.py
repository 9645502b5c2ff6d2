"""Performs each operation of a plan with the commands of the runbook and the other guides."""

import re
import shutil
import subprocess
import threading
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.e2e.daemon import CommandFailed
from tests.operations.machine import Machine
from tests.operations.plan import MACHINES, Model, Operation
from tests.operations.workloads import Workloads, wait_for

COPIED_FOLDERS = ("store", "pki")
RUNTIME = ("--runtime", "process")


class Site:
    """Three machines, and what their administrator knows about them."""

    def __init__(self, folder: Path) -> None:
        self.machines = {number: Machine(number, folder) for number in MACHINES}
        self.model = Model()
        self.workloads = Workloads(folder)
        self._archive = str(folder / "backup.tar.gz")
        self.machines[1].run_podium("up", "--detach", *RUNTIME, "--listen", "0.0.0.0:6443")

    @property
    def server(self) -> Machine:
        return self.machines[self.model.servers[0]]

    def perform(self, operation: Operation) -> None:
        getattr(self, f"_{operation.name}")(self.machines.get(operation.machine), operation.variant)
        self.model.apply(operation)
        if self.model.has_majority:
            for number in self.model.servers:
                self._wait_for_api(self.machines[number])

    def create_join_command(self, server: Machine, *options: str) -> list[str]:
        match = re.search(r"^podium (join .*)$", server.run_podium("token", "create", *options), re.MULTILINE)
        assert match, "`podium token create` has printed no join command"
        return [*match[1].split(), "--detach"]

    def _wait_for_api(self, machine: Machine) -> None:
        wait_for(f"the API of box{machine.number} answers", lambda: machine.request("GET", "/api/v1/namespaces"))
        wait_for(f"box{machine.number} is up", (machine.data_dir / "daemon.json").exists)

    def _find_member(self, machine: Machine) -> str:
        lines = self.server.run_podium("store", "member", "list").splitlines()
        (member,) = [line.split()[0] for line in lines if f"{machine.address}:" in line]
        return member

    def _run_on_all(self, numbers: Iterable[int], *arguments: str) -> None:
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda number: self.machines[number].run_podium(*arguments), numbers))

    def _stop_members(self, *options: str) -> None:
        members = [number for number, role in self.model.roles.items() if role == "member"]
        self._run_on_all([number for number in members if self.machines[number].find_daemons()], "down", *options)

    def _join(self, machine: Machine, role: str) -> None:
        command = self.create_join_command(self.server, *(["--control-plane"] if role == "member" else []))
        try:
            machine.run_podium(*command, *RUNTIME)
        except CommandFailed as failure:
            # A node may have reconnected by itself after the state has gone back.
            if (role, self.model.roles.get(machine.number)) != ("node", "node") or "Podium runs in" not in str(failure):
                raise

    def _remove(self, machine: Machine, _: str) -> None:
        server = next(self.machines[number] for number in self.model.servers if number != machine.number)
        if self.model.roles[machine.number] == "member":
            server.run_podium("store", "member", "remove", self._find_member(machine))
        else:
            for node in server.request("GET", "/api/v1/nodes")["items"]:
                if node["metadata"]["name"] in machine.node_names:
                    server.run_podium("delete", "node", node["metadata"]["name"])
        wait_for(f"the daemon of the removed box{machine.number} stops", lambda: not machine.find_daemons())

    def _down(self, machine: Machine, option: str) -> None:
        if machine.find_daemons():  # A stale machine may have stopped by itself.
            machine.run_podium("down", *([f"--{option}"] if option else []))

    def _kill(self, machine: Machine, target: str) -> None:
        machine.cut_power() if target == "power" else machine.kill_daemon()

    def _up(self, machine: Machine, _: str) -> None:
        model, number = self.model, machine.number
        command = ("up" if model.roles[number] == "member" else "join", "--detach")
        voters = {*model.servers, number} & model.voters
        if number not in model.stale and 2 * len(voters) > len(model.voters):
            machine.run_podium(*command)
            return
        # The command may be refused, or may wait for a majority.
        start = threading.Thread(target=machine.try_podium, args=command, daemon=True)
        start.start()
        start.join(timeout=10)
        wait_for(f"box{number} starts or refuses", lambda: machine.find_daemons() or not start.is_alive())

    def _rotate(self, _: None, key: str) -> None:
        self.server.run_podium("certificate", "rotate", key)
        finish = ("certificate", "rotate", key, "--finish")
        if key == "service-account":
            self.server.run_podium(*finish, "--force")
            return

        working_names = []
        for machine in map(self.machines.get, self.model.working):
            is_member = self.model.roles[machine.number] == "member" and len(self.model.voters) > 1
            working_names += [f"member {self._find_member(machine)}"] if is_member else machine.node_names

        def try_to_finish() -> tuple[int, str] | None:
            """Return the result when the command succeeds, or waits only for machines that are off."""
            code, output = self.server.try_podium(*finish)
            return None if code and any(name in output for name in working_names) else (code, output)

        if wait_for("the running machines get the new authority", try_to_finish)[0]:
            self.server.run_podium(*finish, "--force")

    def _backup(self, machine: Machine, _: str) -> None:
        self.workloads.create_unused_claim(machine)
        machine.run_podium("backup", "create", self._archive)

    def _restore(self, machine: Machine, _: str) -> None:
        self._stop_members()
        machine.run_podium("backup", "restore", "--force", self._archive)
        machine.run_podium("up", "--detach")

    def _copy(self, _: None, __: str) -> None:
        self.workloads.create_unused_claim(self.server)
        self._run_on_all(self.model.voters, "down", "--keep-containers")
        for number in self.model.voters:
            machine = self.machines[number]
            shutil.rmtree(machine.home / "copy", ignore_errors=True)
            _copy_state(machine.data_dir, machine.home / "copy")
        self._run_on_all(self.model.voters, "up", "--detach")

    def _rollback(self, _: None, __: str) -> None:
        self._stop_members()
        for number in self.model.voters:
            machine = self.machines[number]
            for name in COPIED_FOLDERS:
                shutil.rmtree(machine.data_dir / name)
            _copy_state(machine.home / "copy", machine.data_dir)
        self._run_on_all(self.model.voters, "up", "--detach")

    def _recover(self, machine: Machine, _: str) -> None:
        for number, role in self.model.roles.items():
            if role == "member" and number != machine.number:
                self.machines[number].cut_power()
        self._down(machine, "keep-containers")
        machine.run_podium("store", "member", "recover", "--yes")
        machine.run_podium("up", "--detach")


def _copy_state(source: Path, destination: Path) -> None:
    destination.mkdir(exist_ok=True)
    subprocess.run(["cp", "-a", *(source / name for name in COPIED_FOLDERS), destination], check=True)
