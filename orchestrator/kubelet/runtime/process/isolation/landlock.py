"""Restricts a process and its descendants with Landlock, which needs no privileges. Runs in the shim.

See ``Documentation/userspace-api/landlock.rst`` of the kernel.
"""

import os
import stat
import struct

from orchestrator.kubelet.runtime.process.isolation import syscalls
from orchestrator.kubelet.runtime.process.isolation.beneath import open_beneath
from orchestrator.kubelet.runtime.process.isolation.syscalls import call_kernel, set_process_option

MIN_ABI = 3
"""The version of Linux 6.2. Earlier versions cannot keep a process from truncating files."""
SCOPES_ABI, RESOLVE_UNIX_ABI = 6, 9
EXECUTE, WRITE_FILE, READ_FILE, READ_DIR, TRUNCATE, RESOLVE_UNIX = 1, 1 << 1, 1 << 2, 1 << 3, 1 << 14, 1 << 16
REFER = 1 << 13
MAKE_DEVICES = 1 << 6 | 1 << 11
ALL_OF_MIN_ABI = (1 << 15) - 1
FILE_RIGHTS = EXECUTE | WRITE_FILE | READ_FILE | TRUNCATE | RESOLVE_UNIX
"""The rights that apply to a file that is not a directory."""
READ_RIGHTS = EXECUTE | READ_FILE | READ_DIR
SCOPES = {"abstract-sockets": 1, "signals": 2}
RULE_PATH_BENEATH = 1


def read_abi_version() -> int:
    """The version of Landlock in this kernel; 0 if Landlock is missing, disabled or too old."""
    try:
        version = call_kernel("landlock_create_ruleset", None, 0, 1)
    except OSError:
        return 0
    return version if version >= MIN_ABI else 0


def restrict_scopes(names: list[str], *, may_mount: bool) -> None:
    """Keep this process and its descendants from reaching other processes by the means that ``SCOPES`` names.

    Once any ruleset restricts files, each ruleset must grant moves between folders. A ruleset that does so forbids
    mounts, so a process that ``may_mount`` cannot use ``restrict_files`` later.
    """
    ruleset = _create_ruleset(0 if may_mount else REFER, sum(SCOPES[name] for name in names))
    if not may_mount:
        _add_rule(ruleset, os.open("/", os.O_PATH), REFER)
    _enforce_ruleset(ruleset)


def restrict_files(rules: list[tuple[str, bool]], abi: int) -> None:
    """Deny all files except those below the paths of ``rules``, each of which says whether it is writable.

    The kernel then also denies the memory, environment and descriptors of processes outside of the restriction.
    """
    handled_rights = ALL_OF_MIN_ABI | (RESOLVE_UNIX if abi >= RESOLVE_UNIX_ABI else 0)
    ruleset = _create_ruleset(handled_rights, 0)
    for path, writable in rules:
        try:
            descriptor = open_beneath("/", path)
        except OSError:
            continue  # Without a rule the path stays denied.
        rights = handled_rights & ~MAKE_DEVICES if writable else READ_RIGHTS
        if not stat.S_ISDIR(os.fstat(descriptor).st_mode):
            rights &= FILE_RIGHTS
        _add_rule(ruleset, descriptor, rights)
    _enforce_ruleset(ruleset)


def _add_rule(ruleset: int, descriptor: int, rights: int) -> None:
    """Grant ``rights`` below ``descriptor``, and close it."""
    call_kernel("landlock_add_rule", ruleset, RULE_PATH_BENEATH, struct.pack("=Qi", rights, descriptor), 0)
    os.close(descriptor)


def _create_ruleset(handled_rights: int, scopes: int) -> int:
    attributes = struct.pack("=QQQ", handled_rights, 0, scopes)
    return call_kernel("landlock_create_ruleset", attributes, len(attributes), 0)


def _enforce_ruleset(ruleset: int) -> None:
    try:
        call_kernel("landlock_restrict_self", ruleset, 0)
    except PermissionError:  # Without CAP_SYS_ADMIN, the process must first give up setuid programs.
        set_process_option(syscalls.PR_SET_NO_NEW_PRIVS, 1)
        call_kernel("landlock_restrict_self", ruleset, 0)
    os.close(ruleset)
