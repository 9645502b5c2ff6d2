"""The system calls for confinement. Runs in the shim. Failures raise ``OSError``."""

import ctypes
import os
import struct

CLONE_NEWNS, CLONE_NEWIPC, CLONE_NEWUSER, CLONE_NEWPID = 0x20000, 0x8000000, 0x10000000, 0x20000000
CLONE_NEWUTS, CLONE_NEWNET = 0x4000000, 0x40000000
MS_NOSUID, MS_NODEV, MS_NOEXEC = 0x2, 0x4, 0x8
MS_REC, MS_UNBINDABLE, MS_PRIVATE, MS_SLAVE = 0x4000, 0x20000, 0x40000, 0x80000
MNT_DETACH = 2
AT_EMPTY_PATH, AT_RECURSIVE = 0x1000, 0x8000
OPEN_TREE_CLONE = 1
MOVE_MOUNT_EMPTY_PATHS = 0x4 | 0x40
MOUNT_ATTR_RDONLY, MOUNT_ATTR_IDMAP = 0x1, 0x100000
PR_SET_DUMPABLE, PR_CAPBSET_DROP, PR_SET_CHILD_SUBREAPER, PR_SET_NO_NEW_PRIVS = 4, 24, 36, 38

SYSCALL_NUMBERS = {
    "open_tree": 428,
    "move_mount": 429,
    "pidfd_open": 434,
    "pidfd_getfd": 438,
    "mount_setattr": 442,
    "landlock_create_ruleset": 444,
    "landlock_add_rule": 445,
    "landlock_restrict_self": 446,
}
"""The calls for which older C libraries have no function. Their numbers are the same on all common architectures."""

_libc = ctypes.CDLL(None, use_errno=True)


def call_kernel(name: str, *arguments: int | bytes | None) -> int:
    """Make a system call and return its result."""
    if name in SYSCALL_NUMBERS:
        function, arguments = _libc.syscall, (SYSCALL_NUMBERS[name], *arguments)
    else:
        function = getattr(_libc, name)
    result: int = function(*(ctypes.c_long(value) if isinstance(value, int) else value for value in arguments))
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, f"{name}: {os.strerror(number)}")
    return result


def set_process_option(option: int, value: int) -> None:
    call_kernel("prctl", option, value, 0, 0, 0)


def mount_filesystem(kind: str, target: str, flags: int, options: str = "") -> None:
    call_kernel("mount", b"podium", os.fsencode(target), kind.encode(), flags, options.encode())


def set_propagation(target: str, flags: int) -> None:
    call_kernel("mount", None, os.fsencode(target), None, flags, None)


def clone_tree(source: int) -> int:
    """Return a descriptor of a detached copy of the file or directory ``source``, with the mounts below it."""
    return call_kernel("open_tree", source, b"", OPEN_TREE_CLONE | os.O_CLOEXEC | AT_EMPTY_PATH | AT_RECURSIVE)


def set_mount_attributes(tree: int, attributes: int, *, user_namespace: int = 0, recursive: bool = True) -> None:
    request = struct.pack("=QQQQ", attributes, 0, 0, user_namespace)
    call_kernel("mount_setattr", tree, b"", AT_EMPTY_PATH | AT_RECURSIVE * recursive, request, len(request))


def attach_tree(tree: int, target: int) -> None:
    call_kernel("move_mount", tree, b"", target, b"", MOVE_MOUNT_EMPTY_PATHS)
