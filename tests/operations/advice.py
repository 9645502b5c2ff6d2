"""Brings a machine back into the cluster with nothing but the commands that Podium prints on that machine."""

import re
import shlex
import threading
import time

from tests.operations.machine import Machine
from tests.operations.operations import Site

PRINTED_COMMAND = re.compile(r"`podium ([^`]+)`")
REPAIR_SECONDS = 300
JOIN_LOCK = threading.Lock()
"""An administrator joins one machine after the other."""


def follow_advice(site: Site, machine: Machine) -> None:
    """Run ``podium status``, and then the command that each failure names, until ``podium status`` succeeds."""
    deadline = time.monotonic() + REPAIR_SECONDS
    code, output = machine.try_podium("status")
    while code or "token create" in output:
        assert time.monotonic() < deadline, f"the advice on box{machine.number} leads nowhere: {output}"
        commands = [shlex.split(command) for command in PRINTED_COMMAND.findall(output)]
        assert not any(command[0] == "reset" for command in commands), f"box{machine.number} is told: {output}"
        if token_command := next((command for command in commands if command[:2] == ["token", "create"]), None):
            code, output = _join_again(site, machine, token_command[2:])
        elif start_command := next((command for command in commands if command[0] in ("up", "join")), None):
            code, output = machine.try_podium(*start_command, *(() if "--detach" in start_command else ["--detach"]))
        else:
            time.sleep(2)  # The machine waits for other machines.
            code = 0
        if code == 0 or not PRINTED_COMMAND.search(output):
            code, output = machine.try_podium("status")


def _join_again(site: Site, machine: Machine, token_options: list[str]) -> tuple[int, str]:
    """Create the token on a member of the current cluster, and run the printed command. The join must succeed."""
    members = [site.machines[number] for number in sorted(site.model.voters - site.model.stale)]
    assert machine not in members, f"box{machine.number} is a current member, but is told to join again"
    with JOIN_LOCK:
        if any(member.try_podium("status")[0] for member in members):
            return 0, ""  # The members are still starting.
        return 0, machine.run_podium(*site.create_join_command(members[0], *token_options))
