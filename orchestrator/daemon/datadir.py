"""The data directory of a cluster: what it holds, and the record that a running daemon keeps in it."""

import json
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass, field
from enum import Enum
from functools import partial
from pathlib import Path
from typing import Any

from orchestrator.cluster.degradation import Degradation
from orchestrator.cluster.host.directories import default_data_dir as default_data_dir
from orchestrator.daemon.progress import format_duration
from orchestrator.private_files import replace_file, restrict_to_owner
from orchestrator.process_status import START_TICKS, STATE, read_status_fields

LOG_FILE = "store/log.sqlite"
REMOVED_STORE = "store.removed"
"""Where the store of a former member is kept when its machine joins again."""
MOVE_MARKER = "store/move.json"
"""The file that exists from the beginning of ``podium store move`` until that move is undone."""
NODE_FILE = "joined/node.json"
FOUNDERS_FILE = "members.json"
"""The file that lists the members which ``podium up --members`` founded."""
JOIN_FILE = "join.json"
"""The file in which earlier releases told an added member its number and the addresses of its peers."""
RESTORE_STAGING = "restore.part"
"""The directory into which ``podium backup restore`` extracts an archive."""
BACKUP_SCRATCH = "backup.part"
"""The directory through which ``podium backup`` talks to a container that reads or writes volumes."""
RESTORE_MARKER = "restore.incomplete"
"""The file that exists while ``podium backup restore`` moves the extracted files into place."""
STOP_MARKER = "down.incomplete"
"""The file that exists until ``podium down`` has ended all pods, so that a repeated command finishes the work."""
DELETION_MARKER = "reset.deleting"
"""The file that exists while ``podium reset`` deletes the cluster's files. Such a cluster must not start again."""
RESTORED_SETTINGS = "restored-settings"
"""The directory with the configuration file of a restored cluster, and the files that the configuration names."""
LAST_BACKUP_FILE = "last-backup"
"""The file with the Unix time of the last scheduled backup."""
LAST_RUN_FILE = "last-run"
"""The file with the version of the last daemon, and how that daemon has ended."""
MEMBER_FILE = "member.json"
"""The file in which a member remembers its group (``cluster.members.state_file``)."""
PROCESS_FILE = "process.json"
"""The file that identifies a daemon's process from its first moment, long before ``daemon.json`` is written."""
CONTAINER_FILE = "container.json"
"""The file that names the container in which the daemon runs (``cli.container.record``)."""
CONTAINER_LOCK_FILE = "container.lock"
ADMIN_KUBECONFIG = "admin.kubeconfig"
"""The kubeconfig as the daemon has generated it. The user may edit the file ``kubeconfig``, but not this file."""
PRIVATE_ENTRIES = ("daemon.log*", "options.json", "store", "pki", "joined", "nodes", "claims")
"""Patterns of the entries that an earlier release may have left open to other users."""


def restrict_private_entries(data_dir: Path) -> list[Path]:
    """Returns the entries that stay open. The data directory itself keeps its mode, because it may have other uses."""
    return [path for pattern in PRIVATE_ENTRIES for path in data_dir.glob(pattern) if not restrict_to_owner(path)]


def find_admin_kubeconfig(data_dir: Path) -> Path:
    """The kubeconfig with which commands reach the daemon. Daemons of earlier releases write only ``kubeconfig``."""
    return data_dir / (ADMIN_KUBECONFIG if os.path.exists(data_dir / ADMIN_KUBECONFIG) else "kubeconfig")


STOPPING = "stopping"
"""The first value of ``DaemonRecord.stopping``, written when the daemon begins to stop."""


@dataclass(frozen=True, slots=True)
class DaemonRecord:
    """The content of ``daemon.json``, written when the API answers.

    ``start_ticks`` distinguishes the daemon from a later process with the same pid.
    """

    pid: int
    start_ticks: int
    url: str
    nodes: int
    runtime: str
    runtime_note: str
    version: str
    startup_seconds: float
    stopping: str = ""
    """The progress of stopping; empty until the daemon begins to stop."""
    pods_ended: bool = False
    """Whether the daemon is stopping and has finished stopping its pods."""
    settings: dict[str, Any] = field(default_factory=dict)
    """The daemon's configuration as a JSON document; empty for a joined node."""
    degradations: list[dict[str, str]] = field(default_factory=list)
    """The ``problem`` and the ``remedy`` of everything that does not work; at most a few seconds old."""

    def is_alive(self) -> bool:
        return process_start_ticks(self.pid) == self.start_ticks

    def startup_message(self, seconds: float) -> str:
        """The message that is shown to the user when the daemon has started."""
        nodes = f"{self.nodes} node" + ("s" if self.nodes != 1 else "")
        note = f" ({self.runtime_note})" if self.runtime_note else ""
        headline = f"Podium {self.version} is up in {format_duration(seconds)}"
        return f"{headline} · {self.url} · {nodes} · {self.runtime} runtime{note}{self.format_degradations()}"

    def format_degradations(self) -> str:
        """The lines that follow the startup message, each preceded by a line break."""
        return "".join(f"\n{Degradation(**entry).format_line()}" for entry in self.degradations)


