"""Run a command on a kernel that refuses some system calls: ``python forbid.py CALL,... COMMAND...``."""

import os
import sys

from orchestrator.kubelet.runtime.process.interception import filters
from orchestrator.kubelet.runtime.process.isolation.syscalls import SYSCALL_NUMBERS

UNSHARE = {"x86_64": 272, "aarch64": 97}


def build_prefix(*calls):
    """With ``seccomp``, only the interception of calls is refused."""
    return [sys.executable, "-P", __file__, ",".join(calls)]


if __name__ == "__main__":
    filters.CALL_NUMBERS.update(SYSCALL_NUMBERS, unshare=UNSHARE[os.uname().machine])
    conditions = {"seccomp": [(1, filters.IF_ANY_BIT, filters.NEW_LISTENER)]}
    rules = [(name, conditions.get(name, ()), filters.DENY) for name in sys.argv[1].split(",")]
    filters._install(rules, 0, foreign_action=filters.ALLOW)
    os.execvp(sys.argv[2], sys.argv[2:])
