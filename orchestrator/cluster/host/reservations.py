"""Reserves ports and address ranges among the daemons of one machine, so that simultaneous starts do not collide.

A reservation is a Unix socket in Linux's abstract namespace. It needs no file, applies to all users of a network
namespace, and ends with its process.
"""

import atexit
import errno
import socket
from contextlib import ExitStack

_process_resources: set[str] = set()
_process_cleanup = ExitStack()
atexit.register(_process_cleanup.close)


def reserve(resource: str) -> bool:
    """Reserve ``resource`` until this process ends. Returns False if another process has reserved it."""
    if resource not in _process_resources and reserve_until_exit(resource, _process_cleanup):
        _process_resources.add(resource)
    return resource in _process_resources


def reserve_until_exit(resource: str, cleanup: ExitStack) -> bool:
    """Reserve ``resource`` until ``cleanup`` exits. Returns False if it is reserved, even by this process."""
    reservation = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    try:
        reservation.bind(f"\0podium/{resource}")
    except OSError as error:
        reservation.close()
        return error.errno != errno.EADDRINUSE
    cleanup.enter_context(reservation)
    return True
