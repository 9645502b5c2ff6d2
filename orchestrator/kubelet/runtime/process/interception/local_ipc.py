"""Gives a pod that only Landlock confines the means by which its own processes cooperate.

Landlock can grant only the whole of the machine's ``/dev/shm`` or none of it, and before version 9 it does not restrict
Unix sockets. So the shim keeps the pod's POSIX semaphores and shared memory in the pod's directory, and refuses
connections to the Unix sockets of others.
"""

import errno
import os

from orchestrator.kubelet.runtime.process.interception.calls import Call
from orchestrator.kubelet.runtime.process.isolation.namespaces import SHARED_MEMORY_FOLDER

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Iterable

PATH_POSITIONS = {"open": (0,), "openat": (1,), "link": (0, 1), "linkat": (1, 3), "unlink": (0,), "unlinkat": (1,)}
OPEN_FLAGS = os.O_ACCMODE | os.O_CREAT | os.O_EXCL | os.O_TRUNC


def access_shared_memory(call: Call) -> int | None:
    """Carry out a call that names files in ``/dev/shm``, and return its answer. The shim is in the pod's directory."""
    positions = PATH_POSITIONS[call.name]
    places = [os.path.split(call.read_path(position)) for position in positions]
    if any(folder != "/dev/shm" or name in ("", ".", "..") for folder, name in places):
        return None
    paths = [os.path.join(SHARED_MEMORY_FOLDER, name) for _, name in places]
    try:
        os.makedirs(SHARED_MEMORY_FOLDER, exist_ok=True)
        if call.name.startswith("open"):
            flags = call.get_integer(positions[0] + 1)
            descriptor = os.open(paths[0], flags & OPEN_FLAGS, 0o600)
            try:
                return call.give_descriptor(descriptor, flags)
            finally:
                os.close(descriptor)
        os.link(paths[0], paths[1]) if call.name.startswith("link") else os.unlink(paths[0])
    except OSError as error:
        return -(error.errno or errno.EIO)
    return 0


def check_unix_connection(call: Call, name: bytes, rules: Iterable[tuple[str, bool]]) -> int | None:
    """Refuse a connection to the socket file ``name``, unless one of the Landlock ``rules`` makes it writable."""
    path = os.path.realpath(os.path.join(f"/proc/{call.thread}/cwd", os.fsdecode(name.partition(b"\0")[0])))
    is_own = any(writable and os.path.commonpath((path, place)) == place for place, writable in rules)
    return None if is_own else -errno.EACCES
