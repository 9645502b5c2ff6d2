"""Ends programs that exec started in a container, with everything that they started. Blocking: call it in a thread.

CRI does not say which process a session has started, so it is found among those of the machine.
"""

import os
import signal
import time
from pathlib import Path

from orchestrator.kubelet.runtime.process.proc_stats import PROC
from orchestrator.process_status import read_status_fields

PARENT, SESSION, STARTED = 1, 3, 19
"""Positions in ``read_status_fields``."""
TICK_SECONDS = 1 / os.sysconf("SC_CLK_TCK")


def seconds_since_boot() -> float:
    """Seconds since boot, by the clock that the kernel uses for the start times of processes."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


def is_in_container(pid: int, container_id: str) -> bool:
    """Whether ``pid``, as the runtime reported it, is a process on this machine that belongs to the container."""
    try:
        return pid > 0 and container_id in (PROC / str(pid) / "cgroup").read_text()
    except OSError:
        return False


def send_signal(pid: int, container_id: str, name: str) -> bool:
    """Send a signal such as ``SIGUSR1`` to a container's first process. False if it is not on this machine."""
    if not is_in_container(pid, container_id):
        return False
    try:
        os.kill(pid, signal.Signals[name])
    except KeyError, PermissionError:
        return False
    except ProcessLookupError:
        pass
    return True


def kill_exec_process(init_pid: int, container_id: str, command: list[str], exec_start: float) -> None:
    """Kill the program that exec started after ``exec_start``. ``init_pid`` is the container's first process."""
    if not is_in_container(init_pid, container_id):
        return
    parent = read_status_fields(init_pid)[PARENT : PARENT + 1]
    leaders = []
    for pid in _list_pids():
        fields = read_status_fields(pid)
        # Each exec process leads its own session and has the same parent as the container's first process.
        if not fields or fields[PARENT : PARENT + 1] != parent or int(fields[SESSION]) != pid or pid == init_pid:
            continue
        started = int(fields[STARTED]) * TICK_SECONDS
        if started >= exec_start - TICK_SECONDS and is_in_container(pid, container_id):
            leaders.append((_read_cmdline(pid) != command, started, pid))
    if leaders:
        _kill_session(min(leaders)[2])


def _kill_session(leader: int) -> None:
    for pid in _list_pids():
        fields = read_status_fields(pid)
        if fields and int(fields[SESSION]) == leader:
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                continue


def _list_pids() -> list[int]:
    return [int(name) for name in os.listdir(PROC) if name.isdigit()]


def _read_cmdline(pid: int) -> list[str]:
    try:
        return Path(PROC / str(pid) / "cmdline").read_bytes().decode(errors="replace").split("\0")[:-1]
    except OSError:
        return []
