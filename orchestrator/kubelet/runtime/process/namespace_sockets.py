"""Creates sockets in the network of a process that is in a user namespace of this user.

Only a process with one thread may enter a user namespace, so a short-lived interpreter creates the sockets.
"""

import errno
import os
import socket
import subprocess
import sys
from collections.abc import Sequence

TIMEOUT_SECONDS = 10.0
PROGRAM = """
import _socket, errno, os, sys
pid, family, kind, *protocols = map(int, sys.argv[1:])
for namespace in [os.open(f"/proc/{pid}/ns/{name}", os.O_RDONLY) for name in ("user", "net")]:
    os.setns(namespace)
sockets = {}
for protocol in protocols:
    try:
        sockets[protocol] = _socket.socket(family, kind, protocol)
    except OSError as error:
        if not sockets or error.errno != errno.EPROTONOSUPPORT:
            raise
descriptors = b"".join(sock.fileno().to_bytes(4, sys.byteorder) for sock in sockets.values())
_socket.socket(fileno=0).sendmsg([bytes(sockets)], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, descriptors)])
"""


def create_socket_in_network(pid: int, family: socket.AddressFamily, kind: socket.SocketKind) -> socket.socket:
    """A new socket in the network namespace of process ``pid``. Blocking. Raises ``OSError``."""
    return create_sockets_in_network(pid, family, kind, [0])[0]


def create_sockets_in_network(
    pid: int, family: socket.AddressFamily, kind: socket.SocketKind, protocols: Sequence[int]
) -> dict[int, socket.socket]:
    """The same for the first protocol, and for each further one that the kernel offers, at the cost of one."""
    numbers = (str(int(number)) for number in (pid, family, kind, *protocols))
    command = [sys.executable, "-I", "-S", "-c", PROGRAM, *numbers]
    ours, theirs = socket.socketpair()
    with ours, theirs:
        try:
            result = subprocess.run(command, stdin=theirs.fileno(), capture_output=True, timeout=TIMEOUT_SECONDS)
        except subprocess.TimeoutExpired:
            raise TimeoutError(f"no socket from the network of process {pid}") from None
        if result.returncode:
            reason = result.stderr.decode(errors="replace").strip().rpartition("\n")[2]
            raise OSError(f"the network of process {pid} cannot be entered: {reason}")
        offered, descriptors, _, _ = socket.recv_fds(ours, len(protocols), len(protocols))
    sockets = [socket.socket(fileno=descriptor) for descriptor in descriptors]
    for sock in sockets:
        sock.set_inheritable(False)
    if len(sockets) < len(offered):
        for sock in sockets:
            sock.close()
        raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
    return dict(zip(offered, sockets, strict=True))
