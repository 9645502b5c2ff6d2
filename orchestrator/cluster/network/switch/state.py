"""The record of a switch and its pods, for the next daemon and for the other daemons of the cluster. Blocking."""

import os
from contextlib import suppress
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

import msgspec

from orchestrator.cluster.network.switch.processes import Process
from orchestrator.private_files import replace_file

STATE_FILE = "processes.json"
PROGRAM_MARK = f"from {__package__}.program ".encode()
"""A part of the command line of each switch."""


class Segment(msgspec.Struct, frozen=True):
    """The range of one daemon's pods. ``cluster`` is the same text at all daemons of a cluster."""

    cluster: str
    range: str

    @property
    def gateway(self) -> IPv4Address:
        return IPv4Network(self.range)[1]


class Helper(msgspec.Struct):
    """The switch, or the pasta of a pod."""

    process: Process
    is_set_up: bool = False


class Pod(msgspec.Struct):
    shim: Process
    pasta: Helper | None = None
    switch: Process | None = None
    """The switch to which the pod is connected."""


class State(msgspec.Struct):
    segment: Segment | None = None
    switch: Helper | None = None
    linked: Process | None = None
    """The switch that has been linked to those of the other daemons."""
    pods: dict[str, Pod] = {}
    """By address."""


def read_state(folder: Path) -> State:
    with suppress(FileNotFoundError, msgspec.DecodeError):  # A power cut has ended the processes too.
        return msgspec.json.decode((folder / STATE_FILE).read_bytes(), type=State)
    return State()


def write_state(folder: Path, state: State) -> None:
    with replace_file(folder / STATE_FILE, sync=False) as file:
        file.write(msgspec.json.encode(state))


def list_other_switches(own: Segment) -> list[tuple[Process, Segment]]:
    """This user's switches for the other daemons of the cluster, oldest first. Each runs in its folder."""
    switches = []
    for pid in filter(str.isdigit, os.listdir("/proc")):
        process = Path("/proc", pid)
        with suppress(OSError):  # The process has ended.
            if process.stat().st_uid != os.geteuid() or PROGRAM_MARK not in (process / "cmdline").read_bytes():
                continue
            state = read_state(process / "cwd")
            if state.switch == Helper(Process.from_pid(int(pid)), is_set_up=True) and state.segment is not None:
                switches.append((state.switch.process, state.segment))
    others = (entry for entry in switches if entry[1].cluster == own.cluster and entry[1] != own)
    return sorted(others, key=lambda entry: entry[0].ticks)
