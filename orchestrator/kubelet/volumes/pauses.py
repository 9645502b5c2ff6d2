"""The files in a pod's directory by which a backup finds and pauses the writers of local volumes. Blocking.

The backup locks a record of the containers before it pauses them. Whoever finds a record without a lock resumes them:
the kubelet, the next backup, or this module as a program, which waits beside the backup in case that is killed.
"""

import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

if TYPE_CHECKING:
    from orchestrator.kubelet.runtime.pausing import PodContainers

WRITTEN_VOLUMES = ".written-claims"
"""A folder with a file for each local volume that the pod may write. The file has the pod's namespace and name."""
PAUSE_RECORD = ".paused"


def record_written_volume(pod_folder: Path, directory: Path, title: str) -> None:
    mark = pod_folder / WRITTEN_VOLUMES / directory.name
    with suppress(OSError):  # A pod may start on a full disk. A backup then notices its writes, and fails.
        if not mark.exists():
            mark.parent.mkdir(parents=True, exist_ok=True)
            mark.write_text(title)


def is_paused(pod_folder: Path) -> bool:
    return os.path.exists(pod_folder / PAUSE_RECORD)


@contextmanager
def pause_pod(pod_folder: Path, containers: PodContainers) -> Iterator[None]:
    """Raises ``OSError`` and ``RuntimeFailure``."""
    import fcntl

    from orchestrator.kubelet.runtime.pausing import pause_containers, resume_containers

    path = pod_folder / PAUSE_RECORD
    while True:
        resume_abandoned_pod(pod_folder, wait=True)
        with path.open("xb", buffering=0) as file:
            os.fchmod(file.fileno(), 0o644)  # Root may back up the volumes of a user's daemon.
            fcntl.flock(file, fcntl.LOCK_EX)
            if not os.fstat(file.fileno()).st_nlink:  # The kubelet has found the record before it was locked.
                continue
            file.write(msgspec.json.encode(containers))
            try:
                pause_containers(containers)
                yield
            finally:
                resume_containers(containers)
                path.unlink(missing_ok=True)
            return


def resume_abandoned_pod(pod_folder: Path, *, wait: bool = False) -> None:
    """Resume a pod whose backup has ended, or ``wait`` for that end. Raises ``OSError`` and ``RuntimeFailure``."""
    import fcntl

    from orchestrator.kubelet.runtime.pausing import PodContainers, resume_containers

    path = pod_folder / PAUSE_RECORD
    with suppress(FileNotFoundError, BlockingIOError), path.open("rb") as file:
        fcntl.flock(file, fcntl.LOCK_EX if wait else fcntl.LOCK_EX | fcntl.LOCK_NB)
        if os.fstat(file.fileno()).st_nlink:
            with suppress(msgspec.DecodeError):  # Nothing is paused before the record is complete.
                resume_containers(msgspec.json.decode(file.read(), type=PodContainers))
            path.unlink()


if __name__ == "__main__":
    sys.stdin.read()  # The input ends with the backup.
    for argument in sys.argv[1:]:
        resume_abandoned_pod(Path(argument), wait=True)
