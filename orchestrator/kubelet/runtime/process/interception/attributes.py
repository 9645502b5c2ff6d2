"""Keeps a pod that only Landlock confines from changing the modes, owners, times and attributes of others' files.

Landlock does not restrict these changes. So the shim allows them only where the Landlock rules allow writes. It makes
the change itself, to the file that it has checked, because the caller could replace the path in the meantime.
"""

import errno
import os
import stat

from orchestrator.kubelet.runtime.process.interception.calls import Call, try_call
from orchestrator.kubelet.runtime.process.interception.filters import ATTRIBUTE_CALLS, ATTRIBUTE_REQUESTS, CALL_NUMBERS
from orchestrator.kubelet.runtime.process.isolation.namespaces import SHARED_MEMORY_FOLDER
from orchestrator.kubelet.runtime.process.isolation.syscalls import AT_EMPTY_PATH

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

AT_FDCWD, AT_SYMLINK_NOFOLLOW = -100, 0x100
MAX_VALUE_BYTES = 65536
FLAGS_POSITIONS = {"fchmodat2": 3, "fchownat": 4, "utimensat": 3}
CALLER_PATHS = {
    "/proc/self/": "",
    "/proc/thread-self/": "",
    "/dev/fd/": "fd/",
    "/dev/stdin/": "fd/0/",
    "/dev/stdout/": "fd/1/",
    "/dev/stderr/": "fd/2/",
}
"""The paths whose meaning depends on the process, with their places in its directory of ``/proc``."""


class AttributeGuard:
    """Answers the calls of ``ATTRIBUTE_CALLS`` for a container with the Landlock ``rules``."""

    def __init__(self, rules: Iterable[tuple[str, bool]], *, is_root: bool) -> None:
        self._is_root = is_root
        """Root's pods have other users and capabilities than the shim, and are trusted. They make their own calls."""
        self._writable = {_identify(path) for path, is_writable in rules if is_writable} - {None}
        """Like Landlock, this recognizes a directory wherever it is mounted."""

    def decide(self, call: Call) -> int | None:
        try:
            descriptor, first_value = _open_target(call)
            try:
                if not self._may_change(descriptor, is_touch="utime" in call.name and not call.arguments[first_value]):
                    return -errno.EACCES
                return None if self._is_root else _carry_out(call, descriptor, first_value)
            finally:
                os.close(descriptor)
        except OSError as error:
            if self._is_root and isinstance(error, PermissionError):
                return None  # What root cannot inspect has become another user, who does not own the files of root.
            return -errno.EFAULT if error.errno == errno.EIO else -(error.errno or errno.EACCES)
        except OverflowError:
            return -errno.EFAULT

    def _may_change(self, descriptor: int, *, is_touch: bool) -> bool:
        path, status = os.readlink(f"/proc/self/fd/{descriptor}"), os.fstat(descriptor)
        if not path.startswith("/") or not status.st_nlink:  # Such as a pipe or a deleted file
            return True
        if (stat.S_ISCHR(status.st_mode) or stat.S_ISBLK(status.st_mode)) and not is_touch:
            return False  # A pod may write to /dev/null, which is still the machine's.
        if os.path.dirname(path) == os.path.abspath(SHARED_MEMORY_FOLDER):
            return True
        while _identify(path) not in self._writable:
            if path == "/":
                return False
            path = os.path.dirname(path)
        return True


def _identify(path: str) -> tuple[int, int] | None:
    try:
        status = os.lstat(path)
    except OSError:
        return None
    return status.st_dev, status.st_ino


def _open_target(call: Call) -> tuple[int, int]:
    """An ``O_PATH`` descriptor of the file that the call names, and the position of the first argument after it."""
    naming = ATTRIBUTE_CALLS[call.name]
    flags = call.get_integer(FLAGS_POSITIONS[call.name]) if call.name in FLAGS_POSITIONS else 0
    if flags & ~(AT_SYMLINK_NOFOLLOW | AT_EMPTY_PATH):
        raise OSError(errno.EINVAL, "unknown flags")
    start, position = (AT_FDCWD, 0) if naming in ("path", "link") else (call.get_integer(0), int(naming == "at"))
    has_path = naming != "descriptor" and (call.arguments[position] or "utime" not in call.name)
    path = call.read_path(position) if has_path else ""
    if not path and has_path and not flags & AT_EMPTY_PATH:
        raise OSError(errno.ENOENT, "the path is empty")
    origin = "cwd" if start == AT_FDCWD and has_path else f"fd/{start}"
    place = f"root{path}" if path.startswith("/") else f"{origin}/{path}" if path else origin
    for prefix, replacement in CALLER_PATHS.items():
        if f"{path}/".startswith(prefix):
            place = (replacement + f"{path}/".removeprefix(prefix)).removesuffix("/")
    no_follow = os.O_NOFOLLOW if path and (naming == "link" or flags & AT_SYMLINK_NOFOLLOW) else 0
    try:
        return call.inspect(place, lambda name: os.open(name, os.O_PATH | no_follow)), position + 1
    except FileNotFoundError:
        if path:
            raise
        raise OSError(errno.EBADF, "no such descriptor") from None


def _carry_out(call: Call, descriptor: int, first_value: int) -> int:
    """The path in ``/proc`` leads to the descriptor's own file, even if that is a symbolic link."""
    path, values = f"/proc/self/fd/{descriptor}".encode(), call.arguments[first_value:]
    if "chmod" in call.name:
        return try_call("chmod", path, values[0])
    if "chown" in call.name:
        return try_call("chown", path, values[0], values[1])
    if "removexattr" in call.name:
        return try_call("removexattr", path, os.fsencode(call.read_path(first_value)))
    if "setxattr" in call.name:
        if values[2] > MAX_VALUE_BYTES:
            return -errno.E2BIG
        name, value = os.fsencode(call.read_path(first_value)), _read_exactly(call, values[1], values[2])
        return try_call("setxattr", path, name, value, len(value), values[3])
    if call.name == "ioctl":
        return _change_flags(call, path)
    times = _read_exactly(call, values[0], 16 if call.name == "utime" else 32) if values[0] else None
    if call.name == "utimensat":
        return try_call("utimensat", AT_FDCWD, path, times, 0)
    return try_call("syscall", CALL_NUMBERS["utime" if call.name == "utime" else "utimes"], path, times)


def _change_flags(call: Call, path: bytes) -> int:
    """Carry out the request of ``chattr``."""
    request = call.arguments[1] & 0xFFFFFFFF
    value = _read_exactly(call, call.arguments[2], ATTRIBUTE_REQUESTS[request])
    file = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
    try:
        return try_call("ioctl", file, request, value)
    finally:
        os.close(file)


def _read_exactly(call: Call, pointer: int, size: int) -> bytes:
    if len(data := call.read(pointer, size)) < size:
        raise OSError(errno.EFAULT, "invalid pointer")
    return data
