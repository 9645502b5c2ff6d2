"""Runs as ``agent.py NAME FOLDER PORT`` in a pod or on a machine.

It tells each client of PORT its own name and the client's address. It also connects to others when a test asks for that
at the socket ``FOLDER/NAME``, which needs neither the daemon nor the engine. A request names a function of this file.
"""

import json
import os
import socket
import socketserver
import sys
import threading
from contextlib import suppress
from ipaddress import IPv6Address
from pathlib import Path

NAME, FOLDER, PORT = sys.argv[1:]
kept_sockets, datagrams = {}, []


class TcpHandler(socketserver.BaseRequestHandler):
    def handle(self):
        while self.request.recv(1):
            self.request.send(f"{NAME} {self.client_address[0]}".encode())


class UdpHandler(socketserver.BaseRequestHandler):
    def handle(self):
        datagrams.append(self.request[0].decode())
        self.request[1].sendto(f"{NAME} {self.client_address[0]}".encode(), self.client_address)


class RequestHandler(socketserver.StreamRequestHandler):
    def handle(self):
        function, arguments = json.loads(self.rfile.readline())
        self.wfile.write(globals()[function](**arguments).encode())


def connect(host, port, udp=False, keep="", ignores_routes=False, message="?"):
    """Calls with the same ``keep`` share a socket."""
    try:
        if not (client := kept_sockets.get(keep)):
            client = socket.socket(type=socket.SOCK_DGRAM if udp else socket.SOCK_STREAM)
            client.setsockopt(socket.SOL_SOCKET, socket.SO_DONTROUTE, ignores_routes)
            client.settimeout(1.5)
            client.connect((host, port))
        if keep:
            kept_sockets[keep] = client
        client.send(message.encode())
        return client.recv(100).decode()
    except OSError as error:
        return type(error).__name__


def send(message, host, port, options=(), from_server=False):
    """Send one datagram. ``options`` are the names and values of socket options."""
    family, *_, address = socket.getaddrinfo(host, port)[0]
    client = udp_server.socket if from_server else socket.socket(family, socket.SOCK_DGRAM)
    for name, value in dict(options).items():
        client.setsockopt(socket.SOL_SOCKET, getattr(socket, name), value.encode() if isinstance(value, str) else value)
    with suppress(OSError):
        client.sendto(message.encode(), address)
    return ""


def list_datagrams():
    return json.dumps(datagrams)


def read_link_local_address():
    rows = [row.split() for row in Path("/proc/net/if_inet6").read_text().splitlines()]
    return next((f"{IPv6Address(int(row[0], 16))}%eth0" for row in rows if row[-1] == "eth0"), "")


class Udp6Server(socketserver.UDPServer):
    address_family = socket.AF_INET6

    def server_bind(self):
        self.socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 1)
        super().server_bind()


os.umask(0)
udp_server = socketserver.UDPServer(("", int(PORT)), UdpHandler)
membership = socket.inet_aton("239.1.1.1") + bytes(4) + socket.if_nametoindex("eth0").to_bytes(4, sys.byteorder)
udp_server.socket.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, membership)
for server in (
    socketserver.ThreadingTCPServer(("", int(PORT)), TcpHandler),
    udp_server,
    Udp6Server(("", int(PORT)), UdpHandler),
    socketserver.ThreadingUnixStreamServer(f"{FOLDER}/{NAME}", RequestHandler),
):
    threading.Thread(target=server.serve_forever).start()
