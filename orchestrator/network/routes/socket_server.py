"""The program of the network container: makes the range of Services local, and hands out sockets of its namespace.

A socket stays in the network namespace in which it was created, whichever process uses it. A client connects to the
Unix socket, sends one byte, the socket type, and receives a new IPv4 socket. A client that sends nothing learns from
the end of its connection that this program has ended.

It runs as ``python -I -S -c SOURCE RANGE PATH``, so it imports only the standard library.
"""

from __future__ import annotations

import os
import selectors
import socket
import struct
import sys

BACKLOG = 4096
NEW_ROUTE, REQUEST = 24, 0x405
"""RTM_NEWROUTE; NLM_F_REQUEST, NLM_F_ACK and NLM_F_CREATE."""
LOCAL_TABLE, STATIC, HOST_SCOPE, LOCAL_ROUTE = 255, 4, 254, 2
DESTINATION, INTERFACE = 1, 4
"""RTA_DST and RTA_OIF."""


def add_local_route(network: str) -> None:
    """Make a range local, as ``ip route add local NETWORK dev lo`` does. The kernel then also answers ARP requests for
    these addresses."""
    address, _, prefix = network.partition("/")
    route = struct.pack("8BI", socket.AF_INET, int(prefix), 0, 0, LOCAL_TABLE, STATIC, HOST_SCOPE, LOCAL_ROUTE, 0)
    route += struct.pack("HH4s", 8, DESTINATION, socket.inet_aton(address))
    route += struct.pack("HHI", 8, INTERFACE, socket.if_nametoindex("lo"))
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, socket.NETLINK_ROUTE) as netlink:
        netlink.send(struct.pack("IHHII", 16 + len(route), NEW_ROUTE, REQUEST, 1, 0) + route)
        [code] = struct.unpack_from("i", netlink.recv(4096), 16)
    if code:
        raise OSError(-code, f"route of {network}: {os.strerror(-code)}")


def serve_sockets(path: str) -> None:
    """Serve clients forever. The permissions of the directory of ``path`` decide who may connect."""
    folder, name = os.path.split(path)
    os.chdir(folder)  # the address of a Unix socket has at most 108 bytes
    os.umask(0)
    with socket.socket(socket.AF_UNIX) as listener, selectors.DefaultSelector() as selector:
        listener.bind(name)
        listener.listen(BACKLOG)
        selector.register(listener, selectors.EVENT_READ)
        while True:
            for key, _ in selector.select():
                if key.data is None:
                    client = listener.accept()[0]
                    selector.register(client, selectors.EVENT_READ, client)
                else:
                    selector.unregister(key.data)
                    send_new_socket(key.data)


def send_new_socket(client: socket.socket) -> None:
    with client:
        try:
            if request := client.recv(1):
                with socket.socket(socket.AF_INET, request[0]) as sock:
                    socket.send_fds(client, [request], [sock.fileno()])
        except OSError:
            return  # The client has disconnected, or will itself report that it got no socket.


if __name__ == "__main__":
    add_local_route(sys.argv[1])
    serve_sockets(sys.argv[2])
