"""Reserves ports and address ranges among the daemons of one machine, so that simultaneous starts do not collide.

A reservation is a Unix socket in Linux's abstract namespace. It needs no file, applies to all users of a network
namespace, and ends with its process.
"""

from __future__ import annotations

import atexit
import errno
import socket

_sockets: dict[str, socket.socket] = {}


def reserve(resource: str) -> bool:
    """Reserve ``resource`` until this process ends. Returns False if another process has reserved it."""
    if resource in _sockets:
        return True
    reservation = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    try:
        reservation.bind(f"\0podium/{resource}")
    except OSError as error:
        reservation.close()
        return error.errno != errno.EADDRINUSE
    _sockets[resource] = reservation
    atexit.register(reservation.close)
    return True
