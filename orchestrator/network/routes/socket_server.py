"""Runs in the network container: makes the range of Services local, and hands out sockets of its namespace.

A socket stays in the network namespace in which it was created, whichever process uses it. A client connects to the
Unix socket, sends one byte, the socket type, and receives a new IPv4 socket. A client that sends ``WATCH`` learns from
the end of its connection that this program has ended, or that the mode of the router has changed.

It imports only the standard library. ``router.program`` adds further requests.
"""

import os
import selectors
import socket
import struct
import sys
from collections.abc import Callable
from contextlib import suppress

NOTIFY_WATCHERS, END_WITH_CLIENT = b"N", b"E"
"""Close the connections of the watchers; end this program when the connection of this client ends."""
WATCH = b"W"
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


def serve_sockets(path: str, answer_other: Callable[[socket.socket, bytes], None] | None = None) -> None:
    """Serve clients. The permissions of the directory of ``path`` decide who may connect."""
    folder, name = os.path.split(path)
    os.chdir(folder)  # the address of a Unix socket has at most 108 bytes
    os.umask(0)
    with socket.socket(socket.AF_UNIX) as listener, selectors.DefaultSelector() as selector:
        listener.bind(name)
        listener.listen(BACKLOG)
        selector.register(listener, selectors.EVENT_READ)
        while True:
            key = selector.select()[0][0]
            if key.data is None:
                client = listener.accept()[0]
                selector.register(client, selectors.EVENT_READ, (client, b""))
                continue
            client, role = key.data
            if role == END_WITH_CLIENT:
                return
            with suppress(OSError):  # The client has disconnected, or will itself report that it got no reply.
                request = client.recv(1)
                if request in (WATCH, END_WITH_CLIENT):
                    selector.modify(client, selectors.EVENT_READ, (client, request))
                    client.send(request)
                    continue
                if request == NOTIFY_WATCHERS:
                    disconnect_watchers(selector)
                elif request.isupper() and answer_other:
                    answer_other(client, request)
                elif request:
                    with socket.socket(socket.AF_INET, request[0]) as sock:
                        socket.send_fds(client, [request], [sock.fileno()])
            selector.unregister(client)
            client.close()


def disconnect_watchers(selector: selectors.BaseSelector) -> None:
    for key in list(selector.get_map().values()):
        if key.data is not None and key.data[1] == WATCH:
            selector.unregister(key.fileobj).data[0].close()


if __name__ == "__main__":
    add_local_route(sys.argv[1])
    serve_sockets(sys.argv[2])
