"""Builds and installs the seccomp filters of a container. See ``seccomp(2)`` and ``seccomp_unotify(2)``."""

import ctypes
import errno
import os
import struct

from orchestrator.kubelet.runtime.process.isolation import syscalls
from orchestrator.kubelet.runtime.process.shim_modules import socket

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence

    Instruction = tuple[int, int, int, int]
    """An operation of classic BPF, the instructions to skip if it is true and if it is false, and its operand."""
    Condition = tuple[int, int, int]
    """The position of an argument, a jump that compares its lower half with a value, and that value."""
    Rule = tuple[str, Sequence[Condition], int]
    """The name of a system call, the conditions that must all hold, and the action."""

LOAD, IF_EQUAL, IF_AT_LEAST, IF_ANY_BIT, RETURN = 0x20, 0x15, 0x35, 0x45, 0x06
ALLOW, NOTIFY, SKIP = 0x7FFF0000, 0x7FC00000, 0x50000
DENY = SKIP | errno.EACCES
NEW_LISTENER, WAIT_KILLABLE = 1 << 3, 1 << 5
X32_CALLS = 0x40000000
ALL_BITS = 0xFFFFFFFF

ARCHITECTURES = {"x86_64": 0xC000003E, "aarch64": 0xC00000B7}
_NUMBERS = {
    "bind": (49, 200),
    "chmod": (90, None),
    "chown": (92, None),
    "connect": (42, 203),
    "fchmod": (91, 52),
    "fchmodat": (268, 53),
    "fchmodat2": (452, 452),
    "fchown": (93, 55),
    "fchownat": (260, 54),
    "file_setattr": (469, 469),
    "fremovexattr": (199, 16),
    "fsetxattr": (190, 7),
    "futimesat": (261, None),
    "io_uring_setup": (425, 425),
    "ioctl": (16, 29),
    "lchown": (94, None),
    "link": (86, None),
    "linkat": (265, 37),
    "listen": (50, 201),
    "lremovexattr": (198, 15),
    "lsetxattr": (189, 6),
    "open": (2, None),
    "openat": (257, 56),
    "prctl": (157, 167),
    "removexattr": (197, 14),
    "removexattrat": (466, 466),
    "seccomp": (317, 277),
    "setsockopt": (54, 208),
    "setxattr": (188, 5),
    "setxattrat": (463, 463),
    "socket": (41, 198),
    "unlink": (87, None),
    "unlinkat": (263, 35),
    "utime": (132, None),
    "utimensat": (280, 88),
    "utimes": (235, None),
}
CALL_NUMBERS = {
    name: number
    for name, numbers in _NUMBERS.items()
    for machine, number in zip(ARCHITECTURES, numbers, strict=True)
    if number is not None and machine == os.uname().machine
}
"""Empty on other architectures."""
ATTRIBUTE_CALLS = {
    **dict.fromkeys(("chmod", "chown", "utime", "utimes", "setxattr", "removexattr"), "path"),
    **dict.fromkeys(("lchown", "lsetxattr", "lremovexattr"), "link"),
    **dict.fromkeys(("fchmod", "fchown", "fsetxattr", "fremovexattr", "ioctl"), "descriptor"),
    **dict.fromkeys(("fchmodat", "fchmodat2", "fchownat", "futimesat", "utimensat"), "at"),
}
"""The calls that change a file without writing it, and how each names the file."""
ATTRIBUTE_REQUESTS = {0x40086602: 4, 0x401C5820: 28}
"""The sizes of the arguments of ``FS_IOC_SETFLAGS`` and ``FS_IOC_FSSETXATTR``."""
UNCHECKED_CALLS = ("setxattrat", "removexattrat", "file_setattr")
"""Newer means for the same changes. Programs do without them on older kernels."""


def list_port_rules() -> list[Rule]:
    return [
        *((name, (), NOTIFY) for name in ("bind", "listen")),
        ("setsockopt", [(1, IF_EQUAL, socket.IPPROTO_IPV6), (2, IF_EQUAL, socket.IPV6_V6ONLY)], NOTIFY),
    ]


def list_ipc_rules(*, checks_sockets: bool) -> list[Rule]:
    """The flags select the calls of ``sem_open`` and ``shm_open``, so that other files are opened at full speed."""
    names = ("link", "linkat", "unlink", "unlinkat", *(("bind", "connect") if checks_sockets else ()))
    rules: list[Rule] = [(name, (), NOTIFY) for name in names]
    for name, flags in (("open", 1), ("openat", 2)):
        rules.append((name, [(flags, IF_ANY_BIT, os.O_DIRECTORY | os.O_PATH)], ALLOW))
        rules.append((name, [(flags, IF_ANY_BIT, os.O_NOFOLLOW | os.O_EXCL)], NOTIFY))
    return rules


