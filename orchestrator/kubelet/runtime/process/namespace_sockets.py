"""Creates sockets in the network of a process that is in a user namespace of this user.

Only a process with one thread may enter a user namespace, so a short-lived interpreter creates each socket.
"""

import socket
import subprocess
import sys

TIMEOUT_SECONDS = 10.0
PROGRAM = """
import _socket, ctypes, os, sys
pid, family, kind, protocol = map(int, sys.argv[1:])
for namespace in [os.open(f"/proc/{pid}/ns/{name}", os.O_RDONLY) for name in ("user", "net")]:
    if ctypes.CDLL(None, use_errno=True).setns(namespace, 0):
        sys.exit(os.strerror(ctypes.get_errno()))
sock = _socket.socket(family, kind, protocol)
rights = (_socket.SOL_SOCKET, _socket.SCM_RIGHTS, sock.fileno().to_bytes(4, sys.byteorder))
_socket.socket(fileno=0).sendmsg([b"s"], [rights])
"""


def create_socket_in_network(
    pid: int, family: socket.AddressFamily, kind: socket.SocketKind, protocol: int = 0
) -> socket.socket:
    """A new socket in the network namespace of process ``pid``. Blocking. Raises ``OSError``."""
    numbers = (str(int(number)) for number in (pid, family, kind, protocol))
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
        [descriptor] = socket.recv_fds(ours, 1, 1)[1]
    sock = socket.socket(fileno=descriptor)
    sock.set_inheritable(False)
    return sock
