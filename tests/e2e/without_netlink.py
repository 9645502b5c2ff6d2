"""Run a program that cannot open routing sockets, and so never learns that an address of the machine has changed.

Usage: python without_netlink.py PROGRAM [ARGUMENT ...]
"""

import ctypes
import errno
import os
import socket
import sys

# From seccomp.h
SCMP_ACT_ALLOW = 0x7FFF0000
SCMP_ACT_ERRNO = 0x00050000
SCMP_CMP_EQ = 4


class ArgumentComparison(ctypes.Structure):
    _fields_ = [
        ("index", ctypes.c_uint),
        ("operator", ctypes.c_int),
        ("value", ctypes.c_uint64),
        ("unused", ctypes.c_uint64),
    ]


def deny_routing_sockets() -> None:
    library = ctypes.CDLL("libseccomp.so.2")
    library.seccomp_init.restype = ctypes.c_void_p
    rules = ctypes.c_void_p(library.seccomp_init(SCMP_ACT_ALLOW))
    arguments = (ArgumentComparison * 2)((0, SCMP_CMP_EQ, socket.AF_NETLINK), (2, SCMP_CMP_EQ, socket.NETLINK_ROUTE))
    system_call = library.seccomp_syscall_resolve_name(b"socket")
    action = SCMP_ACT_ERRNO | errno.EAFNOSUPPORT
    status = library.seccomp_rule_add_array(rules, action, system_call, len(arguments), arguments)
    status = status or library.seccomp_load(rules)
    if status:
        raise OSError(-status, os.strerror(-status))


if __name__ == "__main__":
    if sys.platform == "linux":
        deny_routing_sockets()
    os.execv(sys.argv[1], sys.argv[1:])