def list_attribute_rules(action: int = NOTIFY) -> list[Rule]:
    return [
        *((name, (), action) for name in ATTRIBUTE_CALLS if name != "ioctl"),
        *(("ioctl", [(1, IF_EQUAL, request)], action) for request in ATTRIBUTE_REQUESTS),
        *((name, (), SKIP | errno.ENOSYS) for name in UNCHECKED_CALLS),
    ]


def deny_unchecked_changes(*, is_intercepted: bool) -> None:
    """Refuse the changes of attributes that would not reach the shim, and with them 32-bit programs."""
    rules = [] if is_intercepted else list_attribute_rules(DENY)
    _install([*rules, ("io_uring_setup", (), DENY)], 0, foreign_action=DENY)


def intercept_calls(rules: Sequence[Rule]) -> int:
    """Apply ``rules`` to this process and its descendants. Returns the descriptor on which their calls arrive.

    Raises ``OSError``, as when an outer program, such as a container manager, already intercepts calls.
    """
    # The shim could not read the calls of a process that is not dumpable.
    rules = [*rules, ("prctl", [(0, IF_EQUAL, syscalls.PR_SET_DUMPABLE), (1, IF_EQUAL, 0)], SKIP)]
    try:
        return _install(rules, NEW_LISTENER | WAIT_KILLABLE, foreign_action=ALLOW)
    except OSError as error:
        if error.errno != errno.EINVAL:
            raise
    return _install(rules, NEW_LISTENER, foreign_action=ALLOW)  # Before Linux 5.19


def deny_unix_sockets(*, except_streams: bool) -> None:
    """Refuse new Unix sockets, except connected pairs.

    Before ``landlock.RESOLVE_UNIX_ABI``, Landlock lets a process connect to every socket of its user, and the sockets
    of a shim or of the user's systemd start unconfined programs. A stream reaches them only through ``connect``.
    """
    is_unix = (0, IF_EQUAL, socket.AF_UNIX)
    kinds = [(1, IF_ANY_BIT, socket.SOCK_DGRAM)] if except_streams else []  # SOCK_RAW has this bit too.
    rules: list[Rule] = [("io_uring_setup", (), DENY), ("socket", [is_unix, *kinds], DENY)]
    _install(rules, 0, foreign_action=DENY)


def pack_program(instructions: Sequence[Instruction]) -> tuple[bytes, object]:
    """Return a ``struct sock_fprog``, and the buffer that must live as long as that structure is used."""
    program = ctypes.create_string_buffer(b"".join(struct.pack("=HBBI", *fields) for fields in instructions))
    return struct.pack("HP", len(instructions), ctypes.addressof(program)), program


def _install(rules: Sequence[Rule], flags: int, *, foreign_action: int) -> int:
    """``foreign_action`` applies to the calls of other instruction sets, which have other numbers."""
    if not CALL_NUMBERS:
        raise OSError(errno.ENOSYS, "the system calls of this architecture are not known")
    instructions = [
        (LOAD, 0, 0, 4),
        (IF_EQUAL, 0, 2, ARCHITECTURES[os.uname().machine]),
        (LOAD, 0, 0, 0),
        (IF_AT_LEAST, 0, 1, X32_CALLS),
        (RETURN, 0, 0, foreign_action),
        *(instruction for rule in rules if rule[0] in CALL_NUMBERS for instruction in _compile_rule(*rule)),
        (RETURN, 0, 0, ALLOW),
    ]
    header, _program = pack_program(instructions)
    try:
        return syscalls.call_kernel("syscall", CALL_NUMBERS["seccomp"], 1, flags, header)
    except PermissionError:  # Without CAP_SYS_ADMIN, the process must first give up setuid programs.
        syscalls.set_process_option(syscalls.PR_SET_NO_NEW_PRIVS, 1)
        return syscalls.call_kernel("syscall", CALL_NUMBERS["seccomp"], 1, flags, header)


def _compile_rule(name: str, conditions: Sequence[Condition], action: int) -> list[Instruction]:
    tests = [(0, IF_EQUAL, CALL_NUMBERS[name]), *((16 + 8 * index, jump, value) for index, jump, value in conditions)]
    return compile_tests(tests, action)


def compile_tests(tests: Sequence[tuple[int, int, int]], action: int) -> list[Instruction]:
    """Instructions that return ``action`` if all ``tests`` hold. Each has the offset of a word, a jump and a value."""
    instructions = [(RETURN, 0, 0, action)]
    for offset, jump, value in reversed(tests):
        instructions[:0] = [(LOAD, 0, 0, offset), (jump, 0, len(instructions), value)]
    return instructions
