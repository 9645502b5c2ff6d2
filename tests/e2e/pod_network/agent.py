"""Runs as ``agent.py NAME FOLDER PORT`` in a pod or on a machine.

It tells each client of PORT its own name and the client's address. It also connects to others when a test asks for that
at the socket ``FOLDER/NAME``, which needs neither the daemon nor the engine.
"""

import json
import os
import socket
import socketserver
import sys
import threading

NAME, FOLDER, PORT = sys.argv[1:]
kept_sockets = {}


class TcpHandler(socketserver.BaseRequestHandler):
    def handle(self):
        while self.request.recv(1):
            self.request.send(f"{NAME} {self.client_address[0]}".encode())


class UdpHandler(socketserver.BaseRequestHandler):
    def handle(self):
        self.request[1].sendto(f"{NAME} {self.client_address[0]}".encode(), self.client_address)


class RequestHandler(socketserver.StreamRequestHandler):
    def handle(self):
        self.wfile.write(connect(**json.loads(self.rfile.readline())).encode())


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


os.umask(0)
for server in (
    socketserver.ThreadingTCPServer(("", int(PORT)), TcpHandler),
    socketserver.UDPServer(("", int(PORT)), UdpHandler),
    socketserver.ThreadingUnixStreamServer(f"{FOLDER}/{NAME}", RequestHandler),
):
    threading.Thread(target=server.serve_forever).start()