def record_path(data_dir: Path) -> Path:
    return data_dir / "daemon.json"


def write_record(data_dir: Path, record: DaemonRecord) -> None:
    path = record_path(data_dir)
    data = json.dumps(asdict(record)).encode()
    try:
        with replace_file(path, draft=path.with_suffix(".tmp"), sync=False) as draft:
            draft.write(data)
    except OSError:
        if not path.exists():
            raise
        with path.open("r+b") as file:  # On a full disk, the blocks of the previous record can still be overwritten.
            file.write(data.ljust(path.stat().st_size))


def read_record(data_dir: Path) -> DaemonRecord | None:
    """The record of the daemon that runs in ``data_dir``; None if there is none, or only the record of a dead one."""
    try:
        record = DaemonRecord(**json.loads(record_path(data_dir).read_text()))
    except OSError, ValueError, TypeError:
        return None
    return record if record.is_alive() else None


def read_process_id(data_dir: Path) -> int | None:
    """The pid of the daemon of ``data_dir``, whether it is starting or running; None if there is no such process."""
    try:
        pid, start_ticks = json.loads((data_dir / PROCESS_FILE).read_text())
    except OSError, ValueError, TypeError:
        return None
    return int(pid) if process_start_ticks(pid) == start_ticks else None


def record_process(data_dir: Path, pid: int) -> None:
    """Let ``read_process_id`` find the daemon ``pid``, unless a daemon already uses the directory."""
    if read_process_id(data_dir) is None and (start_ticks := process_start_ticks(pid)) is not None:
        with suppress(OSError):  # A full disk must not prevent the start.
            (data_dir / STOP_MARKER).unlink(missing_ok=True)
            (data_dir / PROCESS_FILE).write_text(json.dumps([pid, start_ticks]))


@contextmanager
def register_process(data_dir: Path) -> Iterator[None]:
    """Let ``read_process_id`` find this process, unless another daemon already uses the directory.

    At the end, the records of this process are removed, also if the directory was renamed in the meantime.
    """
    record_process(data_dir, os.getpid())
    is_first = read_process_id(data_dir) in (None, os.getpid())
    directory, record_name = os.open(data_dir, os.O_RDONLY), record_path(data_dir).name
    try:
        yield
    finally:
        with (
            suppress(OSError, ValueError, TypeError),
            open(record_name, "rb", opener=partial(os.open, dir_fd=directory)) as file,
        ):
            if DaemonRecord(**json.load(file)).pid == os.getpid():
                os.unlink(record_name, dir_fd=directory)
        if is_first:
            with suppress(FileNotFoundError):
                os.unlink(PROCESS_FILE, dir_fd=directory)
        os.close(directory)


def process_start_ticks(pid: int) -> int | None:
    """The start time of a process in clock ticks since boot (field 22 of /proc/PID/stat); None if it has ended."""
    if fields := read_status_fields(pid):
        return None if fields[STATE] == b"Z" else int(fields[START_TICKS])
    return None if _has_proc() else _read_start_time_with_ps(pid)


def _has_proc() -> bool:
    try:
        return bool(Path("/proc/self/stat").read_bytes())
    except OSError as error:
        return not isinstance(error, FileNotFoundError)


def _read_start_time_with_ps(pid: int) -> int | None:
    """The Unix time at which a process started, on a system without /proc; None if the process has ended."""
    import calendar
    import subprocess

    command, environment = ["/bin/ps", "-o", "state=", "-o", "lstart=", "-p", str(pid)], {"LC_ALL": "C", "TZ": "UTC"}
    fields = subprocess.run(command, env=environment, capture_output=True, text=True, check=False).stdout.split()
    if not fields or fields[0].startswith("Z"):
        return None
    return calendar.timegm(time.strptime(" ".join(fields[1:]), "%a %b %d %H:%M:%S %Y"))


