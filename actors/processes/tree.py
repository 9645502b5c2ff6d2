"""Finds and kills the processes that a program has started. Without Linux's /proc, only process groups are found."""

import os
import signal
import socket
import stat
import struct
from collections import defaultdict
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

PARENT, SESSION, START_TIME = 1, 3, 19
"""Fields of /proc/PID/stat, counted from the field after the program's name."""
NETLINK_SOCK_DIAG, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST, UDIAG_SHOW_PEER, UNIX_DIAG_PEER = 4, 20, 1, 4, 2


class ProcessTree:
    """The ``roots``, with their descendants and the members of their sessions at the time of construction."""

    def __init__(self, *roots: int) -> None:
        dependents = _list_dependents() if roots else {}
        tree = list(roots)
        for process_id in tree:
            tree += dependents.pop(process_id, ())
        self._start_times = {process_id: _read_start_time(process_id) for process_id in tree}

    def list_survivors(self) -> list[int]:
        """The start time distinguishes a process from a later process with the same ID."""
        return [pid for pid, time in self._start_times.items() if time and time == _read_start_time(pid)]

    def kill(self) -> None:
        # Parents die first, so that no parent reacts to the end of its child. A caller within the tree dies last.
        for process_id in sorted(self._start_times, key=lambda process_id: process_id == os.getpid()):
            for kill in (os.killpg, os.kill):
                with suppress(ProcessLookupError, PermissionError):
                    kill(process_id, signal.SIGKILL)


def name_writing_end(descriptor: int) -> str:
    """The name that /proc gives to the other end of a pipe, or of the socket pair that uvloop uses instead."""
    status = os.fstat(descriptor)
    if not stat.S_ISSOCK(status.st_mode):
        return f"pipe:[{status.st_ino}]"
    with socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, NETLINK_SOCK_DIAG) as kernel:  # See sock_diag(7).
        request = struct.pack("=B3xiIIq", socket.AF_UNIX, -1, status.st_ino, UDIAG_SHOW_PEER, -1)
        kernel.send(struct.pack("=IHH8x", 16 + len(request), SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST) + request)
        kind, attribute, peer = struct.unpack("=4xH28xHI", kernel.recv(40, socket.MSG_DONTWAIT).ljust(40))
    if (kind, attribute) != (SOCK_DIAG_BY_FAMILY, UNIX_DIAG_PEER):
        raise OSError("the kernel does not name the peer of a socket")
    return f"socket:[{peer}]"


def find_writers(outputs: Collection[str]) -> Iterator[int]:
    """The processes whose standard output or standard error is one of ``outputs``."""
    for process_id in _list_processes() if outputs else ():
        for descriptor in (1, 2):
            with suppress(OSError):  # The process has ended, or belongs to another user.
                if os.readlink(f"/proc/{process_id}/fd/{descriptor}") in outputs:
                    yield process_id


def _list_dependents() -> dict[int, set[int]]:
    """The children of each process, and the members of the session that it leads."""
    dependents: dict[int, set[int]] = defaultdict(set)
    for process_id in _list_processes():
        if fields := _read_status(process_id):
            dependents[int(fields[PARENT])].add(process_id)
            dependents[int(fields[SESSION])].add(process_id)
    return dependents


def _list_processes() -> list[int]:
    return [int(folder.name) for folder in Path("/proc").glob("[0-9]*")]


def _read_start_time(process_id: int) -> bytes | None:
    """None if the process has ended."""
    fields = _read_status(process_id)
    return fields[START_TIME] if fields and fields[0] != b"Z" else None


def _read_status(process_id: int) -> list[bytes]:
    try:
        return Path(f"/proc/{process_id}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:  # The process has ended.
        return []
