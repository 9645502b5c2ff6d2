"""Confines, finds and kills the descendants of a shim. May import only the modules that ``shim`` may import."""

import os
import time

from orchestrator.kubelet.runtime.process.isolation import syscalls
from orchestrator.kubelet.runtime.process.shim_modules import signal

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

MAX_ENVIRONMENT_BYTES = 6 << 20
"""The kernel's limit."""
EXEC_TIMEOUT_SECONDS = 1.0


def adopt_orphans() -> None:
    """Become the parent of all descendants whose own parent ends, in place of process 1 of the machine."""
    syscalls.set_process_option(syscalls.PR_SET_CHILD_SUBREAPER, 1)


def drop_privileges(capabilities: Iterable[int], no_new_privileges: bool) -> None:
    """Give up capabilities, for this process and all that it starts. A process that is not root has none anyway."""
    for number in capabilities:
        try:
            syscalls.set_process_option(syscalls.PR_CAPBSET_DROP, number)
        except OSError:
            continue  # The kernel is older than the capability, or the process has no capabilities.
    if no_new_privileges:
        syscalls.set_process_option(syscalls.PR_SET_NO_NEW_PRIVS, 1)


def start_ticks(pid: int) -> int:
    """The start time of a process in clock ticks since boot. With the pid it identifies the process for ever."""
    try:
        with open(f"/proc/{pid}/stat", "rb") as file:
            return int(file.read().rsplit(b")", 1)[1].split()[19])
    except OSError, IndexError:
        return 0


def session_pids(pid: int) -> list[int]:
    """All processes of the session that ``pid`` leads."""
    pids = []
    for name in os.listdir("/proc"):
        if name.isdigit():
            try:
                with open(f"/proc/{name}/stat", "rb") as file:
                    fields = file.read().rsplit(b")", 1)[1].split()
            except OSError:
                continue
            if int(fields[3]) == pid:
                pids.append(int(name))
    return pids


def children_of(parent: int) -> set[int]:
    """The direct children of a process."""
    children: set[int] = set()
    try:
        for thread in os.listdir(f"/proc/{parent}/task"):
            with open(f"/proc/{parent}/task/{thread}/children", "rb") as file:
                children.update(map(int, file.read().split()))
    except OSError:
        pass  # The process or one of its threads has just ended.
    return children


def environment_of(pid: int) -> list[bytes]:
    """The variables that a process was started with. Waits for an ``execve``, during which the kernel shows none."""
    deadline = time.monotonic() + EXEC_TIMEOUT_SECONDS
    try:
        while True:
            with open(f"/proc/{pid}/environ", "rb", buffering=0) as file:
                variables = file.read(MAX_ENVIRONMENT_BYTES)  # An ``execve`` between two reads would cut the result.
            if variables or _has_no_environment(pid) or time.monotonic() > deadline:
                return variables.split(b"\0")
            time.sleep(0.001)
    except OSError, IndexError:
        return []


def _has_no_environment(pid: int) -> bool:
    """Whether a process has ended, or has loaded its program without any variables."""
    with open(f"/proc/{pid}/stat", "rb") as file:
        fields = file.read().rsplit(b")", 1)[1].split()
    memory_bytes, code_start, environment_start, environment_end = (int(fields[index]) for index in (20, 23, 47, 48))
    return memory_bytes == 0 or (code_start != 0 and environment_start == environment_end)


def kill_tree(pid: int) -> None:
    """Stop a process before its children are read, so that it cannot start further ones, and kill them all."""
    try:
        os.kill(pid, signal.SIGSTOP)
        for child in children_of(pid):
            kill_tree(child)
        os.kill(pid, signal.SIGKILL)
    except OSError:
        return