class DataDirKind(Enum):
    """What a data directory holds. Each value completes the sentence "The directory holds ..."."""

    EMPTY = "no cluster"
    SINGLE = "a cluster of one member"
    EXTERNAL = "a cluster without its log"
    """A cluster has run here, but its state is in an etcd, or its log was moved away or emptied."""
    MEMBER = "one member of a control plane"
    GROUP = "a group of members"
    """Several members of one control plane, each in a subdirectory ``member-N``."""
    NODE = "a node of another machine's cluster"
    RESTORING = "an incomplete restore"
    CONTAINER = "a cluster whose daemon runs in a container"


@dataclass(frozen=True, slots=True)
class DataDirContents:
    """The result of ``inspect_data_dir``."""

    path: Path
    kind: DataDirKind
    daemon_dirs: tuple[Path, ...]
    """The data directory of each daemon: ``path`` itself, unless it holds a group, and every ``member-N``."""

    def find_running_daemons(self) -> dict[Path, DaemonRecord]:
        """The record of each daemon that runs, by its data directory."""
        return {folder: record for folder in self.daemon_dirs if (record := read_record(folder)) is not None}

    def list_logs(self) -> list[Path]:
        """The logs of the store that exist here, one for each member. A log that was emptied does not count."""
        folders = [folder for folder in self.daemon_dirs if not has_lost_log(folder)]
        return [folder / LOG_FILE for folder in folders if (folder / LOG_FILE).exists()]


def inspect_data_dir(data_dir: Path) -> DataDirContents:
    """Tell what ``data_dir`` holds, whether its daemons run, have stopped or have crashed. Changes nothing."""
    member_dirs = list_member_directories(data_dir)
    kind = _classify_data_dir(data_dir, has_member_dirs=bool(member_dirs))
    own_dir = () if kind is DataDirKind.GROUP else (data_dir,)
    return DataDirContents(data_dir, kind, (*own_dir, *member_dirs))


def _classify_data_dir(data_dir: Path, *, has_member_dirs: bool) -> DataDirKind:
    # os.path.exists, unlike Path.exists, does not raise for a directory that this user may not enter.
    if os.path.exists(data_dir / RESTORE_MARKER):
        return DataDirKind.RESTORING
    if os.path.exists(data_dir / CONTAINER_FILE):
        return DataDirKind.CONTAINER
    if os.path.exists(data_dir / NODE_FILE):
        return DataDirKind.NODE
    if os.path.exists(data_dir / MEMBER_FILE) or os.path.exists(data_dir / JOIN_FILE):
        return DataDirKind.MEMBER
    if os.path.exists(data_dir / FOUNDERS_FILE):
        return DataDirKind.GROUP
    if os.path.exists(data_dir / LOG_FILE) and not has_lost_log(data_dir):
        return DataDirKind.SINGLE
    if has_member_dirs:
        return DataDirKind.GROUP
    if has_lost_log(data_dir):
        return DataDirKind.EXTERNAL
    # With a kubeconfig, the log is in a folder that this user may not enter.
    return DataDirKind.SINGLE if os.path.exists(data_dir / "kubeconfig") else DataDirKind.EMPTY


def has_kept_pods(data_dir: Path) -> bool:
    """Whether a runtime still has the directory of a pod."""
    from orchestrator.cluster.owner_labels import CONTAINERS_DIRECTORY, CRI_DIRECTORY

    return any(any(data_dir.glob(f"nodes/*/{name}/*/")) for name in ("pods", CONTAINERS_DIRECTORY, CRI_DIRECTORY))


def has_lost_log(data_dir: Path) -> bool:
    """Whether a daemon has served from ``data_dir``, but the log is missing or empty.

    SQLite would open an empty file as a new database. A log that cannot be examined is not lost.
    """
    try:
        has_log = os.path.getsize(data_dir / LOG_FILE) > 0
    except OSError as error:
        has_log = not isinstance(error, FileNotFoundError | NotADirectoryError)
    return os.path.exists(data_dir / "kubeconfig") and not has_log


def list_member_directories(data_dir: Path) -> list[Path]:
    """The subdirectories ``member-N`` of ``data_dir``, ordered by number."""
    numbers = (path.name.removeprefix("member-") for path in data_dir.glob("member-*") if path.is_dir())
    return [data_dir / f"member-{number}" for number in sorted(filter(str.isdecimal, numbers), key=int)]
