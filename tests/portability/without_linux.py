"""Makes the standard library look as on another system, as far as its modules and names go.

``python without_linux.py SYSTEM ARGUMENT...`` removes the names and the files of /proc, and then runs
``python -m ARGUMENT...``.
"""

import asyncio  # noqa: F401  These modules choose their implementation by ``sys.platform``, which stays "linux".
import ctypes
import errno
import importlib
import os
import runpy
import selectors
import shutil
import socket
import subprocess
import sys
import tempfile  # noqa: F401
import uuid  # noqa: F401
from functools import partial
from types import SimpleNamespace

import numpy  # noqa: F401

MISSING_ON_MACOS = {
    "os": "O_PATH fdatasync pidfd_open sched_getaffinity sched_setaffinity getxattr memfd_create pipe2 "
    "posix_fallocate posix_fadvise eventfd",
    "select": "epoll",
    "socket": "TCP_KEEPIDLE TCP_USER_TIMEOUT TCP_QUICKACK TCP_CORK AF_NETLINK AF_PACKET SO_PEERCRED SO_MARK",
    "time": "CLOCK_BOOTTIME",
    "mmap": "MADV_HUGEPAGE MAP_POPULATE",
    "signal": "pidfd_send_signal",
}
MISSING_ON_WINDOWS = {
    "os": "fork sysconf getuid geteuid getgid getegid getloadavg uname killpg setsid setpgid fchown chown statvfs "
    "register_at_fork pread pwrite O_CLOEXEC O_NOFOLLOW O_DIRECTORY O_NONBLOCK WNOHANG",
    "select": "poll",
    "signal": "SIGHUP SIGKILL SIGCHLD SIGUSR1 SIGUSR2 SIGALRM SIGPIPE SIGWINCH SIGQUIT SIGSTOP SIGCONT "
    "SIGPROF setitimer",
    "socket": "AF_UNIX SO_REUSEPORT",
    "time": "clock_gettime CLOCK_MONOTONIC",
}
MISSING_NAMES = {"macos": [MISSING_ON_MACOS], "windows": [MISSING_ON_MACOS, MISSING_ON_WINDOWS]}
MISSING_MODULES = {"macos": "pyroute2", "windows": "pyroute2 uvloop fcntl resource pwd grp termios tty pty syslog"}


def remove_names(system):
    socket.socketpair = partial(socket.socketpair, socket.AF_UNIX)  # Windows has its own implementation.
    usage = shutil.disk_usage(".")
    shutil.disk_usage = lambda path: usage  # So has this function.
    for names_by_module in MISSING_NAMES[system]:
        for module_name, names in names_by_module.items():
            for name in names.split():
                vars(importlib.import_module(module_name)).pop(name, None)
    sys.modules.update(dict.fromkeys(MISSING_MODULES[system].split()))


def add_windows_names():
    """The stand-ins for the functions of Windows do nothing."""
    os.environ["USERNAME"] = "user"
    subprocess.Popen.kill = subprocess.Popen.terminate
    selectors.DefaultSelector = selectors.SelectSelector
    sys.modules["msvcrt"] = SimpleNamespace(locking=lambda file, mode, size: None, LK_NBLCK=2)
    ctypes.windll = SimpleNamespace(kernel32=SimpleNamespace(K32GetProcessMemoryInfo=lambda *arguments: 1))


def set_platform(system):
    """This module chooses its locks by ``sys.platform``, because no name of the standard library reveals them."""
    platform = {"macos": "darwin", "windows": "win32"}[system]
    importlib.import_module("actors.durable.sqlite_lock").sys = SimpleNamespace(platform=platform)


def hide_proc(event, arguments):
    if event == "open" and str(arguments[0]).startswith("/proc/"):
        raise FileNotFoundError(errno.ENOENT, "No such file or directory", arguments[0])


if __name__ == "__main__":
    remove_names(sys.argv[1])
    if sys.argv[1] == "windows":
        add_windows_names()
    sys.addaudithook(hide_proc)
    set_platform(sys.argv[1])
    sys.argv = sys.argv[2:]
    runpy.run_module(sys.argv[0], run_name="__main__", alter_sys=True)
