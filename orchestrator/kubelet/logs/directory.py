"""The layout and the files of a node's ``/var/log``. Blocking; the methods raise ``OSError``.

Pods can write to the directory, so no symbolic link in it is followed.
"""

import hashlib
import os
import re
import shutil
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path, PurePath

from orchestrator.kubelet.runtime.process.isolation.beneath import DIRECTORY, create_link_beneath, open_beneath
from orchestrator.kubelet.runtime.process.shim_log import list_rotated_logs, rotate_log
from orchestrator.kubelet.runtime.runtime import RuntimeContainer
from orchestrator.kubelet.settings import DEFAULT_LOG_ROTATION, LogRotation

PODS, CONTAINERS = PurePath("pods"), PurePath("containers")
MAX_NAME_LENGTH = 255
TAIL_BYTES = 256 * 1024
"""How much of the end of a copy is read to continue it. This holds several lines of the greatest length."""


def format_pod_path(namespace: str, name: str, uid: str) -> PurePath:
    return PODS / (f"{namespace}_{name}"[: MAX_NAME_LENGTH - len(uid) - 1] + f"_{uid}")


def format_link_path(namespace: str, name: str, container: RuntimeContainer) -> PurePath:
    """The link to a container's log. Collectors expect an ID of 64 digits, which the process runtime does not have."""
    is_usual = re.fullmatch("[0-9a-f]{64}", container.id)
    suffix = f"-{container.id if is_usual else hashlib.sha256(container.id.encode()).hexdigest()}.log"
    return CONTAINERS / (f"{name}_{namespace}_{container.name}"[: MAX_NAME_LENGTH - len(suffix)] + suffix)


class LogDirectory:
    """The directory ``root``. The methods take paths relative to it. Rotated logs get numbers as suffixes."""

    def __init__(self, root: Path, rotation: LogRotation = DEFAULT_LOG_ROTATION) -> None:
        self._root = root
        self._rotation = rotation

    def create_folder(self, folder: PurePath) -> None:
        with self._enter_folder(folder):
            pass

    def link_log(self, log: PurePath, source: Path) -> bool:
        """Make ``log`` a hard link to the runtime's file, and follow the rotation of that file.

        Returns whether the runtime may have deleted a file before it was linked.
        """
        with self._enter_folder(log.parent) as folder, ExitStack() as stack:
            file = folder / log.name
            linked = file.lstat() if os.path.lexists(file) else None
            missing: dict[int, int] = {}  # Descriptors by inode, newest first. Names change with each rotation.
            for path in _iter_log_files(source):
                try:
                    descriptor = os.open(path, os.O_RDONLY)
                except FileNotFoundError:  # The runtime is rotating or removing it.
                    return False
                stack.callback(os.close, descriptor)
                status = os.fstat(descriptor)
                if is_continued := linked is not None and os.path.samestat(linked, status):
                    break
                if missing.setdefault(status.st_ino, descriptor) != descriptor:  # It has rotated meanwhile.
                    return False
            for descriptor in reversed(missing.values()):
                if os.path.lexists(file):
                    rotate_log(str(file), self._rotation.max_files)
                os.link(f"/proc/self/fd/{descriptor}", file, follow_symlinks=True)
            return linked is not None and not is_continued

    def read_last_lines(self, log: PurePath) -> list[bytes]:
        """The last lines of a copy. A line that a crash or a full disk has cut off is removed from the file."""
        with self._enter_folder(log.parent) as folder:
            for name in (log.name, f"{log.name}.1"):
                with suppress(FileNotFoundError), open(folder / name, "rb+", opener=_open_in_place) as file:
                    size = file.seek(0, os.SEEK_END)
                    file.seek(max(size - TAIL_BYTES, 0))
                    *lines, unfinished = file.read(TAIL_BYTES).split(b"\n")
                    if unfinished:
                        file.truncate(size - len(unfinished))
                    if lines:
                        return [line + b"\n" for line in lines]
        return []

    def append_lines(self, log: PurePath, lines: Sequence[bytes]) -> None:
        with self._enter_folder(log.parent) as folder:
            file = folder / log.name
            if lines and os.path.lexists(file) and file.lstat().st_size >= self._rotation.max_bytes:
                rotate_log(str(file), self._rotation.max_files)
            with open(file, "ab", opener=_open_in_place) as output:
                output.writelines(lines)

    def create_link(self, link: PurePath, log: PurePath) -> None:
        """The link is relative, so that it works wherever a pod mounts the directory."""
        create_link_beneath(str(self._root), str(link), f"../{log}")

    def list_entries(self) -> list[PurePath]:
        """The links, the directories of pods, and their logs."""
        patterns = (f"{CONTAINERS}/*", f"{PODS}/*", f"{PODS}/*/*/*.log")
        return [path.relative_to(self._root) for pattern in patterns for path in self._root.glob(pattern)]

    def remove_entry(self, entry: PurePath) -> None:
        with suppress(FileNotFoundError), self._enter_folder(entry.parent, create="") as folder:
            for path in (folder / entry.name, *map(Path, list_rotated_logs(str(folder / entry.name)))):
                if path.is_dir() and not path.is_symlink():
                    shutil.rmtree(path)
                else:
                    path.unlink(missing_ok=True)

    @contextmanager
    def _enter_folder(self, folder: PurePath, create: str = DIRECTORY) -> Iterator[Path]:
        """Yield a path that leads to ``folder`` even if a pod replaces the folder with a link."""
        self._root.mkdir(exist_ok=True)
        descriptor = open_beneath(str(self._root), str(folder), create)
        try:
            yield Path(f"/proc/self/fd/{descriptor}")
        finally:
            os.close(descriptor)


def _iter_log_files(log: Path) -> Iterator[str]:
    yield str(log)
    yield from list_rotated_logs(str(log))


def _open_in_place(path: str, flags: int) -> int:
    return os.open(path, flags | os.O_NOFOLLOW | os.O_NONBLOCK, 0o644)
